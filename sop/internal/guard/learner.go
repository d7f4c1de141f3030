package guard

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A member serves requests once it has published its name, that is, once it has applied the
// raft entry that publishes it (etcdserver.publishV3). A learner proposes that entry on the
// first message from a leader. The same message makes the leader discover that the learner
// needs a snapshot. If the leader applies the entry before it creates the snapshot, the
// learner receives the entry as part of the snapshot and never applies it. The learner then
// waits until etcd's ReqTimeout (five seconds plus two election timeouts) and proposes a new
// entry.
//
// A restarted learner proposes the entry immediately, and no longer needs a snapshot. Until
// etcd serves requests, a signal terminates it immediately, like a crash. That is safe: the
// learner has no vote yet, and the data that it has written is not lost.

const (
	// PublishTimeout is how long a learner of an empty cluster may take from start to serving
	// before the cause is investigated. The learner gets one more second for every learnerBytesPerSecond
	// bytes. With clients saturating both CPUs of a two-CPU machine, a learner had loaded 1 MB
	// of small keys 0.3 s after its start, and 5 MB after 0.6 s.
	PublishTimeout        = 300 * time.Millisecond
	learnerBytesPerSecond = 16 << 20
	// roundTripsToConnect pass before a distant admin host hears from a learner that serves.
	roundTripsToConnect = 5
	// maxSizeForRestart is the largest database for which a restart is faster than waiting for
	// ReqTimeout. A larger one is slow to transfer anyway, so the wait costs little.
	maxSizeForRestart = 64 << 20
)

// SnapshotFilePattern returns the pattern of the files that a member writes when it has received a
// complete snapshot. A member creates no snapshot of its own in its first seconds. It writes
// INDEX.snap.db, then TERM-INDEX.snap. Once the WAL has recorded both, the first file becomes
// its backend (server/storage, OpenSnapshotBackend).
func SnapshotFilePattern(h inventory.Host) string { return path.Join(h.DataDir, "member/snap/*.snap*") }

// LearnerStuck holds when the learner on a host is stuck as described above: its name is
// published and it has received a snapshot, but it does not serve requests. The condition
// still holds while the learner is being stopped for the restart. It does not hold if the unit
// has failed.
func LearnerStuck(name string) plan.Condition {
	return func(v view.View) error {
		m, _ := v.At(name)
		leader, led := v.Leader()
		size := v.LookOf(leader.ID).DBSize
		switch {
		case !m.Learner || !m.Started():
			return fmt.Errorf("%s has no learner that has published its name", name)
		case v.LookOf(m.ID).Answers():
			return fmt.Errorf("the learner on %s serves requests", name)
		case !led || size > maxSizeForRestart:
			return fmt.Errorf("the database may be too large for the learner on %s to have it by now", name)
		}
		facts, err := view.HostFacts(v, name)
		if err != nil {
			return err
		}
		switch received := facts.Globs[SnapshotFilePattern(v.Spec(name))]; {
		case len(received) == 0:
			return fmt.Errorf("the learner on %s has received no snapshot", name)
		case slices.ContainsFunc(received, func(file string) bool { return path.Ext(file) == ".db" }):
			return fmt.Errorf("the learner on %s is applying its snapshot", name)
		}
		up, _ := plan.EtcdUptime(v, name) // zero without a process
		loading := time.Duration(size) * time.Second / learnerBytesPerSecond
		connecting := roundTripsToConnect * v.LookOf(leader.ID).Took
		switch active := facts.Units[v.UnitName(name)].Active; {
		case active == "failed":
			return fmt.Errorf("etcd on %s has failed", name)
		case active != "deactivating" && up < PublishTimeout+loading+connecting:
			return fmt.Errorf("etcd on %s has only just started", name)
		}
		return nil
	}
}

// LearnerNotStuck holds unless the learner on a host is stuck publishing its name. See LearnerStuck.
func LearnerNotStuck(name string) plan.Condition {
	return func(v view.View) error {
		if LearnerStuck(name)(v) == nil {
			return fmt.Errorf("the learner on %s is stuck waiting for the raft entry that publishes its name, "+
				"which it already received as part of a snapshot", name)
		}
		return nil
	}
}

// LearnerInSync requires that the learner responds now and is nearly in sync. Neither etcd nor the
// member list guarantees that: etcd promotes a learner that was stopped after it had caught
// up.
func LearnerInSync(name string) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.LearnerAlive,
		WaitsUpTo: plan.Electing,
		Holds:     LearnerCaughtUp(name),
	}
}

// PeerPortReachable requires that the voters reach the new member's peer port, on which it is
// listening by now. At least one voter's host must have tried and succeeded.
func PeerPortReachable(name string) plan.Safeguard {
	return plan.Check(safeguard.PeersReach, func(v view.View) error {
		url, reached := view.WithoutScheme(v.PeerURL(name)), false
		for _, m := range v.LivingVoters() {
			facts, err := view.HostFacts(v, v.HostOf(m))
			if err != nil {
				continue // this host cannot run the test; another one must
			}
			problem, asked := facts.Dials[url]
			if problem != "" {
				return refuseClosedPeerPort(v.HostOf(m), url, problem)
			}
			reached = reached || asked
		}
		if !reached {
			return &plan.Refusal{
				Host:   name,
				Found:  "the new member's peer port could not be tested, because no voter's host is reachable",
				Needed: "at least one voter's host that can connect to the port",
				Hint:   advice.Say("restore SSH access to a voter's host, then run the same command again"),
			}
		}
		return nil
	})
}

// LearnerCaughtUp holds when the learner on a host answers and was at most MaxLag entries behind the
// leader in each of the last observations. It always holds for a voter.
func LearnerCaughtUp(name string) plan.Condition {
	return func(v view.View) error {
		m, ok := v.At(name)
		if ok && !m.Learner {
			return nil
		}
		if err := MemberAnswers(name)(v); err != nil {
			return err
		}
		lags := v.Lags[m.ID]
		if len(lags) < LagSamples {
			return fmt.Errorf("the learner on %s answers (check %d of %d)", name, len(lags), LagSamples)
		}
		if worst := slices.Max(lags); worst > plan.MaxLag {
			return fmt.Errorf("the learner on %s was up to %d entries behind the leader in the last %d "+
				"checks; at most %d are allowed",
				name, worst, len(lags), plan.MaxLag)
		}
		return nil
	}
}
