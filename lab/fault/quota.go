package fault

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// FillQuota writes to the cluster until it raises the NOSPACE alarm.
func FillQuota() Fault { return fillQuota{} }

type fillQuota struct{}

func (fillQuota) String() string      { return "write until the quota is full" }
func (fillQuota) Kind() string        { return "quota alarm" }
func (fillQuota) Band() Band          { return Disk }
func (fillQuota) Roles() []Role       { return []Role{Voters} }
func (fillQuota) Probe(*Ground) error { return nil }

func (fillQuota) Plan(ctx context.Context, g *Ground) (Harm, error) {
	const most, size = 4096, 1 << 20
	voters, err := g.Cast.Hosts(ctx, g, Voters)
	if err != nil {
		return Harm{}, err
	}
	var full error
	return Harm{Hosts: voters, Undo: func(ctx context.Context) error {
		if err := makeRoom(ctx, g, voters); err != nil {
			return err
		}
		return disarm(ctx, g, voters[0])
	},
		Do: func(ctx context.Context) error {
			c, err := g.Cast.Etcd(ctx, voters[0])
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, stop := context.WithTimeout(ctx, 2*time.Minute)
			defer stop()
			for i := range most {
				_, err := c.Put(ctx, fmt.Sprintf("/etcdrill/fill/%d", i), strings.Repeat("x", size))
				if err != nil && strings.Contains(err.Error(), "database space exceeded") {
					full = err
					return awaitAlarm(ctx, g, voters)
				}
				if ctx.Err() != nil {
					return ctx.Err()
				}
			}
			return nil
		},
		Bit: func(context.Context) error {
			if full == nil {
				return errors.New("the quota is larger than what was written")
			}
			return nil
		}}, nil
}

// EmptyQuota frees the space that FillQuota used, and leaves the alarm raised. It harms no
// member.
func EmptyQuota() Fault { return emptyQuota{} }

type emptyQuota struct{}

func (emptyQuota) String() string      { return "free the space that filled the quota" }
func (emptyQuota) Kind() string        { return "quota emptied" }
func (emptyQuota) Band() Band          { return Harmless }
func (emptyQuota) Roles() []Role       { return []Role{Voters} }
func (emptyQuota) Probe(*Ground) error { return nil }

func (emptyQuota) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onAll(ctx, g, Voters, time.Minute, func(ctx context.Context, voters []string) error { return makeRoom(ctx, g, voters) })
}

// makeRoom reclaims the space that FillQuota used with the documented steps: delete, compact,
// defragment. If there is nothing to delete, the space was already reclaimed.
func makeRoom(ctx context.Context, g *Ground, voters []string) error {
	c, err := g.Cast.Etcd(ctx, voters[0])
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	r, err := c.Delete(ctx, "/etcdrill/fill/", clientv3.WithPrefix())
	if err != nil {
		return fmt.Errorf("reclaim space: %w", err)
	}
	if r.Deleted == 0 {
		return nil
	}
	if _, err := c.Compact(ctx, r.Header.Revision, clientv3.WithCompactPhysical()); err != nil && !strings.Contains(err.Error(), "compacted") {
		return fmt.Errorf("reclaim space: %w", err)
	}
	for _, v := range voters {
		if err := defragment(ctx, g, v); err != nil {
			return fmt.Errorf("reclaim space: %w", err)
		}
	}
	return nil
}

func defragment(ctx context.Context, g *Ground, name string) error {
	return onMember(ctx, g, name, func(c workload.Etcd) error {
		_, err := c.Defragment(ctx, g.clientURL(name))
		return err
	})
}

// disarm disarms all alarms through the member on a host.
func disarm(ctx context.Context, g *Ground, name string) error {
	c, err := g.Cast.Etcd(ctx, name)
	if err != nil {
		return err
	}
	defer c.Close()
	list, err := c.AlarmList(ctx)
	if err != nil {
		return fmt.Errorf("disarm: %w", err)
	}
	for _, a := range list.Alarms {
		if _, err := c.AlarmDisarm(ctx, (*clientv3.AlarmMember)(a)); err != nil {
			return fmt.Errorf("disarm: %w", err)
		}
	}
	return nil
}

// awaitAlarm waits until every voter reports a NOSPACE alarm.
func awaitAlarm(ctx context.Context, g *Ground, voters []string) error {
	for _, name := range voters {
		err := wait.Poll(ctx, 50*time.Millisecond, func() error {
			if told, err := alarmed(ctx, g, name); !told {
				return errors.Join(fmt.Errorf("the member on %s does not report the alarm", name), err)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func alarmed(ctx context.Context, g *Ground, name string) (bool, error) {
	c, err := g.Cast.Etcd(ctx, name)
	if err != nil {
		return false, err
	}
	defer c.Close()
	// Use a serializable read, because each member must know of the alarm locally.
	if _, err := c.Get(ctx, "/etcdrill/fill/0", clientv3.WithSerializable()); err != nil {
		return false, err
	}
	s, err := c.Status(ctx, g.clientURL(name))
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(s.Errors, func(e string) bool { return strings.Contains(e, "NOSPACE") }), nil
}

// AwaitAlarm waits until every voter reports a NOSPACE alarm that something else causes.
func AwaitAlarm() Fault { return awaitedAlarm{} }

type awaitedAlarm struct{}

func (awaitedAlarm) String() string      { return "wait for the alarm" }
func (awaitedAlarm) Kind() string        { return "alarm" }
func (awaitedAlarm) Band() Band          { return Harmless }
func (awaitedAlarm) Roles() []Role       { return []Role{Voters} }
func (awaitedAlarm) Probe(*Ground) error { return nil }

func (awaitedAlarm) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onAll(ctx, g, Voters, time.Minute, func(ctx context.Context, voters []string) error {
		return awaitAlarm(ctx, g, voters)
	})
}

// SmallQuota sets a different quota in etcd.conf on a role's hosts, as a manual edit would,
// and restarts their etcd.
func SmallQuota(who Role, bytes int64) Fault { return smallQuota{who, bytes} }

type smallQuota struct {
	who   Role
	bytes int64
}

func (s smallQuota) String() string {
	return fmt.Sprintf("set the quota of %s to %d bytes", s.who, s.bytes)
}
func (s smallQuota) Kind() string          { return "small quota" }
func (s smallQuota) Band() Band            { return Disk }
func (s smallQuota) Roles() []Role         { return []Role{s.who} }
func (s smallQuota) Probe(g *Ground) error { return errors.Join(needsPigsty(g), s.who.Check()) }
func (s smallQuota) edit(conf string) string {
	return editKey(conf, "quota-backend-bytes", fmt.Sprint(s.bytes))
}

func (s smallQuota) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, s.who)
	if err != nil {
		return Harm{}, err
	}
	undo := func(ctx context.Context) error { // the alarm stays raised after its cause is gone
		voters, err := g.Cast.Hosts(ctx, g, Voters)
		if err != nil {
			return err
		}
		return disarm(ctx, g, voters[0])
	}
	return Harm{Hosts: hosts, Undo: undo, Do: func(ctx context.Context) error {
		for _, name := range hosts {
			if err := editFile(ctx, g, name, config.ConfPath, s.edit); err != nil {
				return err
			}
			if err := etcdunit.Do(ctx, hostIn(g.Lab, name), host.Systemctl{Verb: host.Restart, NoBlock: true}); err != nil {
				return err
			}
		}
		return nil
	}}, nil
}

// clientURL is that of the member on a host. Only a Troupe knows of another port than 2379.
func (g *Ground) clientURL(name string) string {
	if t, ok := g.Cast.(Troupe); ok {
		if url, err := t.URL(name); err == nil {
			return url
		}
	}
	return "https://" + net.JoinHostPort(name, "2379")
}
