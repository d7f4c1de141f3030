package backend

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop/config"
)

// Member implements fault.Members.
func (g *Container) Member(ctx context.Context, name string, sig syscall.Signal) error {
	m, err := g.Lab.Machine(name)
	if err != nil {
		return err
	}
	return m.Signal(ctx, g.memberUnit(ctx, name), strings.TrimPrefix(unix.SignalName(sig), "SIG"))
}

// memberUnit returns the unit of the member on a host, or etcd.service if SSH does not reach the host.
func (g *Container) memberUnit(ctx context.Context, name string) string {
	if g.isOff(name) {
		return config.UnitName
	}
	u, _ := etcdunit.Find(ctx, g.Host(g.Here(name)))
	return u.Name
}

// Power implements fault.Powered.
func (g *Container) Power(ctx context.Context, name string, on bool) error {
	m, err := g.Lab.Machine(name)
	if err != nil {
		return err
	}
	if m.Info().Disk > 0 && !on {
		return fmt.Errorf("power off %s: its disk is in memory and would be empty afterwards: %w", name, errors.ErrUnsupported)
	}
	return g.setPower(ctx, m, on)
}

// LoseHost powers off a host that never returns, so its disk may be in memory.
func (g *Container) LoseHost(ctx context.Context, name string) error {
	m, err := g.Lab.Machine(name)
	if err != nil {
		return err
	}
	return g.setPower(ctx, m, false)
}

// setPower also keeps the host's partitions, because its packet filter does not outlast a boot.
func (g *Container) setPower(ctx context.Context, m *container.Machine, on bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	name := m.Host()
	isFiltered := len(g.dropsOn(name)) > 0
	if isFiltered {
		if err := g.count(ctx, name); err != nil {
			return err
		}
	}
	if err := m.Power(ctx, on); err != nil {
		return err
	}
	g.off[name] = !on
	if on && isFiltered {
		return m.Lose(ctx, g.dropsOn(name)...)
	}
	return nil
}

// isOff reports whether a host is powered off. Its files are then neither read nor written.
func (g *Container) isOff(name string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.off[name]
}

// BearsLink implements fault.Choosy. A packet filter can cut a link, but supports no other
// network fault.
func (g *Container) BearsLink(from, to fault.Role, rule netswitch.Rule) error {
	for _, r := range []fault.Role{from, to} {
		if r == fault.Admin || r == fault.Client {
			return fmt.Errorf("container lab: etcdrill and the clients share one machine outside the lab: %w", errors.ErrUnsupported)
		}
	}
	if rule.Cut || rule.Zero() {
		return nil
	}
	return fmt.Errorf("container lab: links can be cut, but %s is not available: %w", rule, errors.ErrUnsupported)
}

// BearsDisk implements fault.Choosy.
func (g *Container) BearsDisk(f baddisk.Fault) error {
	if f.Full {
		return nil
	}
	return fmt.Errorf("container lab: a disk can be filled, but cannot be slow or lose unsynced data: %w", errors.ErrUnsupported)
}

// Link implements fault.Links with the packet filter of the receiving host.
func (g *Container) Link(ctx context.Context, from, to string, rule netswitch.Rule) error {
	m, err := g.Lab.Machine(to)
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.count(ctx, to); err != nil {
		return err
	}
	link := netswitch.Link{From: from, To: to}
	if rule.Zero() {
		delete(g.links, link)
	} else {
		g.links[link] = rule
	}
	if g.off[to] {
		return nil // setPower installs the filter
	}
	return m.Lose(ctx, g.dropsOn(to)...)
}

// dropsOn returns the rules of a host's packet filter. The caller must hold g.mu.
func (g *Container) dropsOn(name string) (drops []container.Drop) {
	for l, r := range g.links {
		if l.To == name {
			drops = append(drops, container.Drop{From: l.From, Ports: r.Ports})
		}
	}
	return drops
}

// count records the packets that a host's filter has dropped, before the filter is replaced.
func (g *Container) count(ctx context.Context, to string) error {
	lost, err := g.lost(ctx, to)
	for l, n := range lost {
		g.hits[l] += n
	}
	return err
}

func (g *Container) lost(ctx context.Context, to string) (map[netswitch.Link]int64, error) {
	m, err := g.Lab.Machine(to)
	if err != nil || g.off[to] {
		return nil, err
	}
	counts, err := m.Lost(ctx)
	all := map[netswitch.Link]int64{}
	for from, n := range counts {
		all[netswitch.Link{From: from, To: to}] = n
	}
	return all, err
}

// Counters implements fault.Links.
func (g *Container) Counters(ctx context.Context) (map[netswitch.Link]netswitch.Counter, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := map[netswitch.Link]netswitch.Counter{}
	for l, n := range g.hits {
		all[l] = netswitch.Counter{Cut: n}
	}
	asked := map[string]bool{}
	for l := range g.links {
		if asked[l.To] {
			continue
		}
		asked[l.To] = true
		lost, err := g.lost(ctx, l.To)
		if err != nil {
			return nil, err
		}
		for l, n := range lost {
			c := all[l]
			c.Cut += n
			all[l] = c
		}
	}
	return all, nil
}

// Disk implements fault.Disks. After it fills a disk, it immediately tests that a write fails.
func (g *Container) Disk(ctx context.Context, name string, f baddisk.Fault) error {
	m, err := g.Lab.Machine(name)
	if err != nil {
		return err
	}
	if !f.Full {
		return m.Free(ctx)
	}
	if err := m.Fill(ctx, 0); err != nil {
		return err
	}
	if _, err := m.Run(ctx, "dd", "if=/dev/zero", "of=/data/.etcdrill-filler", "bs=64k", "count=1", "oflag=append", "conv=notrunc", "status=none"); err != nil {
		g.mu.Lock()
		g.refused[name]++
		g.mu.Unlock()
	}
	return nil
}

// DiskCounts implements fault.Disks.
func (g *Container) DiskCounts(_ context.Context, name string) (baddisk.Counts, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return baddisk.Counts{Refused: g.refused[name]}, nil
}

// RecallLinks loads the active partitions from the lab's fault journal. A machine's packet
// filter is always replaced as a whole, and other processes may have added to it.
func (g *Container) RecallLinks() error {
	active, err := fault.Active(g.Dir())
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.links)
	for _, e := range active {
		for _, link := range e.Remedy.Links {
			g.links[link] = netswitch.Rule{Cut: true}
		}
	}
	return err
}
