package sop

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A member's data directory is restored from a snapshot by etcdutl, on the member's host.
// If a host lacks it, the etcdutl next to the etcd_binary_from binary is installed there.
// Failing that, the data is restored on the admin host: see buildData.

// restoredOnAdmin reports whether the data for a host is restored on the admin host. That
// includes a host whose etcd is still to be installed, since its package may lack etcdutl.
func restoredOnAdmin(v View, h string) bool {
	if r, err := parseRelease(v.hostView(h).Facts.Etcd.Version); err == nil {
		if _, supported := newest(r.line()); !supported {
			return false
		}
	}
	return v.Admin.restores && v.Admin.Utility == nil && All(hasEtcd(h), utilityFits(h))(v) != nil
}

// utilityFits holds when a host has an etcdutl of the same minor version as its etcd, and that
// etcdutl can bump the revision.
func utilityFits(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		at := toolPath(v, name, "etcdutl")
		b := facts.Programs[at]
		switch {
		case b.Version == "":
			return fmt.Errorf("there is no usable etcdutl at %s on %s%s", at, name, because(b.Problem))
		case minor(b.Version) != minor(facts.Etcd.Version):
			return fmt.Errorf("etcdutl on %s is %s, and etcd is %s", name, b.Version, orNone(facts.Etcd.Version))
		case bumps(b.Version) != nil:
			return fmt.Errorf("etcdutl on %s: %w", name, bumps(b.Version))
		}
		return nil
	}
}

// bumps returns an error if this version of etcdutl cannot bump the revision in a restore.
func bumps(version string) error {
	first := release{3, 5, 10} // etcd pull request 16165
	if r, err := parseRelease(version); err == nil && r.compare(first) < 0 {
		return fmt.Errorf("version %s cannot bump the revision in a restore; that needs %s or newer", version, first)
	}
	return nil
}

// installUtility returns the step that installs etcdutl on a host that lacks it. There is no
// step if the admin host has no etcdutl to install.
func (p Restore) installUtility(v View, h string, done Condition) []Step {
	u := v.Admin.Utility
	if u == nil {
		return nil
	}
	a := host.PutProgram{From: u.Path, Path: toolPath(v, h, "etcdutl"), SHA256: u.SHA256}
	return []Step{{ID: StepInstallEtcdutl, Title: "install etcdutl", Host: h, Act: On{h, a}, Until: either(done, utilityFits(h)), Needs: []Safeguard{p.restorable(h)}}}
}

// restorable requires that the host has a suitable etcdutl, that one can be installed, or
// that the admin host has the space to restore the data.
func (p Restore) restorable(name string) Safeguard {
	return Safeguard{Name: "etcdutl", Show: "etcdutl version",
		Holds: func(v View) error {
			h, ok := v.Host(name)
			if !ok || !h.Reachable() {
				return nil // another safeguard reports this, and can be waived
			}
			if restoredOnAdmin(v, name) {
				return p.roomOnAdmin(v, name)
			}
			why := utilityFits(name)(v)
			u := v.Admin.Utility
			switch {
			case why == nil, u != nil && u.Problem == "":
				return nil
			case u != nil:
				return &Refusal{Host: name, Found: "etcdutl next to etcd_binary_from: " + u.Problem, Needed: "an etcdutl binary to install on the host",
					Hint: "put etcdutl from the same release next to the binary that etcd_binary_from names"}
			case hasEtcd(name)(v) != nil && v.Wanted.BinaryFrom == "":
				return nil // the package may include it; it is checked again before use
			}
			return &Refusal{Host: name, Found: why.Error(), Needed: "an etcdutl of the same minor version as etcd",
				Hint: "install the package that contains etcdutl (etcd-client on Debian), " +
					"or set etcd_binary_from to an etcd binary that has etcdutl next to it"}
		}}
}

func (p Restore) roomOnAdmin(v View, name string) error {
	need := p.Snapshot.Bytes + walRoom
	if p.unpacking() != nil {
		need += p.Snapshot.Bytes
	}
	if free := v.Admin.stateFree; free > 0 && free < need {
		return &Refusal{Host: name, Found: fmt.Sprintf("the host has no suitable etcdutl, and the admin host has only %s free to restore its data", Bytes(free)),
			Needed: Bytes(need) + " in .etcdrill/", Hint: "free disk space on the admin host, or install etcdutl on the host"}
	}
	return nil
}

// hasUtility requires an installed etcdutl that matches etcd's version.
func hasUtility(name string) Safeguard {
	return Safeguard{Name: "etcdutl", Show: "etcdutl version", Holds: func(v View) error {
		if err := utilityFits(name)(v); err != nil {
			return &Refusal{Host: name, Found: err.Error(), Needed: "an etcdutl of the same minor version as etcd",
				Hint: "install it on the host, then run the same command again"}
		}
		return nil
	}}
}
