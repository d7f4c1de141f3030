package sop

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/inventory"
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
	// publishing is how long a learner of an empty cluster may take from start to serving
	// before the cause is investigated. The learner gets one more second for every intakeRate
	// bytes. With clients saturating both CPUs of a two-CPU machine, a learner had loaded 1 MB
	// of small keys 0.3 s after its start, and 5 MB after 0.6 s.
	publishing = 300 * time.Millisecond
	intakeRate = 16 << 20
	// fedAtOnce is the largest database for which a restart is faster than waiting for
	// ReqTimeout. A larger one is slow to transfer anyway, so the wait costs little.
	fedAtOnce = 64 << 20
)

// snapFiles returns the pattern of the files that a member writes when it has received a
// complete snapshot. A member creates no snapshot of its own in its first seconds. It writes
// INDEX.snap.db, then TERM-INDEX.snap. Once the WAL has recorded both, the first file becomes
// its backend (server/storage, OpenSnapshotBackend).
func snapFiles(h inventory.Host) string { return path.Join(h.DataDir, "member/snap/*.snap*") }

// waitsInVain holds when the learner on a host is stuck as described above: its name is
// published and it has received a snapshot, but it does not serve requests. The condition
// still holds while the learner is being stopped for the restart. It does not hold if the unit
// has failed.
func waitsInVain(name string) Condition {
	return func(v View) error {
		m, ok := v.At(name)
		leader, led := v.Leader()
		size := v.LookOf(leader.ID).DBSize
		switch {
		case !ok || !m.Learner || !m.Started():
			return fmt.Errorf("%s has no learner that has published its name", name)
		case v.LookOf(m.ID).Answers():
			return fmt.Errorf("the learner on %s serves requests", name)
		case !led || size > fedAtOnce:
			return fmt.Errorf("the database may be too large for the learner on %s to have it by now", name)
		}
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		switch received := facts.Globs[snapFiles(v.Spec(name))]; {
		case len(received) == 0:
			return fmt.Errorf("the learner on %s has received no snapshot", name)
		case slices.ContainsFunc(received, func(file string) bool { return path.Ext(file) == ".db" }):
			return fmt.Errorf("the learner on %s is applying its snapshot", name)
		}
		up, runs := v.uptime(name)
		switch active := facts.Units[v.unit(name)].Active; {
		case active == "failed":
			return fmt.Errorf("etcd on %s has failed", name)
		case active != "deactivating" && (!runs || up < publishing+time.Duration(size)*time.Second/intakeRate):
			return fmt.Errorf("etcd on %s has only just started", name)
		}
		return nil
	}
}

// publishes holds unless the learner on a host is stuck publishing its name. See waitsInVain.
func publishes(name string) Condition {
	return func(v View) error {
		if waitsInVain(name)(v) == nil {
			return fmt.Errorf("the learner on %s is stuck waiting for the raft entry that publishes its name, "+
				"which it already received as part of a snapshot", name)
		}
		return nil
	}
}
