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
		"plan":                              `etcdrill has no command "plan": use apply -plan, or add -plan to a procedure`,
		"diff -f x.yml":                     `etcdrill has no command "diff": use apply -plan, which compares the inventory with the cluster`,
		"switchover":                        `etcdrill has no command "switchover": use moveLeader for etcd's leader, or patronictl switchover for PostgreSQL's primary`,
		"apply -f x.yml":                    `apply: unknown option "-f": ` + inventoryAdvice,
		"apply x.yml":                       `apply: unexpected argument "x.yml": ` + inventoryAdvice,
		"restore -f x.db":                   `restore: unknown option "-f": write the file after the target, without an option`,
		"lab:up --inventory-file x.yml":     `lab:up: unknown option "--inventory-file": use -inventory`,
		"snapshot save":                     `etcdrill has no command "snapshot save": use snapshot FILE`,
		"snapshot list":                     `etcdrill has no command "snapshot list": use status, which shows the newest backup, or list the backups' directory with ls`,
		"snapshot -json Prune":              `snapshot: "Prune" reads as a subcommand, and snapshot has none: for a file of that name, write ./Prune`,
		"capture help":                      `capture: "help" reads as a subcommand, and capture has none: for a file of that name, write ./help`,
		"member":                            `unknown target "member": use one of addMember, startMember, stopMember, repairMember`,
		"remove h":                          `unknown target "remove": did you mean removeMember?`,
		"--dry-run addMember h":             `option "--dry-run" is before the target: write the target first, then its options`,
		"status --inventory=x.yml":          `status: unknown option "--inventory": ` + inventoryAdvice,
		"addMember h --inventory x.yml":     `addMember: -inventory=x.yml: use one of edit, patch, none; ` + inventoryAdvice,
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
	for _, file := range []string{"./list", "list.db", "list/", "nightly"} {
		require.NoError(t, Check([]string{"snapshot", file}, target.All()))
	}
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
