package scenario

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFaultWithNothingToActOnIsRefused(t *testing.T) {
	for specs, isRefused := range map[string]bool{
		"crash:H+3s,unreachable:H+8s":         false,
		"pause:H,crash:H":                     false,
		"crash:H,pause:H":                     true,
		"crash:H+3s,pause:H@2s":               true,
		"crash:H+3s,pause:H@4s":               false,
		"kill:H@2s,crash:H":                   true,
		"crash:H,lose-data:H":                 false,
		"crash:H,reboot:H":                    false,
		"power-off:H,reboot:H@1s":             true,
		"power-off:H,isolate:H":               false,
		"power-off:H,power-off:H":             false,
		"crash:leader,pause:leader":           false, // another member is the leader by then
		"crash:H@promote,kill:H@promote":      true,
		"crash:H@add-learner+1s,kill:H@start": false, // only a run shows whether they overlap
		"crash:H,pause:10.10.10.11":           false,
		"crash:subject,kill:subject":          true,
	} {
		strikes, err := ParseFaults(strings.ReplaceAll(specs, ":H", ":10.10.10.12"), "addMember")
		require.NoError(t, err, specs)
		require.Equal(t, isRefused, checkOverlaps(strikes) != nil, specs)
	}
}
