package life_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// A drawn life may be refused. These must succeed on each layout of another installer, under the same laws.
func TestEachProcedureThatWritesFilesWorksOnOthersSites(t *testing.T) {
	testenv.Slow(t)
	const rebuild = "createCluster -clean"
	for i, events := range []string{
		"addMember 3",
		"replaceMember 2 3",
		"wipe 2; removeMember 2 -inventory=none; addMember 2",
		rebuild,
		"wipe 0 1 2; " + rebuild,
		"destroyCluster -clean; createCluster",
		rebuild + " @25; again",
		rebuild + " @70; again",
		"snapshot; wipe 0 1 2; restore last",
		"rotateCerts",
		"reloadConfig -restart",
		"delete-config 2; repairMember 2",
		"clientEnv -install",
	} {
		for n := range len(layouts) {
			text := fmt.Sprintf("3 pigsty root records%s installer=%d; %s", []string{"", " auth"}[(i+n)%2], 1+i*len(layouts)+n, events)
			t.Run(text, func(t *testing.T) {
				t.Parallel()
				s := simulateText(t, text, 0)
				require.Nil(t, s.failure, s.transcript)
				require.NoError(t, s.lastError, s.transcript)
			})
		}
	}
}
