package step

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file installs etcd on a host. An existing etcd is used if it matches etcd_version, or
// if no version is requested. Otherwise installAction selects where it comes from. The result is
// checked before any step relies on it.

// InstallEtcd returns the steps that install etcd, its user and its tools. The package
// comes first, because it may create the user. The steps skip a host whose member has already
// run: only an upgrade changes that member's version.
func InstallEtcd(v view.View, h string) []plan.Step {
	ran := func(v view.View) error { return guard.MemberStarted(h)(v) }
	source, _ := installAction(v, h) // installable reports the error
	home := cmp.Or(v.HomeForUser(h), config.HomeDir)
	return append([]plan.Step{
		{
			ID:    plan.StepInstallEtcd,
			Title: "install etcd",
			Host:  h,
			Act:   source,
			Until: plan.AnyOf(ran, HasEtcdVersion(h)),
			Needs: []plan.Safeguard{EtcdInstallable(h)},
		},
		OnHost(plan.StepAddSystemUser, "add the user "+v.LayoutOn(h).User, h,
			host.AddUser{Name: v.LayoutOn(h).User, Home: home}, plan.AnyOf(ran, hasUser(h))),
	}, installTools(v, h, ran)...)
}

// installAction returns the action that installs etcd on a host. It uses the first of:
// etcd_binary_from; the package that the inventory names; the default package, if the host
// offers the right version and the members have etcd where a package puts it; a sibling's
// binary. If there is none, it returns the default package and a Refusal.
func installAction(v view.View, h string) (plan.Act, error) {
	g := v.Wanted
	if g.BinaryFrom != "" {
		return plan.On{Host: h, Act: PutAdminBinary(v, h)}, nil
	}
	siblings, version := guard.SiblingsWithEtcd(v, h), g.Version
	if low, _ := view.ReleaseRange(v); version == "" && !low.IsZero() {
		version = low.Line()
	} else if version == "" && len(siblings) > 0 {
		version = view.MinorVersion(siblings[0].Facts.Etcd.Version)
	}
	pkg := host.InstallPackage{Package: g.Package, Version: g.PackageVersion}
	if pkg.Version == "" && version != "" {
		pkg.Version = version + "*" // matches the package's release suffix
	}
	facts, binary := v.HostOrZero(h).Facts, v.LayoutOn(h).Binary
	packagePath := slices.Contains([]string{config.BinaryPath, "/bin/etcd"}, binary)
	// An etcd that is already there belongs to the package manager.
	isPackaged := packagePath && (facts.Etcd.Version != "" || view.IsOffered(version, facts.Offers))
	if v.HasInstallSource() || len(siblings) == 0 || isPackaged {
		return plan.On{Host: h, Act: pkg}, nil
	}
	if sources := guard.ProgramSources(v, h); len(sources) > 0 {
		return plan.CopyProgram{
			FromHost: sources[0].Name,
			FromPath: v.LayoutOn(sources[0].Name).Binary,
			ToHost:   h,
			ToPath:   binary,
		}, nil
	}
	noPackage := fmt.Sprintf("the host's package lists have no %s %s", g.Package, version)
	if !packagePath {
		noPackage = "a package would not install " + binary
	}
	return plan.On{Host: h, Act: pkg}, &plan.Refusal{
		Host:   h,
		Needed: "a source of etcd " + version,
		Found: fmt.Sprintf("%s, and no member on the same platform (%s) has the right version to copy",
			noPackage, textfmt.OrNone(facts.System.Platform)),
		Hint: advice.Say("install etcd at " + binary + " on the host, or set etcd_package, " +
			"or etcd_binary_from and etcd_binary_sha256"),
	}
}

// PutAdminBinary returns the action that installs the binary in etcd_binary_from.
func PutAdminBinary(v view.View, h string) host.PutProgram {
	a := host.PutProgram{From: v.Wanted.BinaryFrom, Path: v.LayoutOn(h).Binary, SHA256: v.Wanted.BinarySHA256}
	if v.Admin.Binary != nil {
		a.From = v.Admin.Binary.Path
	}
	return a
}

// HasEtcdVersion holds when a host has the requested version of etcd.
func HasEtcdVersion(name string) plan.Condition {
	return guard.OnHost(name, func(v view.View, facts host.Facts) error {
		switch b, want := facts.Etcd, v.Wanted.Version; {
		case b.Version == "":
			return fmt.Errorf("there is no usable etcd at %s on %s%s",
				v.LayoutOn(name).Binary, name, guard.ColonSuffix(b.Problem))
		case want != "" && b.Version != want:
			return fmt.Errorf("etcd on %s is %s, and etcd_version requires %s", name, b.Version, want)
		}
		return nil
	})
}

// hasUser holds when the user that runs etcd exists on a host.
func hasUser(name string) plan.Condition {
	return guard.OnHost(name, func(v view.View, facts host.Facts) error {
		if user := v.LayoutOn(name).User; !facts.Users[user] {
			return fmt.Errorf("there is no user %s on %s", user, name)
		}
		return nil
	})
}

// EtcdInstallable checks that the host has the requested etcd, or that there is a source to
// install it from.
func EtcdInstallable(name string) plan.Safeguard {
	return plan.Check(safeguard.Installed, func(v view.View) error {
		h, ok := v.Host(name)
		if !ok || !h.Reachable() {
			return nil // another safeguard reports this, and can be waived
		}
		if HasEtcdVersion(name)(v) == nil {
			return nil
		}
		g, b := v.Wanted, v.Admin.Binary
		switch {
		case b == nil:
			_, err := installAction(v, name)
			return err
		case b.Problem != "":
			return &plan.Refusal{
				Host:   name,
				Found:  "etcd_binary_from: " + b.Problem,
				Needed: "an etcd binary to install on the host",
				Hint:   advice.Say("correct etcd_binary_from"),
			}
		case b.SHA256 != g.BinarySHA256:
			return RefuseWrongChecksum(v, name)
		}
		return nil
	})
}

// RefuseWrongChecksum refuses to give a host the admin host's binary, because it is not the one in the inventory.
func RefuseWrongChecksum(v view.View, name string) error {
	return &plan.Refusal{
		Host: name,
		Found: fmt.Sprintf("the sha256 of %s is %s, but etcd_binary_sha256 is %s",
			v.Admin.Binary.Path, v.Admin.Binary.SHA256, textfmt.OrNone(v.Wanted.BinarySHA256)),
		Needed: "a binary that matches etcd_binary_sha256",
		Hint: advice.Say("compare both with the checksum of the etcd release, " +
			"and correct etcd_binary_from or etcd_binary_sha256"),
	}
}

// EtcdInstalled checks that the host has the requested etcd. For a new cluster, it also checks
// that the other hosts have the same minor version.
func EtcdInstalled(name string) plan.Safeguard {
	return plan.Check(safeguard.Installed, guard.OnHost(name, func(v view.View, _ host.Facts) error {
		if err := HasEtcdVersion(name)(v); err != nil {
			return &plan.Refusal{
				Host:   name,
				Found:  err.Error(),
				Needed: "an installed etcd",
				Hint: advice.Say("install etcd on the host, or correct etcd_binary_from, " +
					"etcd_package or etcd_version in the inventory"),
			}
		}
		if v.Exists() {
			return nil // another safeguard compares it with the members' version
		}
		own, _ := v.Host(name)
		for _, h := range guard.ReachableHosts(v) {
			other, _ := v.Host(h.Name)
			b := other.Facts.Etcd
			if b.Version != "" && view.MinorVersion(b.Version) != view.MinorVersion(own.Facts.Etcd.Version) {
				return &plan.Refusal{
					Host: name,
					Found: fmt.Sprintf("this host has etcd %s, but %s has %s",
						own.Facts.Etcd.Version, h.Name, b.Version),
					Needed: "one minor version on all hosts",
					Hint:   advice.Say("set etcd_version in the inventory"),
				}
			}
		}
		return nil
	}))
}

// EtcdUserExists checks that the user that runs etcd exists, before files are written with it as
// their owner.
func EtcdUserExists(name string) plan.Safeguard {
	return plan.Check(safeguard.EtcdUser, guard.OnHost(name, func(v view.View, _ host.Facts) error {
		return plan.Refusal{
			Host:   name,
			Needed: "the user that runs etcd",
			Hint:   advice.Say("install the etcd package, or: useradd --system " + v.LayoutOn(name).User),
		}.For(hasUser(name)(v))
	}))
}

// HasTool holds when a tool exists at its View.ToolPath on a host.
func HasTool(h, tool string) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, h)
		if at := v.ToolPath(h, tool); err == nil && !slices.Contains(facts.Globs[v.ToolsGlob(h)], at) {
			err = fmt.Errorf("%s does not exist on %s", at, h)
		}
		return err
	}
}

// installTools returns the steps that copy the tools that a host lacks and a sibling has.
// They are skipped if a package has brought the tools by then, or if skip holds.
func installTools(v view.View, h string, skip plan.Condition) []plan.Step {
	if dir := v.HostOrZero(h).Facts.Dirs[v.Spec(h).DataDir]; len(guard.DirEntries(dir)) > 0 {
		return nil // an existing member keeps the tools that it has
	}
	var steps []plan.Step
	sources := guard.ProgramSources(v, h)
	for _, tool := range []struct {
		name string
		step plan.StepID
	}{{"etcdctl", plan.StepInstallEtcdctl}, {"etcdutl", plan.StepInstallEtcdutl}} {
		i := slices.IndexFunc(sources, func(o view.HostView) bool { return HasTool(o.Name, tool.name)(v) == nil })
		if has := HasTool(h, tool.name); i >= 0 && has(v) != nil {
			a := plan.CopyProgram{
				FromHost: sources[i].Name,
				FromPath: v.ToolPath(sources[i].Name, tool.name),
				ToHost:   h,
				ToPath:   v.ToolPath(h, tool.name),
			}
			steps = append(steps, plan.Step{
				ID:    tool.step,
				Title: "install " + tool.name,
				Host:  h,
				Act:   a,
				Until: plan.AnyOf(skip, has),
			})
		}
	}
	return steps
}
