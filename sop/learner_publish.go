package sop

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A member serves once it has published its name, which is to say once it has
// applied the entry by which it does (etcdserver.publishV3). A learner proposes
// that entry as soon as it hears of a leader, by the same message that makes the
// leader find out that the learner needs a snapshot. If the entry is applied by
// the leader before the snapshot is made, it comes to the learner within it, and
// the learner, which never applies it by itself, waits for it in vain until etcd's
// ReqTimeout: five seconds and two election timeouts. Then it proposes another. A
// process that is started again does so at once, and needs no snapshot any more.
// Until it serves, a signal ends etcd at once, as a crash would: it has no vote yet,
// and what it has written is safe.

const (
	// publishing is how long a learner of an empty cluster may take from its start to
	// serving before it is looked at why it does not, and it has a second more for
	// each intakeRate bytes. Beside clients that took both of two processors, 1 MB of
	// small keys was taken in 0.3 s after the start, and 5 MB after 0.6 s.
	publishing = 300 * time.Millisecond
	intakeRate = 16 << 20
	// fedAtOnce is how large a database may be for another start to be sooner than
	// ReqTimeout. A larger one takes its time, and loses little by this.
	fedAtOnce = 64 << 20
)

// snapFiles are what a member writes when it has received a snapshot whole; of its
// own accord it does not in its first seconds. First comes INDEX.snap.db, then
// TERM-INDEX.snap, and once the log knows of both, the first becomes its backend
// (server/storage, OpenSnapshotBackend).
func snapFiles(h inventory.Host) string { return path.Join(h.DataDir, "member/snap/*.snap*") }

// waitsInVain holds when the learner on a host does not serve although its name
// is published and it was fed by a snapshot: when nothing is wrong with it but
// that the two came together. One that is being stopped for it is not over it; one
// that failed is another matter.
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
		switch active := facts.Units[v.unit()].Active; {
		case active == "failed":
			return fmt.Errorf("etcd on %s has failed", name)
		case active != "deactivating" && (!runs || up < publishing+time.Duration(size)*time.Second/intakeRate):
			return fmt.Errorf("etcd on %s has only just started", name)
		}
		return nil
	}
}

// publishes holds when nothing keeps the member on a host from publishing its name,
// or when it has.
func publishes(name string) Condition {
	return func(v View) error {
		if waitsInVain(name)(v) == nil {
			return fmt.Errorf("the learner on %s is stuck waiting for the raft entry that publishes its name, "+
				"which it already received as part of a snapshot", name)
		}
		return nil
	}
}
