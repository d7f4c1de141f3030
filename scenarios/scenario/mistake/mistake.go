package mistake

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

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
)

type mistake struct {
	what     string
	source   string // the call that has made it
	who      fault.Role
	from     fault.Role // the host that it reads; empty if there is none
	do, undo action
}

// An action works on one host of a mistake's role.
type action func(ctx context.Context, g *fault.Ground, h host.Host) error

func (m mistake) String() string            { return string(m.who) + ": " + m.what }
func (m mistake) Kind() string              { return "mistake" }
func (m mistake) Band() fault.Band          { return fault.Operator }
func (m mistake) Source() string            { return "mistake." + m.source }
func (m mistake) Probe(*fault.Ground) error { return nil }

// Roles includes an address that the mistake reads from, so that it is refused unless it is a host of the lab.
func (m mistake) Roles() []fault.Role {
	if m.from == "" || slices.Contains(fault.Roles(), m.from) {
		return []fault.Role{m.who}
	}
	return []fault.Role{m.who, m.from}
}

func (m mistake) Plan(ctx context.Context, g *fault.Ground) (fault.Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, m.who)
	if err != nil {
		return fault.Harm{}, err
	}
	onEach := func(act action) func(context.Context) error {
		return func(ctx context.Context) error {
			ctx, stop := context.WithTimeout(ctx, time.Minute)
			defer stop()
			for _, name := range hosts {
				if err := act(ctx, g, g.Lab.Host(name)); err != nil {
					return err
				}
			}
			return nil
		}
	}
	harm := fault.Harm{Hosts: hosts, Passing: m.undo == nil, Do: onEach(m.do)}
	if m.undo != nil {
		harm.Undo = onEach(m.undo)
	}
	return harm, nil
}

// retry calls try until it succeeds.
func retry(ctx context.Context, try func() error) error {
	return wait.Poll(ctx, 50*time.Millisecond, try)
}

func doing(acts ...host.Act) action {
	return func(ctx context.Context, _ *fault.Ground, h host.Host) error {
		_, err := host.DoAll(ctx, h, acts)
		return err
	}
}

// DeleteFile deletes a file.
func DeleteFile(who fault.Role, path string) fault.Fault {
	source := fmt.Sprintf("DeleteFile(%q, %q)", who, path)
	return mistake{what: path + " is deleted", source: source, who: who, do: doing(host.RemoveFile{Path: path})}
}

// ReplaceByDirectory puts an empty directory of etcd's user in the place of a file.
func ReplaceByDirectory(who fault.Role, path string) fault.Fault {
	source := fmt.Sprintf("ReplaceByDirectory(%q, %q)", who, path)
	do := doing(host.RemoveFile{Path: path}, host.MakeDir{Path: path, Owner: config.User, Group: config.User, Mode: 0o700})
	return mistake{what: path + " is replaced by a directory", source: source, who: who, do: do}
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
func hasExited(u host.Unit) bool  { return u.Sub == "auto-restart" || u.Active == "failed" }

// A Stage is how far an etcd gets that is started by hand.
type Stage string

// The stages.
const (
	Runs   Stage = "runs" // it may or may not come to serve
	Serves Stage = "serves"
	Exits  Stage = "exits"
)

// Start starts etcd, and waits until it has reached a stage.
func Start(who fault.Role, stage Stage) fault.Fault {
	what := "etcd is started"
	if stage == Exits {
		what += " and exits"
	}
	reached := map[Stage]func(host.Unit) bool{Runs: hasProcess, Serves: isActive, Exits: hasExited}[stage]
	do := func(ctx context.Context, _ *fault.Ground, h host.Host) error { return startUntil(ctx, h, reached) }
	return mistake{what: what, source: fmt.Sprintf("Start(%q, %q)", who, stage), who: who, do: do}
}

// StartOnRemoval starts etcd when the fault is removed.
func StartOnRemoval(who fault.Role) fault.Fault {
	undo := func(ctx context.Context, _ *fault.Ground, h host.Host) error { return startUntil(ctx, h, isActive) }
	return mistake{what: "etcd is started at the end", source: fmt.Sprintf("StartOnRemoval(%q)", who), who: who, do: doing(), undo: undo}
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

// LetCertificateLapse gives a member a certificate that has expired.
func LetCertificateLapse(who fault.Role) fault.Fault {
	source := fmt.Sprintf("LetCertificateLapse(%q)", who)
	return mistake{what: "the certificate has expired", source: source, who: who, do: installExpiredCertificate}
}

func installExpiredCertificate(ctx context.Context, g *fault.Ground, h host.Host) error {
	facts, err := h.Look(ctx, host.Question{Files: []string{config.ConfPath}})
	if err != nil {
		return err
	}
	member, err := config.ParseMember(facts.Files[config.ConfPath].Content)
	if err != nil {
		return err
	}
	ca, err := g.PKI.Load()
	if err != nil {
		return err
	}
	old, err := g.PKI.LoadPair(member.Name)
	if err != nil {
		return err
	}
	leaf := pki.Leaf{Name: member.Name, Host: h.Name(), Validity: 10 * time.Minute}
	return Rewrite(ctx, h, config.ServerCertPath, func([]byte) ([]byte, error) {
		pair, err := ca.Renew(rand.Reader, time.Now().Add(-30*time.Minute), leaf, old)
		return pair.CertPEM, err
	})
}

// CopyFiles overwrites files with those of another host.
func CopyFiles(who, from fault.Role, paths []string) fault.Fault {
	do := func(ctx context.Context, g *fault.Ground, h host.Host) error {
		others, err := g.Cast.Hosts(ctx, g, from)
		if err != nil {
			return err
		}
		facts, err := g.Lab.Host(others[0]).Look(ctx, host.Question{Files: paths})
		if err != nil {
			return err
		}
		for _, p := range paths {
			err = errors.Join(err, Rewrite(ctx, h, p, func([]byte) ([]byte, error) { return facts.Files[p].Content, nil }))
		}
		return err
	}
	source := fmt.Sprintf("CopyFiles(%q, %q, %#v)", who, from, paths)
	return mistake{what: "files are copied from " + string(from), source: source, who: who, from: from, do: do}
}

// BootstrapAlone starts a member without data as a new cluster of one.
func BootstrapAlone(who fault.Role) fault.Fault {
	do := func(ctx context.Context, _ *fault.Ground, h host.Host) error {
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
	}
	source := fmt.Sprintf("BootstrapAlone(%q)", who)
	return mistake{what: "etcd bootstraps a separate cluster", source: source, who: who, do: do}
}

// withEtcdctl calls etcd's cluster API through the first voter, until that succeeds.
func withEtcdctl(ctx context.Context, g *fault.Ground, call func(clientv3.Cluster) error) error {
	voters, err := g.Cast.Hosts(ctx, g, fault.Voters)
	if err != nil {
		return err
	}
	c, err := g.Cast.Etcd(ctx, voters[0])
	if err != nil {
		return err
	}
	defer c.Close()
	return retry(ctx, func() error { return call(c) }) // etcd refuses changes for five seconds after its start
}

// AddMember adds a member that nobody starts, as "learner" or as "voter".
func AddMember(who fault.Role, as string) fault.Fault {
	do := func(ctx context.Context, g *fault.Ground, h host.Host) error {
		return withEtcdctl(ctx, g, func(c clientv3.Cluster) (err error) {
			add := c.MemberAdd
			if as == "learner" {
				add = c.MemberAddAsLearner
			}
			_, err = add(ctx, []string{"https://" + h.Name() + ":2380"})
			return err
		})
	}
	source := fmt.Sprintf("AddMember(%q, %q)", who, as)
	return mistake{what: "a member is added and not started", source: source, who: who, do: do}
}

// RemoveMember removes a member, and leaves its host as it is.
func RemoveMember(who fault.Role) fault.Fault {
	do := func(ctx context.Context, g *fault.Ground, h host.Host) error {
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
	}
	source := fmt.Sprintf("RemoveMember(%q)", who)
	return mistake{what: "the member is removed with etcdctl", source: source, who: who, do: do}
}

// FillWithHistory overwrites one key through a member, until the database has reached its quota.
func FillWithHistory(who fault.Role) fault.Fault {
	do := func(ctx context.Context, g *fault.Ground, h host.Host) error {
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
	}
	source := fmt.Sprintf("FillWithHistory(%q)", who)
	return mistake{what: "old revisions fill the quota", source: source, who: who, do: do}
}

// HostRemovedBy returns the address whose member a fault removes with etcdctl, if it names one.
func HostRemovedBy(f fault.Fault) string {
	for _, who := range f.Roles() {
		isRemoval := f.Source() == RemoveMember(who).Source() || f.Kind() == "member-remove"
		if isRemoval && !slices.Contains(fault.Roles(), who) {
			return string(who)
		}
	}
	return ""
}
