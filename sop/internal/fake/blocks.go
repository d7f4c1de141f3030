package fake

//lint:file-ignore ST1005 the errors have the texts of systemd

import (
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file has the units of view.Block, and what their routing rules do.

// InstallIP gives every machine the program that a block needs.
func (g *Rig) InstallIP() {
	for _, m := range g.World.Machines {
		m.Lay("/usr/sbin/ip", "root", "root", 0o755, "program")
	}
}

func blockPath(unit string) string { return path.Join(path.Dir(view.BlockPattern), unit) }

func (m *Machine) hasBlockUnit(unit string) bool {
	matches, _ := path.Match(view.BlockPattern, blockPath(unit)) // the pattern is valid
	return matches && m.Files[blockPath(unit)] != nil
}

func (m *Machine) blockUnit(name string) host.Unit {
	u, isKnown := m.Reloaded[name]
	if !isKnown {
		return host.Unit{Load: "loaded", Active: "inactive", Enabled: "disabled"}
	}
	return u
}

func (m *Machine) blockSystemctl(a host.Systemctl) error {
	u := m.blockUnit(a.Unit)
	switch {
	case a.Verb == host.Enable:
		u.Enabled = "enabled"
	case a.Verb == host.Disable:
		u.Enabled = "disabled"
	case a.Verb == host.Start:
		u.Active = "active"
	case a.Verb == host.Stop:
		u.Active = "inactive"
	default:
		return fmt.Errorf("Unknown command verb %s.", a.Verb)
	}
	m.Reloaded = view.MergeFacts(m.Reloaded, map[string]host.Unit{a.Unit: u})
	return nil
}

// blocks reports whether a block of an address is in force on the machine.
func (m *Machine) blocks(address string) bool {
	for name, u := range m.Reloaded {
		if u.Active != "active" {
			continue
		}
		b, _ := view.ParseBlock([]byte(m.Text(blockPath(name))))
		for _, blocked := range b.Addresses {
			if blocked.String() == address {
				return true
			}
		}
	}
	return false
}

func (m *Machine) blocksPatroni(p *patroniProcess) bool {
	return slices.ContainsFunc(p.Pg.Machines, func(on *Machine) bool { return on.Patroni == p && m.blocks(on.Name) })
}

// isBlockedByPeers treats a member that any running member blocks as cut off from all.
func (m *Machine) isBlockedByPeers() bool {
	for _, other := range m.W.Machines {
		if other.On && other.blocks(m.Name) {
			return true
		}
	}
	return false
}
