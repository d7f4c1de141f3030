package command_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/target"
)

func TestHabitsOfAnsibleAndKubectlGetAHint(t *testing.T) {
	for line, hint := range map[string]string{
		"addMember 10.10.10.13 --become": "use -sudo",
		"addMember 10.10.10.13 -e a=b":   "set the variable in the inventory",
		"status --limit 10.10.10.10":     "CLUSTER=GROUP",
		"status --context staging":       "-i FILE",
		"get members":                    "use status",
		"describe member":                "use status",
	} {
		require.ErrorContains(t, command.Check(strings.Fields(line), target.All()), hint, line)
	}
}
