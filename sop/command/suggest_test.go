package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/target"
)

func TestErrorsSayWhatToType(t *testing.T) {
	for line, want := range map[string]string{
		"member remove h":                   `etcdrill has no command "member remove": use removeMember HOST`,
		"member list -w table":              `etcdrill has no command "member list": use status`,
		"snapshot restore x.db":             `etcdrill has no command "snapshot restore": use restore FILE`,
		"backup x.db":                       `etcdrill has no command "backup": use snapshot FILE`,
		"member":                            `unknown target "member": use one of addMember, startMember, stopMember, repairMember`,
		"remove h":                          `unknown target "remove": did you mean removeMember?`,
		"-i x.yml status":                   `unknown option "-i": ` + inventoryAdvice,
		"-i x.yml lab up":                   `unknown option "-i": use -inventory`,
		"--dry-run addMember h":             `option "--dry-run" is before the target: write the target first, then its options`,
		"status --inventory=x.yml":          `status: unknown option "--inventory": ` + inventoryAdvice,
		"addMember h -i x.yml":              `addMember: unknown option "-i": ` + inventoryAdvice,
		"addMember h --inventory x.yml":     `addMember: -inventory=x.yml: use one of edit, patch, none; ` + inventoryAdvice,
		"lab:up -i x.yml":                   `lab:up: unknown option "-i": use -inventory`,
		"addMember h --check":               `addMember: unknown option "--check": for a dry run, use -plan`,
		"status -w json":                    `status: unknown option "-w": for JSON output, use -json`,
		"destroyCluster -y":                 `destroyCluster: unknown option "-y": use -confirm=CODE, with the code that -plan -sudo prints`,
		"lab:up -host=h":                    `lab:up: unknown option "-host": did you mean -hosts?`,
		"lab:down -i x.yml":                 `lab:down: unknown option "-i": to choose the lab, use -name`,
		"lab:down -y":                       `lab:down: unknown option "-y"`,
		"status --password=secret":          `status: unknown option "--password": set ETCDCTL_USER and ETCDCTL_PASSWORD in the environment`,
		"--password=secret status":          `unknown option "--password": set ETCDCTL_USER and ETCDCTL_PASSWORD in the environment`,
		"removeMember h -clean":             `removeMember: unknown option "-clean": only other targets have it`,
		"addMember h -waive=lock -reason=x": `addMember: -waive=lock: safeguard lock cannot be waived; run the command without it to see what to do instead`,
	} {
		err := Check(strings.Fields(line), target.All())
		require.ErrorIs(t, err, ErrUsage, line)
		first, _, _ := strings.Cut(err.Error(), "\n")
		require.Equal(t, want, first, line)
	}
	require.NoError(t, Check([]string{"snapshot", "save"}, target.All()), "save is the name of a file")
}

func TestRehearseBesideAProcedure(t *testing.T) {
	for line, want := range map[string]string{
		"rehearse addMember h":                   "addMember h -rehearse",
		"rehearse -seed=1 status":                "status -rehearse",
		"rehearse restart -soak=1s -rehearse":    "restart -soak=1s -rehearse",
		"-t 5m removeMember h rehearse -verbose": "removeMember h -verbose -rehearse",
	} {
		err := Check(strings.Fields(line), target.All())
		require.ErrorIs(t, err, ErrUsage, line)
		_, advised, _ := strings.Cut(err.Error(), "\n  ")
		require.Equal(t, want, advised)
		require.NoError(t, Check(strings.Fields(advised), target.All()))
	}
}

func TestSuggestedCommandsExist(t *testing.T) {
	for typed, ours := range foreignCommands {
		require.NoError(t, Check(strings.Fields(ours), target.All()), typed)
	}
}

func TestTargetsThatDiscardAreSuggestedOnlyForMisspellings(t *testing.T) {
	const discarding = "destroyCluster|purgeCluster|purgeHost|removeMember|replaceMember|forgetHost|restore\\b"
	for _, typed := range []string{
		"pauseCluster", "deployCluster", "mergeCluster", "restoreCluster", "resetCluster", "moveMember",
		"resumeMember", "pauseHost", "cluster", "host", "reloadMember", "renameMember", "removeNode",
		"recoverMember", "reviveMember", "retire", "forceHost", "pruneHost", "resort",
	} {
		err := Check([]string{typed}, target.All())
		require.ErrorIs(t, err, ErrUsage, typed)
		require.NotRegexp(t, discarding, err.Error(), typed)
	}
	for typed, want := range map[string]string{
		"destoryCluster": "destroyCluster", "estroyCluster": "destroyCluster", "destroy": "destroyCluster",
		"purgeClusters": "purgeCluster", "retsore": "restore", "stopClustre": "stopCluster",
		"restoer": "restore", "stpClustr": "stopCluster",
	} {
		require.ErrorContains(t, Check([]string{typed}, target.All()), "did you mean "+want+"?")
	}
}

func TestAnotherVerbIsNoMisspelling(t *testing.T) {
	const none = `the target "help" lists all targets`
	for typed, want := range map[string]string{
		"resumeCluster":  none,
		"rmMember":       none,
		"disableAuth":    none,
		"restartCluster": "did you mean restart?",
		"reloadMember":   "did you mean reloadConfig?",
		"stopEtcd":       "use one of stopCluster, stopMember",
	} {
		require.ErrorContains(t, Check([]string{typed}, target.All()), want, typed)
	}
}
