package moment

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestScriptCallSteps(t *testing.T) {
	for line, want := range map[string][2]string{
		"etcdctl --endpoints x member remove 1": {"etcdctl-member-remove", ""},
		"etcdctl put get 1":                     {"etcdctl-put", ""},
		"etcdctl version":                       {"etcdctl-other", ""},
		"ssh -n admin@10.0.0.1 true":            {"ssh", "10.0.0.1"},
		"scp a 10.0.0.1:/tmp":                   {"scp", "10.0.0.1"},
		"ssh 10.0.0.12":                         {"ssh", ""},
	} {
		step, host := CallStep(line, []string{"10.0.0.1"})
		require.Equal(t, want, [2]string{step, host}, line)
	}
}
