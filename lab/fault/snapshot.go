package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// What a leader sends to a member that lags by more than the leader's own log has: a
// raft snapshot, the whole database.

// ShortLog restarts a role's members so that they keep few raft entries in memory. After a
// few hundred more writes, a new member receives a snapshot instead of entries. It is
// harmless.
func ShortLog(who Role) Fault { return shortLog{who} }

type shortLog struct{ who Role }

func (s shortLog) String() string      { return fmt.Sprintf("keep the raft log of %s short", s.who) }
func (shortLog) Kind() string          { return "short log" }
func (shortLog) Band() Band            { return Harmless }
func (s shortLog) Roles() []Role       { return []Role{s.who} }
func (s shortLog) Probe(*Ground) error { return s.who.Check() }
func (s shortLog) Source() string      { return fmt.Sprintf("fault.ShortLog(%s)", s.who.source()) }

func (s shortLog) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onEach(ctx, g, s.who, func(ctx context.Context, h host.Host) error {
		// Enough for a follower that is a little behind, and fewer than etcd compacts at.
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
		return poll(ctx, 10*time.Millisecond, func() error {
			log, err := logged(g.Lab.(Files), hosts[0])
			if err != nil || !receives(log) {
				return errors.Join(fmt.Errorf("the member on %s is not receiving a snapshot", hosts[0]), err)
			}
			return nil
		})
	})
}

// receives says whether a member is being sent a snapshot, by what it said last of one.
func receives(log string) bool {
	begun := strings.LastIndex(log, `"receiving database snapshot"`)
	return begun > max(strings.LastIndex(log, `"received and saved database snapshot"`), strings.LastIndex(log, `"failed to save incoming database snapshot"`))
}
