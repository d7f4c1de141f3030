package scenario

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// releasedTitles are the names of steps that the first release accepted in At, by procedure.
func releasedTitles() map[string][]string {
	prepare := []string{
		"issue the certificate", "make", "write", "unmask the unit", "write the unit", "write etcdctl's environment",
		"write etcd.conf", "let systemd read the unit", "enable the unit", "start etcd",
	}
	references := []string{"refresh"}
	retire := []string{"stop etcd", "disable the unit", "remove the unit's file", "remove the join drop-in", "mask the unit", "let systemd read the unit", "set aside"}
	takeDown := []string{"save a snapshot", "stop etcd", "disable the unit", "remove the old etcd.conf", "set aside", "forget the cluster's ID"}
	joins := slices.Concat([]string{"save a snapshot", "add as learner", "add to the inventory"}, prepare,
		[]string{"lift the start timeout while it joins", "write the join drop-in", "wait until it answers",
			"let it publish its name again", "wait until it serves", "wait until caught up", "promote to voter", "remove the join drop-in"}, references)
	leaves := slices.Concat(references, []string{"save a snapshot", "hand over the leadership", "remove member"}, retire, []string{"remove from the inventory"})
	roll := []string{"hand over the leadership", "restart etcd", "wait until it answers", "soak"}
	purge := []string{"stop etcd", "disable the unit", "delete what is in", "delete configuration and key", "remove the configuration", "remove the key", "unmask the unit",
		"remove the unit's file", "remove the join drop-in", "remove etcdctl's environment", "let systemd read the unit"}
	return map[string][]string{
		"createCluster": slices.Concat([]string{"make the CA"}, prepare, []string{"wait until all members agree", "set initial-cluster-state to existing",
			"refresh etcdctl.sh", "remember the cluster's ID"}, takeDown),
		"addMember":     joins,
		"removeMember":  slices.Concat(leaves, []string{"disarm"}),
		"replaceMember": slices.Concat(joins, leaves, []string{"disarm"}),
		"migrate":       slices.Concat(joins, leaves, []string{"stale-clients"}), // a safeguard that the run waits for
		"restart":       roll,
		"upgrade": slices.Concat([]string{"bring etcd", "save a snapshot", "enable the downgrade to", "wait until the data is in the form of", "cancel the downgrade",
			"keep etcd", "put etcd", "install etcd"}, roll, []string{"wait for cluster version"}),
		"reloadConfig": slices.Concat(references, roll),
		"moveLeader":   {"hand over the leadership"},
		"defrag":       {"soak", "hand over the leadership", "defragment", "wait until it answers"},
		"compact":      {"compact", "compact by one more, so that what is free is counted"},
		"alarm:disarm": {"disarm"},
		"enableAuth": {"add role root", "remove a user root whose password nobody can tell", "add user root", "grant root its role",
			"enable authentication", "wait until all clients get in"},
		"rotateCerts": slices.Concat([]string{"issue the certificate", "soak", "write", "wait until it is served"},
			[]string{"make the CA", "trust it here", "trust it in"}, roll, []string{"let the other CA sign", "trust it no more in", "trust it no more here", "put it aside"}),
		"destroyCluster": takeDown,
		"purgeCluster":   slices.Concat([]string{"save a snapshot"}, purge, []string{"forget the cluster's ID"}),
		"purgeHost":      purge,
		"clientEnv":      {"refresh etcdctl.sh", "write etcdctl.sh"},
		"snapshot":       {"save and verify", "make", "replay the log", "fetch and verify", "delete the copy in"},
		"restore": slices.Concat([]string{"note what is restored"}, takeDown[:5], []string{"install etcdutl", "make the CA"}, prepare,
			[]string{"send the snapshot", "restore the data", "wait until all members agree", "set initial-cluster-state to existing", "remember the cluster's ID"}, references,
			[]string{"delete the copy in", "note that it is restored"}),
	}
}

func TestOldTitlesAreAccepted(t *testing.T) {
	for name, titles := range releasedTitles() {
		for _, title := range titles {
			require.NoError(t, ProcedureOf(name).checkMoment(moment.At{Step: title, State: journal.Began}))
		}
	}
	for _, title := range []string{"add as learner", "promote to voter", "remove member", "hand over the leadership"} {
		require.NoError(t, ProcedureOf("migrate").checkMoment(moment.At{Step: title, State: moment.Applied}))
	}
}

// An old title matches the steps that it matched then, whatever their titles are now.
func TestOldTitlesMatchTheSameSteps(t *testing.T) {
	for name, steps := range plannedSteps(t) {
		for _, old := range releasedTitles()[name] {
			for _, m := range steps {
				title := moment.ReleasedTitle(m)
				if id, ok := journal.StepIDOfTitle(title); !ok || id != m.StepID {
					continue // it was added since
				}
				want := strings.HasPrefix(title+" ", old+" ")
				if m.StepID == plan.StepInstallRelease && (old == "put etcd" || old == "install etcd") {
					want = true // one step, from a binary or from a package
				}
				if m.StepID == plan.StepRemoveConfig && old == "mask the unit" {
					want = true // it replaced that step
				}
				reworded := moment.Moment{StepID: m.StepID, Title: "other words"}
				require.Equal(t, want, moment.Matches(moment.At{Step: old}, reworded), "%s: %q and %q", name, old, m.Title)
			}
		}
	}
}

// Names of kill points in the first release were made from titles. This fails when a title
// is reworded without an entry in moment.rewordedTitles.
func TestRewordedTitlesAreListed(t *testing.T) {
	released := map[plan.StepID]bool{}
	for _, titles := range releasedTitles() {
		for _, title := range titles {
			for _, id := range journal.StepIDsOfTitlePrefix(title) {
				released[id] = true
			}
		}
	}
	for _, steps := range plannedSteps(t) {
		for _, m := range steps {
			if id, _ := journal.StepIDOfTitle(moment.ReleasedTitle(m)); released[m.StepID] {
				require.Equal(t, m.StepID, id, "%q", m.Title)
			}
		}
	}
	require.Equal(t, "hand-over-the-leadership", moment.LegacyPointStep(moment.Moment{StepID: plan.StepTransferLeader, Title: "other words"}))
	require.Equal(t, "see-that-pg-test-goes-on", moment.LegacyPointStep(moment.Moment{StepID: plan.StepCheckPostgres, Title: "check that pg-test keeps running"}))
}

func TestOldTitlesKeepTheirDetails(t *testing.T) {
	for _, c := range []struct {
		old   string
		id    plan.StepID
		title string
		want  bool
	}{
		{"set aside /data/etcd", plan.StepSetAsideData, "move /data/etcd aside", true},
		{"set aside /wal/etcd", plan.StepSetAsideData, "set aside /data/etcd", false},
		{"make /data/.removed-STAMP/restore", plan.StepMakeDir, "make /data/.removed-20260102T150405Z/restore", true},
		{"wait for cluster version 3.5", plan.StepWaitClusterVersion, "wait for cluster version 3.6", false},
		{"enable the downgrade to 3.5, for which", plan.StepEnableDowngrade, "enable the downgrade to 3.5, for which members write raft snapshots", true},
		{"write ca.crt", plan.StepWriteCACert, "other words", true},
		{"write ca.crt", plan.StepWriteCert, "write server.crt", false},
		{"restart", plan.StepRestartVIPManager, "restart vip-manager", false}, // an ID is not the first word of a title
	} {
		require.Equal(t, c.want, moment.Matches(moment.At{Step: c.old}, moment.Moment{StepID: c.id, Title: c.title}), "%+v", c)
	}
}
