package activity

import (
	"cmp"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
)

// Sources are all that is known about one instance. Each is zero if it could not be read.
type Sources struct {
	// PatroniRuns is set if its Patroni has a process or an active unit.
	PatroniRuns bool
	Report      dcs.Report
	// Clock is the time on its host.
	Clock     time.Time
	Processes Processes
	// Key is its member key, and HoldsLeaderKey is set if the leader key names it.
	Key            dcs.MemberKey
	HoldsLeaderKey bool
}

// startDelay is how long a Patroni with etcd may leave PostgreSQL stopped between two of its actions.
const startDelay = time.Minute

// Classify says what an instance is doing. It asks the sources in the order of their reliability.
func Classify(s Sources) State {
	for _, classify := range []func(Sources) (State, bool){byRunningReport, byWorker, byPatronisAction, byServer} {
		if state, isDecided := classify(s); isDecided {
			return s.complete(state)
		}
	}
	if s.Processes.Server == NoServer {
		return s.complete(withoutServer(s))
	}
	return s.complete(withoutProcesses(s))
}

// complete adds what is the same for all activities.
func (s Sources) complete(state State) State {
	state.HasServer = state.IsConfirmed || s.Processes.Server.exists()
	state.IsStalled = state.EndsByItself() && s.Processes.IsIdle && state.Lasted >= s.stallTime(state)
	return state
}

// StallTime is how long an activity may leave all files unchanged.
const StallTime = time.Minute

// stallTime allows for the checkpoint on the source, which a base backup waits for before it copies a file.
func (s Sources) stallTime(state State) time.Duration {
	if state.Activity == TakingBaseBackup && s.Processes.Data == EmptyData {
		return 5 * time.Minute // PostgreSQL's default checkpoint_timeout
	}
	return StallTime
}

// A claim is what Patroni says about its instance.
type claim struct {
	state, role string
	isPaused    bool
	hasEtcd     bool
	source      string // how the evidence begins
}

func (c claim) String() string { return c.source + ` "` + c.state + `"` }

// claim falls back on the member key, which is up to one loop older. The key of a stopped Patroni is left over.
func (s Sources) claim() claim {
	switch r := s.Report; {
	case r.Answers():
		return claim{r.State, r.Role, r.Paused, r.Fresh(s.Clock, startDelay), "Patroni reports"}
	case s.PatroniRuns && s.Key.State != "":
		return claim{s.Key.State, s.Key.Role, s.Key.Paused, true, "its member key says"}
	}
	return claim{}
}

// byRunningReport trusts the role in such a reply, because Patroni has just asked PostgreSQL for it.
func byRunningReport(s Sources) (State, bool) {
	if !s.Report.Runs() {
		return State{}, false
	}
	state := s.serving(s.Report.Role, s.claim().String())
	state.IsConfirmed = true
	return state, true
}

// serving classifies an instance that accepts connections.
func (s Sources) serving(role, evidence string) State {
	switch {
	case role == dcs.RolePrimary:
		return State{Activity: Primary, Evidence: evidence, Writes: AcceptsWrites}
	case role == dcs.RoleStandbyLeader:
		return State{Activity: StandbyLeader, Evidence: evidence, Writes: AcceptsNoWrites}
	case s.Processes.PromotionRequest.Exists:
		return promoting("PostgreSQL has been asked to promote", s.Processes.PromotionRequest.Age)
	case s.isAboutToPromote():
		return promoting("it holds the leader key, and is still in recovery", s.Processes.Workers[OtherWork])
	}
	return State{Activity: Replica, Evidence: evidence, Writes: AcceptsNoWrites}
}

func promoting(evidence string, lasted time.Duration) State {
	return State{Activity: Promoting, Evidence: evidence, Writes: WillAcceptWrites, Lasted: lasted}
}

// isAboutToPromote is false for a Patroni that has not seen the key, as right after an outage of etcd.
// The instance may still stream, from a former primary that has come back as a replica.
func (s Sources) isAboutToPromote() bool {
	c := s.claim()
	seesKey := c.hasEtcd && !s.Report.Unlocked && !s.Report.Failsafe
	return s.HoldsLeaderKey && seesKey && !c.isPaused
}

// byWorker finds what Patroni has no state for. pg_rewind and initdb run a server in single-user mode themselves,
// so they come first. None of them works under a postmaster, so one that is seen beside it has another directory.
func byWorker(s Sources) (State, bool) {
	if server := s.Processes.Server; server.exists() && server != SingleUserServer {
		return State{}, false
	}
	for _, row := range []struct {
		work     Work
		activity Activity
		evidence string
	}{
		{Rewind, Rewinding, "pg_rewind runs"},
		{BaseBackup, TakingBaseBackup, "pg_basebackup runs"},
		{Initdb, Bootstrapping, "initdb runs"},
		{SingleUser, CrashRecovery, "PostgreSQL runs in single-user mode, and accepts no connections"},
	} {
		if lasted, runs := s.Processes.Workers[row.work]; runs {
			return State{Activity: row.activity, Evidence: row.evidence, Writes: AcceptsNoWrites, Lasted: lasted}, true
		}
	}
	return State{}, false
}

// byPatronisAction finds what only Patroni knows: the purpose of a script, or that a stop is part of a restart.
func byPatronisAction(s Sources) (State, bool) {
	c := s.claim()
	state := State{Evidence: c.String(), Writes: AcceptsNoWrites, Lasted: s.Processes.Workers[OtherWork]}
	switch c.state {
	case dcs.StateCreatingReplica:
		state.Activity = TakingBaseBackup
	case dcs.StateInitdb, dcs.StateCustomBootstrap, dcs.StateStartingAfterBootstrap:
		state.Activity = Bootstrapping
	case dcs.StateRestarting:
		state.Activity = Restarting
	case dcs.StateStopping:
		state.Activity = Stopping
	default:
		return State{}, false
	}
	// A server accepts writes during the checkpoint that comes before its stop.
	if server, exists := byServer(s); exists {
		state.Writes = server.Writes
		state.Lasted = cmp.Or(server.Lasted, state.Lasted)
	} else if s.Processes.Server == UnknownServer && !state.ReplacesData() {
		state.Writes = MayAcceptWrites
	}
	return state, true
}

// byServer goes by the postmaster and its children. postmaster.pid says "ready" on a replica too, so the role comes
// from the children: only a server in recovery has a startup process, and only a primary has a WAL writer.
func byServer(s Sources) (State, bool) {
	p := s.Processes
	state := State{Writes: AcceptsNoWrites, Lasted: p.ServerAge}
	isUp := p.Server == ReadyServer || p.Server == StandbyServer
	switch {
	case !p.Server.exists():
		return State{}, false
	case p.Server == SuspendedServer:
		return State{Activity: Unknown, Evidence: "its postmaster is suspended by a signal"}, true
	case p.Server == StoppingServer:
		state.Activity = Stopping
		state.Evidence = `postmaster.pid says "stopping"`
		if p.HasWALWriter { // a smart shutdown lets the open sessions go on
			state.Writes = MayAcceptWrites
		}
	case p.HasWALWriter:
		return s.serving(dcs.RolePrimary, "its postmaster runs, and is not in recovery"), true
	case isUp && p.HasStartup && (p.IsStandby || p.PromotionRequest.Exists):
		return s.serving(s.standbyRole(), "its postmaster runs in recovery"), true
	case p.IsStandby && !isUp:
		state.Activity = Starting
		state.Evidence = "its postmaster runs, and accepts no connections yet"
	case p.HasStartup:
		state.Activity = CrashRecovery
		state.Evidence = "its postmaster replays the WAL, and then runs as a primary"
		state.Writes = WillAcceptWrites
	case isUp:
		return State{Activity: Unknown, Evidence: "its postmaster runs, and its children do not show a role"}, true
	default:
		state.Activity = Starting
		state.Evidence = "its postmaster runs, and accepts no connections yet"
		state.Writes = WillAcceptWrites
	}
	return state, true
}

// standbyRole is the role of a server in recovery. Only Patroni knows whether it leads a standby cluster.
func (s Sources) standbyRole() string {
	if s.claim().role == dcs.RoleStandbyLeader {
		return dcs.RoleStandbyLeader
	}
	return dcs.RoleReplica
}

func (c claim) isFailure() bool {
	switch c.state {
	case dcs.StateInitdbFailed, dcs.StateCustomBootstrapFailed, dcs.StateStartFailed, dcs.StateRestartFailed:
		return true
	}
	return false
}

// withoutServer classifies an instance in whose data directory no server runs.
func withoutServer(s Sources) State {
	c, p := s.claim(), s.Processes
	state := State{Activity: Stopped, Evidence: "no postmaster runs", Writes: AcceptsNoWrites}
	commandAge, runsCommand := p.Workers[OtherWork]
	switch {
	case p.Data == InvalidData:
		state.Activity = Failed
		state.Evidence = "its data directory is not empty, and has no valid global/pg_control"
	case c.isFailure():
		state.Activity = Failed
		state.Evidence = c.String()
	case p.Data == EmptyData:
		state.Activity = WithoutData
		state.Evidence = "its data directory is empty"
	case c.isPaused:
		state.Evidence = "no postmaster runs, and a paused Patroni starts none"
	case !c.hasEtcd:
	case runsCommand && commandAge > 0: // such as archive_command before a rewind
		state.Activity = Starting
		state.Evidence = "Patroni runs a command before the start"
		state.Lasted = commandAge
	case c.state == dcs.StateStarting && p.QuietFor < startDelay:
		state.Activity = Starting
		state.Evidence = c.String()
	case p.QuietFor < startDelay:
		state.Evidence = "Patroni is about to start or rewind it"
		state.Lasted = p.QuietFor
		state.awaitsPatroni = true
	default:
		state.Activity = Failed
		state.Evidence = "Patroni has not started it for " + p.QuietFor.String()
	}
	return state
}

// withoutProcesses has only Patroni's word, as for a user who may not read the data directory.
func withoutProcesses(s Sources) State {
	c := s.claim()
	state := State{Evidence: c.String(), Writes: AcceptsNoWrites}
	switch {
	case c.state == dcs.StateRunning:
		return s.serving(c.role, c.String())
	case c.state == dcs.StateStarting:
		state.Activity = Starting
		state.Writes = MayAcceptWrites
	case c.isFailure(), c.state == dcs.StateCrashed:
		state.Activity = Failed
	case c.state == dcs.StateStopped && c.role == dcs.RoleUninitialized:
		state.Activity = WithoutData
	case c.state == dcs.StateStopped:
		state.Activity = Stopped
	case c.state != "": // "stop failed", "unknown", or a state of a later version
		return State{Activity: Unknown, Evidence: c.String()}
	default:
		why := cmp.Or(s.Processes.Problem, "its processes were not read")
		return State{Activity: Unknown, Evidence: "Patroni does not answer, and " + why}
	}
	return state
}
