package twin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// keepsRunning reports whether the process that a host has at first is the one it has in the end.
func keepsRunning(h capture.Host) bool {
	intact := h.Data == capture.Own || h.Data == capture.Deleted || h.Data == capture.Corrupt
	return h.Member != nil && intact && h.Reach != capture.Down && (h.Service == capture.Running || h.Service == capture.Hung)
}

// inOrderOfFailure returns the first members that stay in the list. Those that are stopped come
// first, the one that is most behind at the start. The leader is last.
func (t *Twin) inOrderOfFailure() []capture.Host {
	rank := func(h capture.Host) int {
		switch {
		case h.Name == t.Leader && Works(h):
			return 4
		case t.isInMajority(h):
			return 3
		case keepsRunning(h):
			return 2
		case h.Data == "": // it is not known how far it was
			return 0
		}
		return 1
	}
	voters := t.hostsWhere(func(h capture.Host) bool { return h.Member != nil && isInitialMember(h) })
	slices.SortStableFunc(voters, func(a, b capture.Host) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Member.Behind, a.Member.Behind))
	})
	return voters
}

// inject injects a fault whose subject is a host.
func (b *builder) inject(ctx context.Context, h capture.Host, f fault.Fault) error {
	address, in := b.lab.Here(h.Address), h.Installation
	_, err := fault.Strike(ctx, &fault.Ground{
		Lab:    b.lab.Lab,
		Layout: func(string) fault.Paths { return fault.Paths{DataDir: in.DataDir, WALDir: in.WALDir} },
		Cast: fault.Troupe{
			Dial:    func(ctx context.Context, url string) (workload.Etcd, error) { return b.lab.Dial(ctx, url, b.login) },
			URL:     func(string) (string, error) { return b.lab.Here(in.ClientURL), nil },
			Members: func() []string { return []string{address} }, Subject: address,
		},
	}, f)
	return err
}

func (b *builder) corrupt(ctx context.Context) error {
	for _, h := range b.hostsWhere(func(h capture.Host) bool { return h.Data == capture.Corrupt && h.Member != nil && isInitialMember(h) }) {
		err := b.inject(ctx, h, fault.Corrupt(fault.Subject))
		if errors.Is(err, errors.ErrUnsupported) {
			b.note("the corrupt data on %s: this kind of lab cannot change a database", h.Name)
			continue
		}
		if err == nil {
			err = b.ask(ctx, func(ctx context.Context, c *clientv3.Client) error { // it would block the next phases
				_, err := c.AlarmDisarm(ctx, &clientv3.AlarmMember{})
				return err
			})
		}
		if err != nil {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
	}
	return nil
}

// takeDown stops the members that do not keep running. While there is a quorum, the others
// write on without those that are behind. Alarms are raised last, because they stop writes.
func (b *builder) takeDown(ctx context.Context) error {
	others := b.hostsWhere(func(h capture.Host) bool {
		return runsAtFirst(h) && !keepsRunning(h) && (h.Member == nil || h.Member.Learner)
	})
	if err := parallel.Each(others, func(h capture.Host) error { return b.do(ctx, h, systemctl(host.Stop)) }); err != nil {
		return err
	}
	voters := b.inOrderOfFailure()
	spare := len(voters) - b.quorum() // how many can stop before the quorum is lost
	stops := slices.DeleteFunc(slices.Clone(voters), keepsRunning)
	first := stops[:max(0, min(spare, len(stops)))]
	for i, h := range first {
		const mostWrites = 50
		if err := b.do(ctx, h, systemctl(host.Stop)); err != nil {
			return err
		}
		if err := b.put(ctx, fmt.Sprint("missed-", i), min(h.Member.Behind-voters[i+1].Member.Behind, mostWrites), 16); err != nil {
			return err
		}
	}
	if spare >= 0 && (b.Alarmed() || len(others) < len(voters)) { // if most have stopped, there may be no quorum
		if err := b.setAlarms(ctx); err != nil {
			return err
		}
	} else if b.Alarmed() {
		b.note("the alarms: they cannot be raised without a quorum")
	}
	return parallel.Each(stops[len(first):], func(h capture.Host) error { return b.do(ctx, h, systemctl(host.Stop)) })
}

// damage brings the data, the files and the unit of each host into their state.
func (b *builder) damage(ctx context.Context) error {
	return parallel.Each(b.hostsWhere(func(h capture.Host) bool { return h.Installation != nil }), func(h capture.Host) error {
		if err := b.damageData(ctx, h); err != nil {
			return fmt.Errorf("%s: %w", h.Name, err)
		}
		in := h.Installation
		var acts []host.Act
		runs := slices.Contains([]capture.Service{capture.Running, capture.Starting, capture.Failing, capture.Hung}, h.Service) && h.Reach != capture.Down
		if b.hasExpiredCert(h) && has(h, capture.Certificate) {
			var err error
			if acts, err = b.certificates(h, true); err != nil {
				return err
			}
		}
		unconfigured := !has(h, capture.Config) && in.Conf != ""
		switch {
		case has(h, capture.InvalidConfig) && unconfigured:
			acts = append(acts, host.WriteFile{Path: in.Conf, Content: []byte("ETCD_ELECTION_TIMEOUT=\"invalid\"\n"), Owner: in.User, Group: in.User, Mode: 0o644})
		case unconfigured:
			acts = append(acts, host.RemoveFile{Path: in.Conf})
		}
		if !has(h, capture.Certificate) && in.TLS.Cert != "" {
			acts = append(acts, host.RemoveFile{Path: in.TLS.Cert}, host.RemoveFile{Path: in.TLS.Key})
		}
		if has(h, capture.NoKey) && in.TLS.Key != "" {
			acts = append(acts, host.RemoveFile{Path: in.TLS.Key})
		}
		if !has(h, capture.Unit) {
			acts = append(acts, host.RemoveFile{Path: unitPath(h)}, host.Systemctl{Verb: host.DaemonReload})
		}
		intact := h.Data == capture.Own && has(h, capture.Config) && (has(h, capture.Certificate) || in.TLS.Cert == "")
		switch {
		case h.Service == capture.Masked:
			acts = append(acts, systemctl(host.Mask))
		case h.Service == capture.Failing && intact:
			b.note("why etcd on %s exits: in the twin it is stopped", h.Name)
		case runs && has(h, capture.Unit) && !keepsRunning(h):
			if h.Service != capture.Starting || h.Data != capture.Own || !b.HasQuorum() {
				acts = append(acts, startInBackground())
			} else {
				b.note("why etcd on %s is not ready: in the twin it is stopped", h.Name)
			}
		}
		if h.Service == capture.Starting { // it must not be ready before the partition
			if err := b.partition(ctx, h); err != nil {
				return err
			}
		}
		return b.do(ctx, h, acts...)
	})
}

func (b *builder) damageData(ctx context.Context, h capture.Host) error {
	in := h.Installation
	var wipe []host.Act
	for _, dir := range []string{in.DataDir, in.WALDir} {
		switch {
		case dir == "":
		case has(h, capture.SetAside) && (h.Data == "" || h.Data == capture.Foreign):
			wipe = append(wipe, host.SetAside{Path: dir, Stamp: b.lab.Now.UTC().Format("20060102T150405Z")})
		default:
			wipe = append(wipe, host.Delete{Path: dir})
		}
	}
	if has(h, capture.SetAside) && h.Data != "" && h.Data != capture.Foreign {
		b.note("the data that was set aside on %s", h.Name)
	}
	switch h.Data {
	case "", capture.Deleted:
		if runsAtFirst(h) {
			return b.do(ctx, h, wipe...)
		}
	case capture.DamagedDatabase:
		return b.inject(ctx, h, fault.Damage("damage-db", fault.Subject))
	case capture.DamagedWAL:
		return b.inject(ctx, h, fault.Damage("damage-wal", fault.Subject))
	case capture.Foreign:
		s := b.firstSettings(h, []capture.Host{h}, config.StateNew)
		s["initial-cluster-token"] = "foreign"
		return cmp.Or(b.do(ctx, h, wipe...), b.runAlone(ctx, h, s))
	case capture.Split:
		s := b.firstSettings(h, []capture.Host{h}, config.StateExisting)
		s["force-new-cluster"] = "true"
		if h.Member == nil && b.HasQuorum() { // it is stopped, so it does not learn of the removal
			if err := b.remove(ctx, h); err != nil {
				return err
			}
		}
		return b.runAlone(ctx, h, s)
	}
	return nil
}

// runAlone runs a member as a cluster of its own, and gives it its captured files back.
func (b *builder) runAlone(ctx context.Context, h capture.Host, s capture.Settings) error {
	acts := slices.Concat(b.files(h, s), []host.Act{systemctl(host.Start)}, b.files(h, b.finalSettings(h)))
	if h.Service != capture.Running {
		acts = append(acts, systemctl(host.Stop))
	}
	return b.do(ctx, h, acts...)
}

// disconnect does what makes hosts unreachable, and so comes last.
func (b *builder) disconnect(ctx context.Context) error {
	return parallel.Each(b.Hosts, func(h capture.Host) error {
		address := b.lab.Here(h.Address)
		err := b.partition(ctx, h)
		if lab, ok := b.lab.Lab.(fault.Members); ok && err == nil && h.Service == capture.Hung && keepsRunning(h) {
			err = lab.Member(ctx, address, syscall.SIGSTOP)
		}
		if err != nil {
			return err
		}
		var ports []int
		switch h.Reach {
		case "":
			return nil
		case capture.Down:
			if lab, ok := b.lab.Lab.(fault.Powered); ok {
				return lab.Power(ctx, address, false)
			}
		case capture.NoSSH:
			ports = []int{22}
		case capture.NoClientPort:
			if h.Installation != nil {
				url := h.Installation.ClientURL
				port, _ := strconv.Atoi(url[strings.LastIndex(url, ":")+1:]) // it was checked
				ports = []int{port}
			}
		}
		return b.cut(ctx, address, embedded.Admin, ports, "that the admin host cannot reach "+h.Name)
	})
}

func (b *builder) partition(ctx context.Context, h capture.Host) (err error) {
	for _, other := range b.named(h.CutOff) {
		err = cmp.Or(err, b.cut(ctx, b.lab.Here(h.Address), b.lab.Here(other.Address), nil, "that "+h.Name+" is partitioned from other members"))
	}
	return err
}

func (b *builder) cut(ctx context.Context, one, other string, ports []int, what string) error {
	err := errors.ErrUnsupported
	rule := netswitch.Rule{Cut: true, Ports: ports}
	limited, _ := b.lab.Lab.(fault.Choosy)
	if lab, ok := b.lab.Lab.(fault.Links); ok && (other != embedded.Admin || limited == nil || limited.BearsLink(fault.Admin, fault.Subject, rule) == nil) {
		err = cmp.Or(lab.Link(ctx, one, other, rule), lab.Link(ctx, other, one, rule))
	}
	if errors.Is(err, errors.ErrUnsupported) {
		b.note("%s: this kind of lab cannot cut that connection", what)
		return nil
	}
	return err
}

// waitForMembers waits until each running voter knows whether it has a leader, and each failing unit has
// failed. What does not happen in time shows when the diagnoses are compared.
func (b *builder) waitForMembers(ctx context.Context) error {
	_ = parallel.Each(b.Hosts, func(h capture.Host) error {
		return retry(ctx, timeout/3, func(ctx context.Context) error {
			if h.Service == capture.Failing && h.Reach == "" {
				facts, err := b.on(h).Look(ctx, host.Question{Units: []string{config.UnitName}})
				if u := facts.Units[config.UnitName]; err == nil && u.Runs() && u.Sub != "auto-restart" {
					return errors.New("etcd is still running")
				}
				return err
			}
			if !Works(h) || b.hasExpiredCert(h) || b.Alarmed() || b.login && !b.HasQuorum() {
				return nil
			}
			return b.once(ctx, h, func(ctx context.Context, c *clientv3.Client) error {
				s, err := c.Status(ctx, c.Endpoints()[0])
				if err == nil && !b.isLeaderStateFinal(h, s.Leader != 0) {
					return errors.New("the member has not noticed the change")
				}
				return err
			})
		})
	})
	return ctx.Err()
}

// isLeaderStateFinal reports whether a working voter may go on with a leader, or without one.
func (t *Twin) isLeaderStateFinal(h capture.Host, hasLeader bool) bool {
	if t.isInMajority(h) {
		return hasLeader
	}
	mayReachLeader := t.HasQuorum() && t.connectedVoters(h) != 1
	return !hasLeader || mayReachLeader
}
