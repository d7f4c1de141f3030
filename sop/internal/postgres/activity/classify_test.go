package activity_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
)

// What processes.sh prints.
const (
	notRead       = ""
	hidden        = "hidden directory 0\n"
	justStopped   = "server none 0\ndata valid 3\n"
	longStopped   = "server none 0\ndata valid 600\n"
	emptyDir      = "server none 0\ndata empty 3\n"
	halfACopy     = "server none 0\ndata invalid 600\n"
	primaryUp     = "server ready 600\nchild walwriter 0\ndata valid 600\n"
	replicaUp     = "server ready 600\nchild startup 0\nstandby file 0\ndata valid 600\n"
	replicaStarts = "server starting 7\nchild startup 0\nstandby file 0\ndata valid 7\n"
	primaryReplay = "server starting 7\nchild startup 0\ndata valid 7\n"
	shutsDown     = "server stopping 7\ndata valid 600\n"
	singleUser    = "server single 7\nworker single 7\ndata valid 7\n"
	rewinds       = "worker rewind 7\n" + longStopped
)

var now = time.Unix(1_800_000_000, 0)

func found(said string) Processes {
	if said == notRead {
		return Processes{}
	}
	return ParseProcesses(host.Tried{Said: said + "end\n"})
}

// reporting is an instance whose Patroni answers, has etcd, and is not paused.
func reporting(state, role, processes string, changes ...func(*Sources)) Sources {
	s := Sources{PatroniRuns: true, Clock: now, Processes: found(processes)}
	s.Report.Member = dcs.Member{State: state, Role: role, LastSeen: now}
	for _, change := range changes {
		change(&s)
	}
	return s
}

func withoutPatroni(processes string) Sources { return Sources{Processes: found(processes)} }

// withOnlyAKey is an instance whose REST API cannot be used.
func withOnlyAKey(state, role, processes string) Sources {
	return Sources{PatroniRuns: true, Key: dcs.MemberKey{State: state, Role: role}, Processes: found(processes)}
}

func paused(s *Sources)    { s.Report.Paused = true }
func lostEtcd(s *Sources)  { s.Report.LastSeen = now.Add(-time.Hour) }
func unlocked(s *Sources)  { s.Report.Unlocked = true }
func failsafe(s *Sources)  { s.Report.Failsafe = true }
func holdsKey(s *Sources)  { s.HoldsLeaderKey = true }
func streaming(s *Sources) { s.Report.Replication = "streaming" }

const (
	yes    = AcceptsWrites
	no     = AcceptsNoWrites
	notYet = WillAcceptWrites
	maybe  = MayAcceptWrites
)

func TestEachStateOfPatroni(t *testing.T) {
	for _, c := range []struct {
		state, role, processes string
		want                   Activity
		withoutProcesses       Activity
	}{
		{"initializing new cluster", "uninitialized", "worker initdb 2\n" + halfACopy, Bootstrapping, Bootstrapping},
		{"initdb failed", "uninitialized", emptyDir, Failed, Failed},
		{"running custom bootstrap script", "uninitialized", "worker other 9\n" + halfACopy, Bootstrapping, Bootstrapping},
		{"custom bootstrap failed", "uninitialized", emptyDir, Failed, Failed},
		{"creating replica", "uninitialized", "worker other 9\n" + halfACopy, TakingBaseBackup, TakingBaseBackup},
		{"running", "primary", primaryUp, Primary, Primary},
		{"starting", "replica", replicaStarts, Starting, Starting},
		{"starting after custom bootstrap", "uninitialized", replicaStarts, Bootstrapping, Bootstrapping},
		{"start failed", "replica", justStopped, Failed, Failed},
		{"restarting", "primary", shutsDown, Restarting, Restarting},
		{"restart failed", "primary", justStopped, Failed, Failed},
		{"stopping", "primary", shutsDown, Stopping, Stopping},
		{"stopped", "primary", justStopped, Stopped, Stopped},
		{"stop failed", "primary", primaryUp, Primary, Unknown},
		{"crashed", "primary", longStopped, Failed, Failed},

		{"unknown", "replica", replicaUp, Replica, Unknown},
		{"a state of a later version", "primary", primaryUp, Primary, Unknown},
	} {
		require.Equal(t, c.want, Classify(reporting(c.state, c.role, c.processes)).Activity, c.state)
		require.Equal(t, c.withoutProcesses, Classify(reporting(c.state, c.role, hidden)).Activity, "only %q is known", c.state)
	}
}

func TestClassify(t *testing.T) {
	const endsByItself, stays = true, false
	row := func(name string, s Sources, want Activity, writes Writes, ends bool) {
		t.Run(name, func(t *testing.T) {
			state := Classify(s)
			require.Equal(t, want, state.Activity)
			require.Equal(t, writes, state.Writes, "Writes")
			require.Equal(t, ends, state.EndsByItself(), "EndsByItself")
			require.NotEmpty(t, state.Evidence)
		})
	}
	row("a primary", reporting("running", "primary", notRead), Primary, yes, stays)
	row("a standby leader", reporting("running", "standby_leader", notRead, holdsKey), StandbyLeader, no, stays)
	row("a replica", reporting("running", "replica", replicaUp), Replica, no, stays)

	row("a replica has won the leader key", reporting("running", "replica", replicaUp, holdsKey), Promoting, notYet, endsByItself)
	row("but it is paused", reporting("running", "replica", replicaUp, holdsKey, paused), Replica, no, stays)
	row("but it has not seen that key", reporting("running", "replica", replicaUp, holdsKey, unlocked), Replica, no, stays)
	row("but it is in failsafe mode", reporting("running", "replica", replicaUp, holdsKey, failsafe), Replica, no, stays)
	row("but it has lost etcd", reporting("running", "replica", replicaUp, holdsKey, lostEtcd), Replica, no, stays)
	row("it still streams", reporting("running", "replica", notRead, holdsKey, streaming), Promoting, notYet, endsByItself)
	row("it replays the last WAL", reporting("running", "replica", replicaUp+"promote file 3\n"), Promoting, notYet, endsByItself)
	row("the promotion has removed standby.signal",
		withoutPatroni("server ready 600\nchild startup 0\npromote file 3\n"), Promoting, notYet, endsByItself)

	row("pg_rewind runs", reporting("stopped", "primary", rewinds), Rewinding, no, endsByItself)
	row("it runs a crash recovery first", reporting("stopped", "primary", "worker rewind 9\n"+singleUser), Rewinding, no, endsByItself)
	row("it has outlived Patroni", withoutPatroni(rewinds), Rewinding, no, endsByItself)
	row("it is seen without root", reporting("stopped", "primary", "worker rewind 7\n"+hidden), Rewinding, no, endsByItself)
	row("a copy of a primary is made on its host", withoutPatroni("worker basebackup 7\n"+primaryUp), Primary, yes, stays)
	row("single-user mode", reporting("stopped", "primary", singleUser), CrashRecovery, no, endsByItself)
	row("a crashed primary is started", reporting("starting", "primary", primaryReplay), CrashRecovery, notYet, endsByItself)
	row("a primary has no child yet", withoutPatroni("server starting 0\n"), Starting, notYet, endsByItself)
	row("the start has not made postmaster.pid yet", reporting("starting", "replica", justStopped), Starting, no, endsByItself)
	row("it never will", reporting("starting", "replica", longStopped), Failed, no, stays)
	row("the start is complete before Patroni's next loop", reporting("starting", "primary", primaryUp), Primary, yes, stays)
	row("pg_basebackup has outlived Patroni", withoutPatroni("worker basebackup 7\n"+halfACopy), TakingBaseBackup, no, endsByItself)

	row("the checkpoint before a restart", reporting("restarting", "primary", primaryUp), Restarting, yes, endsByItself)
	row("between the stop and the start", reporting("restarting", "primary", justStopped), Restarting, no, endsByItself)
	row("a restart that cannot be seen", reporting("restarting", "primary", hidden), Restarting, maybe, endsByItself)
	row("a copy that cannot be seen", reporting("creating replica", "replica", hidden), TakingBaseBackup, no, endsByItself)
	row("a shutdown outlasts Patroni", withoutPatroni(shutsDown), Stopping, no, endsByItself)
	row("a smart shutdown", withoutPatroni(shutsDown+"child walwriter 0\n"), Stopping, maybe, endsByItself)

	row("between two actions of Patroni", reporting("stopped", "demoted", justStopped), Stopped, no, endsByItself)
	row("it archives WAL before a rewind", reporting("stopped", "demoted", "worker other 5\n"+longStopped), Starting, no, endsByItself)
	row("it only runs pg_controldata", reporting("stopped", "demoted", "worker other 0\n"+longStopped), Failed, no, stays)
	row("its first start has failed", reporting("start failed", "uninitialized", hidden), Failed, no, stays)
	row("an unknown state without data", reporting("unknown", "uninitialized", hidden), Unknown, maybe, stays)
	row("it is paused", reporting("stopped", "primary", justStopped, paused, holdsKey), Stopped, no, stays)
	row("it has no etcd", reporting("stopped", "primary", longStopped, lostEtcd), Stopped, no, stays)
	row("system ID is invalid", reporting("stopped", "replica", "worker other 5\n"+halfACopy), Failed, no, stays)
	row("an empty directory", reporting("stopped", "uninitialized", emptyDir), WithoutData, no, stays)
	row("which cannot be seen", reporting("stopped", "uninitialized", hidden), WithoutData, no, stays)

	row("a primary without Patroni", withoutPatroni(primaryUp), Primary, yes, stays)
	row(`"ready" is no primary`, withoutPatroni(replicaUp), Replica, no, stays)
	row("standby.signal beside a primary", withoutPatroni(primaryUp+"standby file 0\n"), Primary, yes, stays)
	row("hot_standby is off", withoutPatroni("server standby 9\nchild startup 0\nstandby file 0\n"), Replica, no, stays)
	row("the titles show no role", withoutPatroni("server ready 600\n"), Unknown, maybe, stays)
	row("nor beside standby.signal", withoutPatroni("server ready 600\nstandby file 0\n"), Unknown, maybe, stays)
	row("a suspended postmaster", withoutPatroni("server suspended 0\n"), Unknown, maybe, stays)
	row("nothing runs", withoutPatroni(longStopped), Stopped, no, stays)
	row("nothing could be read", withoutPatroni(hidden), Unknown, maybe, stays)

	row("Patroni has no key either", withOnlyAKey("", "", longStopped), Stopped, no, stays)
	row("only the key says primary", withOnlyAKey("running", "primary", hidden), Primary, yes, stays)
	row("the key outlives the primary", withOnlyAKey("running", "primary", justStopped), Stopped, no, endsByItself)
	row("the key outlives Patroni", Sources{Key: dcs.MemberKey{State: "running", Role: "primary"}}, Unknown, maybe, stays)
	row("only the key knows the standby leader", withOnlyAKey("running", "standby_leader", replicaUp), StandbyLeader, no, stays)
}

func TestWhatFollowsFromAState(t *testing.T) {
	row := func(name string, s Sources, want ...string) {
		state := Classify(s)
		var got []string
		for property, holds := range map[string]bool{
			"serves": state.Serves(), "leads": state.Leads(), "under Patroni": state.LeadsUnderPatroni(),
			"server": state.HasServer, "down": state.IsDown(), "copied": state.ReplacesData(),
		} {
			if holds {
				got = append(got, property)
			}
		}
		require.ElementsMatch(t, want, got, name)
		require.Equal(t, state.ReplacesData(), state.LostByStop() != "", name)
	}
	row("a primary", reporting("running", "primary", notRead), "serves", "leads", "under Patroni", "server")
	row("without its Patroni", withoutPatroni(primaryUp), "serves", "leads", "server")
	row("a standby leader", reporting("running", "standby_leader", notRead), "serves", "leads", "under Patroni", "server")
	row("a replica", reporting("running", "replica", notRead), "serves", "server")
	row("a crash recovery", withoutPatroni(singleUser), "server")
	row("stopped", withoutPatroni(longStopped), "down")
	row("failed", withoutPatroni(halfACopy), "down")
	row("without data", withoutPatroni(emptyDir), "down")
	row("a rewind", withoutPatroni(rewinds), "copied")
	row("a base backup", reporting("creating replica", "replica", emptyDir), "copied")
	row("a bootstrap", reporting("initializing new cluster", "uninitialized", emptyDir), "copied")
	row("unknown", withoutPatroni(hidden))
}

func TestWhichReportNeedsTheProcesses(t *testing.T) {
	require.False(t, NeedsProcesses(reporting("running", "primary", notRead).Report))
	require.False(t, NeedsProcesses(reporting("running", "replica", notRead, streaming).Report))
	require.True(t, NeedsProcesses(reporting("running", "replica", notRead).Report), "it may be promoting")
	require.True(t, NeedsProcesses(reporting("stopped", "primary", notRead).Report), "that is only its last role")
}

func TestTheEndOfARecoveryHasBothChildren(t *testing.T) {
	for _, said := range []string{"child startup 0\nchild walwriter 0\n", "child walwriter 0\nchild startup 0\n"} {
		require.True(t, found(said).HasStartup, said)
		require.True(t, found(said).HasWALWriter, said)
	}
}

func TestWhenAnActivityIsStalled(t *testing.T) {
	const idle = "idle instance 0\n"
	for said, want := range map[string]bool{
		"worker rewind 61\n" + longStopped + idle:    true,
		"worker rewind 59\n" + longStopped + idle:    false,
		"worker rewind 600\n" + longStopped:          false,
		"worker basebackup 61\n" + halfACopy + idle:  true,
		"worker basebackup 61\n" + emptyDir + idle:   false, // it waits for a checkpoint
		"worker basebackup 301\n" + emptyDir + idle:  true,
		"server stopping 61\ndata valid 61\n" + idle: true,
		"worker rewind 61\n" + emptyDir + idle:       true,
		replicaUp + idle:                             false,
	} {
		require.Equal(t, want, Classify(withoutPatroni(said)).IsStalled, said)
	}
}

func TestAnActivityIsShownWithItsDuration(t *testing.T) {
	require.Equal(t, "rewinding for the last 7s (pg_rewind runs)", Classify(withoutPatroni(rewinds)).Describe())
	require.Equal(t, "restarting for the last 7s", Classify(reporting("restarting", "replica", shutsDown)).String())
	require.Equal(t, "starting", Classify(withoutPatroni("server starting 0\n")).String())
	require.Equal(t, "stopped", State{Activity: Stopped, Lasted: time.Minute}.String())
	require.Equal(t, "a primary", Classify(withoutPatroni(primaryUp)).String())
}

func TestAnIncompleteAnswerShowsNothing(t *testing.T) {
	for _, tried := range []host.Tried{{Status: 124, Said: justStopped + "end\n"}, {Said: justStopped}} {
		state := Classify(Sources{Processes: ParseProcesses(tried)})
		require.Equal(t, Unknown, state.Activity)
		require.Contains(t, state.Evidence, "its processes could not be read")
	}
}
