package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/host"
)

// These faults involve raft snapshots. A leader sends one, which contains the whole database,
// to a member that needs entries that are no longer in the leader's log.

// ShortLog restarts a role's members so that they keep few raft entries in memory. After a
// few hundred more writes, a new member receives a snapshot instead of entries. It is
// harmless.
func ShortLog(who Role) Fault { return shortLog{who} }

type shortLog struct{ who Role }

func (s shortLog) String() string        { return fmt.Sprintf("keep the raft log of %s short", s.who) }
func (shortLog) Kind() string            { return "short log" }
func (shortLog) Band() Band              { return Harmless }
func (s shortLog) Roles() []Role         { return []Role{s.who} }
func (s shortLog) Probe(g *Ground) error { return errors.Join(needsPigsty(g), s.who.Check()) }
func (s shortLog) Source() string        { return fmt.Sprintf("fault.ShortLog(%s)", s.who.source()) }

func (s shortLog) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onEach(ctx, g, s.who, func(ctx context.Context, h host.Host) error {
		// Enough for a follower that lags slightly, and below etcd's compaction threshold.
		return restartWith(ctx, g, h, "snapshot-catchup-entries: 50")
	})
}

// AwaitSnapshot waits until a role's member is receiving a snapshot. That lasts long only
// over a slow link.
func AwaitSnapshot(who Role) Fault { return awaitedSnapshot{who} }

type awaitedSnapshot struct{ who Role }

func (a awaitedSnapshot) String() string {
	return fmt.Sprintf("wait until %s receives a snapshot", a.who)
}
func (awaitedSnapshot) Kind() string    { return "raft snapshot" }
func (awaitedSnapshot) Band() Band      { return Harmless }
func (a awaitedSnapshot) Roles() []Role { return []Role{a.who} }
func (a awaitedSnapshot) Source() string {
	return fmt.Sprintf("fault.AwaitSnapshot(%s)", a.who.source())
}

func (a awaitedSnapshot) Probe(g *Ground) error {
	_, err := needs[Files](g, "access a host's files directly")
	return errors.Join(err, a.who.Check())
}

func (a awaitedSnapshot) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onAll(ctx, g, a.who, 30*time.Second, func(ctx context.Context, hosts []string) error {
		return wait.Poll(ctx, 10*time.Millisecond, func() error {
			log, err := logged(g.Lab.(Files), hosts[0])
			if err != nil || !receives(log) {
				return errors.Join(fmt.Errorf("the member on %s is not receiving a snapshot", hosts[0]), err)
			}
			return nil
		})
	})
}

// receives reports whether a member is receiving a snapshot, according to the last snapshot
// message in its log.
func receives(log string) bool {
	begun := strings.LastIndex(log, `"receiving database snapshot"`)
	return begun > max(strings.LastIndex(log, `"received and saved database snapshot"`), strings.LastIndex(log, `"failed to save incoming database snapshot"`))
}
