package life_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Each of these has failed once.
func TestLifeRegressions(t *testing.T) {
	testenv.Slow(t)
	for name, text := range map[string]string{
		"a kept copy is older than a move":      "3 pigsty root records; set etcd_data=/srv/etcd; apply; delete-config 1",
		"a damaged backup has a remedy":         "3 pigsty root records; snapshot backups/; damage-backup",
		"a learner beside a hidden voter":       "1 pigsty root records; addMember @60; snapshot; hide 0; forgetHost",
		"a hidden majority starts in a remedy":  "3 pigsty new root records; hide 0 2; reinstall 0 2",
		"a forced member and a hidden quorum":   "5 pigsty root records; force-new-cluster 0; stop 1; hide 2 3 4",
		"a split brain of a minority":           "5 pigsty root records; force-new-cluster 2 3; lose-host 0 1 4",
		"a learner outside the inventory":       "3 pigsty root records; addMember @7; lose-host 1",
		"a voter outside the inventory":         "5 flags new root records; unlist 4; reinstall 3",
		"no member can be added":                "3 pigsty root records; addMember @14; hide 1",
		"a partition outlasts an election":      "4 env root records; addMember @31; partition 3",
		"a start behind a partition":            "5 pigsty new records; stop 0; partition 1 2 3; reinstall 2 3 4",
		"only the database has the member list": "1 env new records; member-add; stop 0",
		"the data directory is unknown":         "1 env root records; snapshot; delete-config 0",
		"another history in a damaged WAL":      "3 flags new; force-new-cluster 1 2; damage-wal 1",
		"a survivor without files":              "4 yaml root; stop 0 1 2; unlink 1 2 3",
		"state new in a cluster that was used":  "2 pigsty new; damage-db 0",
		"the survivor is not in the inventory":  "2 flags new root records; damage-db 0; unlist 1",
		"a backup without a recorded ID":        "1 yaml root; snapshot; wipe 0",
		"an empty cluster gets a new ID":        "2 pigsty new root records; moveLeader 1; wipe 0 1",
		"a learner has the only copy":           "1 flags new; addMember @42; lose-writes 0; reinstall 0",
		"wiped members start during a remedy":   "5 pigsty new root; reinstall 1 3 4",
		"a restore beside a hidden minority":    "3 flags new root; hide 0; reinstall 0 2",
		"a start beside a partitioned voter":    "5 env; partition 0; stop 1",
		"a joining member keeps its name":       "3 env new root; addMember @26; damage-db 0",
		"only a snapshot names the cluster":     "1 pigsty records; addMember @23; unlist 0",
		"no leader for addMember":               "2 pigsty root; partition 0; unlist 1",
		"the only data is not in the inventory": "4 yaml new root; reinstall 0 2 3; unlist 1",
		"a damaged WAL under the only member":   "1 pigsty root; rot-wal 0; restart",
		"a damaged WAL under a majority":        "3 env root records; rot-wal 0 1; stopMember 0",
		"a copy that cannot be compared":        "3 flags new root; force-new-cluster 0 1 2; stop 0; unlink 1 2",
		"a forced member is stopped":            "3 env root; snapshot; unlink 0; force-new-cluster 1; stop 0 1",
		"a backup of an unrecorded cluster":     "1 pigsty new; snapshot; wipe 0",
		"corrupt outside the inventory":         "3 flags new; unlist 1; lose-writes 1",
		"a member list without keys":            "1 yaml new root; member-add; lose-writes 0",
		"a stop after the revision went back":   "3 flags new; addMember @5; reinstall 0 1 2; unlink 1 2; reinstall 0 2",
		"hidden outside the inventory":          "3 pigsty records; moveLeader 2; member-remove 2; unlist 0; hide 0",
		"forced outside the inventory":          "3 env new; unlist 2; force-new-cluster 2",
		"more voters than the inventory has":    "4 env new root records; lose-host 0; stop 0 1 2 3; unlist 3",
		"the data of an earlier member":         "1 pigsty new records; addMember; force-new-cluster 0; member-add",
		"corrupt beside wiped":                  "5 pigsty root; lose-writes 0; wipe 1",
		"removed from outside the inventory":    "2 pigsty root records; unlist 1; member-remove 0",
		"a removed member is started":           "2 pigsty root records; member-remove 1; stop 0",
		"removed by a hidden member":            "3 pigsty root records; hide 2; force-new-cluster 2",
		"an unconfirmed voter":                  "2 pigsty root records; lose-writes 0; force-new-cluster 0; removeMember 1",
		"a restore beside removed members":      "4 pigsty root records; force-new-cluster 2 3; rot-wal 2 3; reboot 3",
		"the hidden leader is not listed":       "3 pigsty root records; hide 2; unlist 2",
		"a stopped half of two voters":          "1 pigsty root records; member-add; stop 0",
		"one of two that start crashes":         "3 pigsty records; stop 0 1; partition 2; rot-wal 1",
		"a hidden quorum is empty":              "4 pigsty new records; reinstall 0 1 2; hide 0 1 2",
		"reinstalled after it has grown":        "5 yaml new; replaceMember 3 @41; addMember @27; stop 4; delete-config 3; reinstall 0 1 2 3 4",
		"a wiped member gets a WAL meanwhile":   "3 pigsty new root records; reinstall 1; lose-host 2; lose-writes 0",
		"only a removed member has data":        "3 pigsty new root records; member-remove 1; reinstall 0; lose-host 2",
		"a choice outside the inventory":        "3 flags new root records; addMember @51; reinstall 0 1 2; unlist 0",
		"only a joining host is listed":         "1 yaml root records; snapshot; addMember @42; unlist 0; partition 0",
		"a corrupt member in a split brain":     "3 pigsty new records; partition 0; reinstall 1 2; lose-writes 1",
		"two forced members without a quorum":   "3 pigsty root records; force-new-cluster 1 2; member-add; unlink 1",
		"a partition outside the inventory":     "3 pigsty root records; partition 1; unlist 2; unlist 0",
		"a learner in the other member list":    "2 pigsty root records; addMember @7; member-remove 1; force-new-cluster 1",
		"two broken voters and a learner":       "5 flags root records; addMember @22; damage-db 1; reinstall 2",
		"a hidden member leaves its crash loop": "3 pigsty new root records; reinstall 1; hide 1; lose-host 0",
		"only removed members are listed":       "3 pigsty root records; member-remove 0; unlist 1; unlist 2; hide 1 2; partition 0",
		"two databases outvote each other":      "2 pigsty root records; lose-writes 0; member-remove 1; delete-config 0",
		"a stop beside a corrupt member":        "3 pigsty root records; rot-wal 0; partition 0; lose-writes 1",
		"a new voter copies an unconfirmed one": "2 pigsty root records; addMember @39; lose-writes 0; member-remove 1",
		"a forced member that nothing reaches":  "2 pigsty root records; hide 0; force-new-cluster 0; partition 0",
		"two copies differ, one only in memory": "2 pigsty root records; lose-writes 0; unlink 0; lose-writes 1",
		"wiped members start after status":      "4 pigsty new root records; reinstall 0 2; lose-host 1; lose-writes 3",
		"a hidden member restarts in status":    "3 flags new root records; reinstall 0; lose-host 1; hide 0",
		"a survivor has lost writes":            "5 pigsty root records; lose-writes 1; lose-host 0 2 3; stopMember 4",
		"forced members are no group":           "3 env records; addMember; partition 0; force-new-cluster 0 1 2; member-add; forgetHost 0",
		"a forced voter beside an added one":    "3 pigsty root records; lose-writes 2; force-new-cluster 2; member-add",
		"a new voter copies lost writes":        "3 pigsty root records; damage-wal 1 2; lose-writes 0; unlink 2",
		"a start reveals lost writes":           "3 pigsty root records; delete-config 1; lose-writes 1; unlist 0",
	} {
		t.Run(name, func(t *testing.T) {
			s := simulateText(t, text, 0)
			require.Nil(t, s.failure, s.transcript)
		})
	}
}

// Each of these seeds has failed once. Where status offers two copies of the data, both must work.
func TestLifeRegressionSeeds(t *testing.T) {
	testenv.Slow(t)
	for _, seed := range []uint64{12000524, 12001127, 13000285} {
		for choice := range 2 {
			s := simulateChoice(t, incident.Draw(seed), 0, choice)
			require.Nil(t, s.failure, "seed %d:\n%s", seed, s.transcript)
		}
	}
}

// The second host still has the configuration that founded the cluster, so etcd starts there with an
// empty log. It does not know the added member, which is the only one with data.
func TestVoterWithANewLogDoesNotCountForTheQuorum(t *testing.T) {
	testenv.Slow(t)
	for _, last := range []string{"", "; stop 1"} {
		in, err := incident.Parse("3 pigsty new root; member-remove 0; wipe 2; reinstall 1" + last)
		require.NoError(t, err)
		afterDamage(t, "3 pigsty new root", func(s *life) {
			files := s.World.Machines[fake.Hosts[1]].Files
			founding := *files[s.World.ConfPath]
			s.procedure(incident.Event{Kind: incident.AddMember})
			files[s.World.ConfPath], s.Events = &founding, in.Events
			for _, e := range in.Events {
				s.damage(e)
				s.clientsWrite()
			}
			s.follow()
			require.Nil(s.T, s.failure, s.transcript)
			require.Contains(s.T, s.transcript, "["+health.MajorityLost+"]")
		})
	}
}

func TestChoiceOfDataNamesWhatIsNotSetAside(t *testing.T) {
	s := simulateText(t, "2 pigsty root records; lose-writes 0; unlink 0; lose-writes 1", 0)
	require.Contains(t, strings.Join(strings.Fields(s.transcript), " "), "set aside, except what "+fake.Hosts[0]+" has only in memory")
}

func TestLifeFinishesAnInterruptedReplacement(t *testing.T) {
	s := simulateText(t, "3 pigsty root records; stop 2; replaceMember 2 @30", 0)
	require.Nil(t, s.failure, s.transcript)
	require.Contains(t, s.transcript, "$ removeMember "+fake.Hosts[2])
}

func TestLifeFailsWithoutEachRule(t *testing.T) {
	testenv.Slow(t)
	for _, tc := range []struct {
		off      view.DataRuleSet
		incident string
		demand   demand
	}{
		{plan.RuleKeepCopies, "1 yaml new root; unlink 0; restart", keepsWrites},
		{plan.RuleOneCluster, "3 env root records; snapshot; stop 0; hide 1 2; forgetHost 1 2", oneServing},
		{plan.RuleAgreedSource, "3 flags root; lose-writes 1; moveLeader 1", keepsWrites},
	} {
		t.Run(tc.incident, func(t *testing.T) {
			s := simulateText(t, tc.incident, 0)
			require.Nil(t, s.failure, s.transcript)
			s = simulateText(t, tc.incident, tc.off)
			require.NotNil(t, s.failure, s.transcript)
			require.Equal(t, tc.demand, s.failure.demand, s.transcript)
		})
	}
}

func TestLifeShrinksAnIncident(t *testing.T) {
	in, err := incident.Parse("5 env new; addMember @9; wipe 0 1 4; hide 3")
	require.NoError(t, err)
	in = incident.Shrink(in, func(in incident.Incident) bool { return strings.Contains(in.String(), "wipe 0 1") })
	require.Equal(t, "2 pigsty root records; wipe 0 1", in.String())
	_, err = incident.Parse("3 env; wipe one")
	require.Error(t, err)
}
