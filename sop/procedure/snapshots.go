package procedure

import (
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A member's data directory is restored from a snapshot by etcdutl, on the member's host.
// If a host lacks it, the etcdutl next to the etcd_binary_from binary is installed there.
// Failing that, the data is restored on the admin host: see plan.BuildData.

// isMadeOnAdmin reports whether the data for a host is restored on the admin host. That
// includes a host whose etcd is still to be installed, since its package may lack etcdutl.
func (d MemberData) isMadeOnAdmin(v view.View, h string) bool {
	lacksEtcdutl := v.Admin.Utility == nil && plan.All(step.HasEtcdVersion(h), etcdutlFits(h))(v) != nil
	return d.RaisesRaftIndex || (lacksEtcdutl && canRestoreOnAdmin(v, h))
}

// canRestoreOnAdmin reports whether the admin host can make data that the etcd on a host starts from.
func canRestoreOnAdmin(v view.View, h string) bool {
	installed, known := version.ParseRelease(v.HostOrZero(h).Facts.Etcd.Version)
	canStartFromIt := installed.IsSupported() && installed.Has(version.HasEtcdutl)
	if known && !canStartFromIt {
		return false
	}
	return v.Admin.CanRestoreLocally
}

// etcdutlFits holds when a host has an etcdutl of the same minor version as its etcd, and that
// etcdutl can bump the revision.
func etcdutlFits(name string) plan.Condition {
	return guard.OnHost(name, func(v view.View, facts host.Facts) error {
		at := v.ToolPath(name, "etcdutl")
		b := facts.Programs[at]
		switch {
		case b.Version == "":
			return fmt.Errorf("there is no usable etcdutl at %s on %s%s", at, name, guard.ColonSuffix(b.Problem))
		case view.MinorVersion(b.Version) != view.MinorVersion(facts.Etcd.Version):
			return fmt.Errorf("etcdutl on %s is %s, and etcd is %s", name, b.Version,
				textfmt.OrNone(facts.Etcd.Version))
		case checkCanBumpRevision(b.Version) != nil:
			return fmt.Errorf("etcdutl on %s: %w", name, checkCanBumpRevision(b.Version))
		}
		return nil
	})
}

// checkCanBumpRevision returns an error if this version of etcdutl cannot bump the revision in a restore.
func checkCanBumpRevision(release string) error {
	if version.Etcd(release).Lacks(version.CanBumpRevision) {
		return fmt.Errorf("version %s cannot bump the revision in a restore; that needs %s or newer",
			release, version.CanBumpRevision.Since())
	}
	return nil
}

// InstallEtcdutl returns the step that installs etcdutl on a host that lacks it. There is no
// step if the admin host has no etcdutl to install.
func (d MemberData) InstallEtcdutl(v view.View, h string, done plan.Condition) []plan.Step {
	u := v.Admin.Utility
	if u == nil {
		return nil
	}
	a := host.PutProgram{From: u.Path, Path: v.ToolPath(h, "etcdutl"), SHA256: u.SHA256}
	return []plan.Step{step.OnHost(plan.StepInstallEtcdutl, "install etcdutl", h,
		a, plan.AnyOf(done, etcdutlFits(h)), d.Restorable(h))}
}

// Restorable requires that the host has a suitable etcdutl, that one can be installed, or
// that the admin host has the space to restore the data.
func (d MemberData) Restorable(name string) plan.Safeguard {
	return plan.Check(safeguard.Etcdutl, func(v view.View) error {
		h, ok := v.Host(name)
		if !ok || !h.Reachable() {
			return nil // another safeguard reports this, and can be waived
		}
		installed := version.Etcd(h.Facts.Etcd.Version)
		if installed.Lacks(version.HasEtcdutl) && step.HasEtcdVersion(name)(v) == nil {
			r := refuseRestoreWithoutEtcdutl(name, installed)
			if d.File == "" && d.Access.IsOn() {
				r.Hint = advice.Say("use a newer etcd; or add -auth=false, and run %s afterwards", advice.Run(advice.TargetEnableAuth))
			}
			return r
		}
		if d.isMadeOnAdmin(v, name) {
			return d.roomOnAdmin(v, name)
		}
		why := etcdutlFits(name)(v)
		u := v.Admin.Utility
		switch {
		case why == nil, u != nil && u.Problem == "":
			return nil
		case u != nil:
			return &plan.Refusal{
				Host:   name,
				Found:  "etcdutl next to etcd_binary_from: " + u.Problem,
				Needed: "an etcdutl binary to install on the host",
				Hint:   advice.Say("put etcdutl from the same release next to the binary that etcd_binary_from names"),
			}
		case step.HasEtcdVersion(name)(v) != nil && v.Wanted.BinaryFrom == "":
			return nil // the package may include it; it is checked again before use
		}
		return &plan.Refusal{
			Host:   name,
			Found:  why.Error(),
			Needed: "an etcdutl of the same minor version as etcd",
			Hint: advice.Say("install the package that contains etcdutl (etcd-client on Debian), " +
				"or set etcd_binary_from to an etcd binary that has etcdutl next to it"),
		}
	})
}

func (d MemberData) roomOnAdmin(v view.View, name string) error {
	need := d.Snapshot.Bytes + guard.WALPreallocation
	if d.IsSeeded || d.Snapshot.Compressed || d.Snapshot.NoChecksum { // a plain copy is made first
		need += d.Snapshot.Bytes
	}
	if free := v.Admin.StateFreeBytes; free > 0 && free < need {
		if d.RaisesRaftIndex {
			return &plan.Refusal{
				Found:  fmt.Sprintf("the admin host has only %s free to restore the data", textfmt.Bytes(free)),
				Needed: textfmt.Bytes(need) + " in .etcdrill/",
				Hint:   advice.Say("free disk space on the admin host"),
			}
		}
		return &plan.Refusal{
			Host: name,
			Found: fmt.Sprintf("the host has no suitable etcdutl, and the admin host has only %s free to "+
				"restore its data", textfmt.Bytes(free)),
			Needed: textfmt.Bytes(need) + " in .etcdrill/",
			Hint:   advice.Say("free disk space on the admin host, or install etcdutl on the host"),
		}
	}
	return nil
}

// hasEtcdutl requires an installed etcdutl that matches etcd's version.
func hasEtcdutl(name string) plan.Safeguard {
	return plan.Check(safeguard.Etcdutl, guard.OnHost(name, func(v view.View, _ host.Facts) error {
		return plan.Refusal{
			Host:   name,
			Needed: "an etcdutl of the same minor version as etcd",
			Hint:   advice.Say("install it on the host, then run the same command again"),
		}.For(etcdutlFits(name)(v))
	}))
}

// VersionsMatch checks that the etcd on the hosts has the snapshot's minor version.
func VersionsMatch(snapshot view.Saved) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.Versions,
		Show: show.OnHost("%s --version", show.Binary()),
		Holds: func(v view.View) error {
			var all plan.RefusalList
			was := snapshot.Version
			if was == "" {
				was = snapshot.Storage
			}
			for _, h := range guard.ReachableHosts(v) {
				hv, _ := v.Host(h.Name)
				is, what := hv.Facts.Etcd.Version, "the host has etcd "+hv.Facts.Etcd.Version
				if step.HasEtcdVersion(h.Name)(v) != nil && v.Wanted.Version != "" { // it will be installed
					is, what = v.Wanted.Version, "etcd_version requires "+v.Wanted.Version
				}
				if is != "" && was != "" && view.MinorVersion(is) != view.MinorVersion(was) {
					all = append(all, &plan.Refusal{
						Host:   h.Name,
						Found:  fmt.Sprintf("%s, but the snapshot is from etcd %s", what, was),
						Needed: "the snapshot's minor version on every host",
						Hint: advice.Say("install the snapshot's etcd version and set it in etcd_version; " +
							"upgrade once the cluster is running again"),
					})
				}
			}
			return all.OrElse(nil)
		},
	})
}

// DataDirEmptyUnless checks that the data directory is empty, unless done holds.
func DataDirEmptyUnless(name string, spec inventory.Host, done plan.Condition) plan.Safeguard {
	return plan.Check(safeguard.BlankHost, func(v view.View) error {
		if done(v) == nil {
			return nil
		}
		return guard.DirEmpty(name, spec.DataDir)(v)
	})
}

// IsRestored checks that a member has its restored data before it is configured or started.
func IsRestored(name string, done plan.Condition) plan.Safeguard {
	return plan.Check(safeguard.Restored, func(v view.View) error {
		if err := done(v); err != nil {
			return &plan.Refusal{
				Host:   name,
				Found:  err.Error(),
				Needed: "the restored data; without it, the member would start empty",
				Hint:   advice.Say("run the same command again"),
			}
		}
		return nil
	})
}

// HasSnapshotFile holds when the snapshot is on a host. The file gets its final name only when it is
// complete.
func HasSnapshotFile(name, file string) plan.Condition {
	return guard.OnHost(name, func(_ view.View, facts host.Facts) error {
		if !slices.Contains(facts.Dirs[path.Dir(file)].Entries, path.Base(file)) {
			return fmt.Errorf("%s does not exist on %s", file, name)
		}
		return nil
	})
}
