package suite

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A mistake is a fault that an administrator causes by hand. Suite diagnosis uses them.
type mistake struct {
	what     string
	who      string // the host
	do, undo func(ctx context.Context, g *fault.Ground, h host.Host) error
}

func (m mistake) String() string            { return m.who + ": " + m.what }
func (m mistake) Kind() string              { return "mistake" }
func (m mistake) Band() fault.Band          { return fault.Operator }
func (m mistake) Roles() []fault.Role       { return []fault.Role{fault.Role(m.who)} }
func (m mistake) Source() string            { return fmt.Sprintf("nil /* %s */", m) }
func (m mistake) Probe(*fault.Ground) error { return nil }

func (m mistake) Plan(ctx context.Context, g *fault.Ground) (fault.Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, fault.Role(m.who))
	if err != nil {
		return fault.Harm{}, err
	}
	h := g.Lab.Host(hosts[0])
	harm := fault.Harm{Hosts: hosts, Passing: m.undo == nil, Do: func(ctx context.Context) error {
		ctx, stop := context.WithTimeout(ctx, time.Minute)
		defer stop()
		return m.do(ctx, g, h)
	}}
	if m.undo != nil {
		harm.Undo = func(ctx context.Context) error { return m.undo(ctx, g, h) }
	}
	return harm, nil
}

// retry calls try until it succeeds.
func retry(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil || rig.Pause(ctx, 50*time.Millisecond) != nil {
			return err
		}
	}
}

func onHost(name, what string, acts ...host.Act) mistake {
	return mistake{what: what, who: name, do: func(ctx context.Context, _ *fault.Ground, h host.Host) error {
		_, err := host.DoAll(ctx, h, acts)
		return err
	}}
}

// startUntil starts etcd, and waits until its unit is in a state.
func startUntil(ctx context.Context, h host.Host, reached func(host.Unit) bool) error {
	if err := h.Do(ctx, host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true}); err != nil {
		return err
	}
	return awaitUnit(ctx, h, reached)
}

func awaitUnit(ctx context.Context, h host.Host, reached func(host.Unit) bool) error {
	return retry(ctx, func() error {
		f, err := h.Look(ctx, host.Question{Units: []string{config.UnitName}})
		if u := f.Units[config.UnitName]; err == nil && !reached(u) {
			return fmt.Errorf("etcd on %s is %s (%s)", h.Name(), u.Active, u.Sub)
		}
		return err
	})
}

func hasProcess(u host.Unit) bool { return u.PID != 0 }
func isActive(u host.Unit) bool   { return u.Active == "active" }

// started starts etcd, which may or may not come to serve.
func started(name string) mistake {
	return mistake{what: "etcd is started", who: name, do: func(ctx context.Context, _ *fault.Ground, h host.Host) error {
		return startUntil(ctx, h, hasProcess)
	}}
}

// serving starts etcd, and waits until it serves.
func serving(name string) mistake {
	return mistake{what: "etcd is started", who: name, do: func(ctx context.Context, _ *fault.Ground, h host.Host) error {
		return startUntil(ctx, h, isActive)
	}}
}

// exitsAtStart starts an etcd that cannot run, and waits until it has exited once.
func exitsAtStart(name string) mistake {
	return mistake{what: "etcd is started and exits", who: name, do: func(ctx context.Context, _ *fault.Ground, h host.Host) error {
		return startUntil(ctx, h, func(u host.Unit) bool { return u.Sub == "auto-restart" || u.Active == "failed" })
	}}
}

// startsAtEnd starts etcd when the faults are removed.
func startsAtEnd(name string) mistake {
	return mistake{what: "etcd is started at the end", who: name,
		do:   func(context.Context, *fault.Ground, host.Host) error { return nil },
		undo: func(ctx context.Context, _ *fault.Ground, h host.Host) error { return startUntil(ctx, h, isActive) }}
}

// Rewrite changes a file, and keeps its owner and mode.
func Rewrite(ctx context.Context, h host.Host, path string, edit func([]byte) ([]byte, error)) error {
	facts, err := h.Look(ctx, host.Question{Files: []string{path}})
	if err != nil {
		return err
	}
	f := facts.Files[path]
	content, err := edit(f.Content)
	if err != nil {
		return err
	}
	return h.Do(ctx, host.WriteFile{Path: path, Content: content, Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true})
}

// allExpired gives every member a certificate that has expired.
func allExpired() mistake {
	return mistake{what: "all certificates have expired", who: string(fault.Voters), do: func(ctx context.Context, g *fault.Ground, _ host.Host) error {
		ca, err := g.PKI.Load()
		if err != nil {
			return err
		}
		for i, name := range []string{firstHost, secondHost, thirdHost} {
			leaf := pki.Leaf{Name: fmt.Sprintf("etcd-%d", i+1), Host: g.Here(name), Validity: 10 * time.Minute}
			old, err := g.PKI.LoadPair(leaf.Name)
			if err != nil {
				return err
			}
			if err := Rewrite(ctx, g.Lab.Host(leaf.Host), config.ServerCertPath, func([]byte) ([]byte, error) {
				pair, err := ca.Renew(rand.Reader, time.Now().Add(-30*time.Minute), leaf, old)
				return pair.CertPEM, err
			}); err != nil {
				return err
			}
		}
		return nil
	}}
}

// copiedFrom overwrites files with those of another host.
func copiedFrom(other, name string, paths ...string) mistake {
	return mistake{what: "files are copied from " + other, who: name, do: func(ctx context.Context, g *fault.Ground, h host.Host) error {
		facts, err := g.Lab.Host(g.Here(other)).Look(ctx, host.Question{Files: paths})
		for _, p := range paths {
			err = errors.Join(err, Rewrite(ctx, h, p, func([]byte) ([]byte, error) { return facts.Files[p].Content, nil }))
		}
		return err
	}}
}

// foundsOwnCluster starts a member without data as a new cluster of one.
func foundsOwnCluster(name string) mistake {
	return mistake{what: "etcd bootstraps a separate cluster", who: name, do: func(ctx context.Context, _ *fault.Ground, h host.Host) error {
		if err := Rewrite(ctx, h, config.ConfPath, func(b []byte) ([]byte, error) {
			m, err := config.ParseMember(b)
			if err != nil {
				return nil, err
			}
			return config.EditMember(b, config.MemberEdit{State: new(config.StateNew), Token: new("other"), Initial: &[]config.Peer{{Name: m.Name, URL: m.PeerURL}}})
		}); err != nil {
			return err
		}
		return startUntil(ctx, h, isActive)
	}}
}

// withEtcdctl calls etcd's cluster API through the first member, until that succeeds.
func withEtcdctl(ctx context.Context, g *fault.Ground, call func(clientv3.Cluster) error) error {
	c, err := g.Cast.Etcd(ctx, g.Here(firstHost))
	if err != nil {
		return err
	}
	defer c.Close()
	cluster, ok := c.(clientv3.Cluster)
	if !ok {
		return fmt.Errorf("%w: this client cannot change members", errors.ErrUnsupported)
	}
	return retry(ctx, func() error { return call(cluster) }) // etcd refuses changes for five seconds after its start
}

// addedByHand announces a member that nobody starts.
func addedByHand(name string, learner bool) mistake {
	return mistake{what: "a member is added and not started", who: name, do: func(ctx context.Context, g *fault.Ground, h host.Host) error {
		return withEtcdctl(ctx, g, func(c clientv3.Cluster) (err error) {
			add := c.MemberAdd
			if learner {
				add = c.MemberAddAsLearner
			}
			_, err = add(ctx, []string{"https://" + h.Name() + ":2380"})
			return err
		})
	}}
}

// removedByHand removes a member, and leaves its host as it is.
func removedByHand(name string) mistake {
	return mistake{what: "the member is removed with etcdctl", who: name, do: func(ctx context.Context, g *fault.Ground, h host.Host) error {
		if err := withEtcdctl(ctx, g, func(c clientv3.Cluster) error {
			list, err := c.MemberList(ctx)
			if err != nil {
				return err
			}
			for _, m := range list.Members {
				if slices.Contains(m.PeerURLs, "https://"+h.Name()+":2380") {
					_, err = c.MemberRemove(ctx, m.ID)
				}
			}
			return err
		}); err != nil {
			return err
		}
		return awaitUnit(ctx, h, func(u host.Unit) bool { return !isActive(u) })
	}}
}

// filledWithHistory overwrites one key until the database has reached its quota.
func filledWithHistory() mistake {
	return mistake{what: "old revisions fill the quota", who: firstHost, do: func(ctx context.Context, g *fault.Ground, h host.Host) error {
		c, err := g.Cast.Etcd(ctx, h.Name())
		if err != nil {
			return err
		}
		defer c.Close()
		for value := strings.Repeat("x", 256<<10); err == nil; {
			_, err = c.Put(ctx, "/etcdrill/history", value)
		}
		if errors.Is(err, rpctypes.ErrNoSpace) {
			return nil
		}
		return err
	}}
}

// closedToAdmin drops the packets between the admin host and one port of a host.
func closedToAdmin(name string, port int) fault.Fault {
	return fault.Degrade(fault.Admin, fault.Role(name), netswitch.Rule{Cut: true, Ports: []int{port}})
}
