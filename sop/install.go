package sop

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// This file installs etcd on a host. An existing etcd is used if it matches etcd_version, or
// if no version is requested. Otherwise etcdSource selects where it comes from. The result is
// checked before any step relies on it.

// installEtcd returns the steps that install etcd, its user and its tools. The package
// comes first, because it may create the user. The steps skip a host whose member has already
// run: only an upgrade changes that member's version.
func installEtcd(v View, h string) []Step {
	ran := func(v View) error { return hasStarted(h)(v) }
	source, _ := etcdSource(v, h) // installable reports the error
	return append([]Step{
		{ID: StepInstallEtcd, Title: "install etcd", Host: h, Act: source, Until: either(ran, hasEtcd(h)), Needs: []Safeguard{installable(h)}},
		{ID: StepAddSystemUser, Title: "add the user " + v.layout(h).User, Host: h, Act: On{h, host.AddUser{Name: v.layout(h).User, Home: config.HomeDir}}, Until: either(ran, hasUser(h))},
	}, installTools(v, h, ran)...)
}

// sourceIsSet reports whether the inventory says where etcd comes from.
func sourceIsSet(v View) bool {
	return v.Wanted.BinaryFrom != "" || v.Wanted.PackageSet || v.Wanted.PackageVersion != ""
}

// etcdSource returns the action that installs etcd on a host. It uses the first of:
// etcd_binary_from; the package that the inventory names; the default package, if the host
// offers the right version and the members have etcd where a package puts it; a sibling's
// binary. If there is none, it returns the default package and a Refusal.
func etcdSource(v View, h string) (Act, error) {
	g := v.Wanted
	if g.BinaryFrom != "" {
		return On{h, adminBinary(v, h)}, nil
	}
	siblings, version := siblingsWithEtcd(v, h), g.Version
	if low, _ := v.span(); version == "" && low != (release{}) {
		version = low.line()
	} else if version == "" && len(siblings) > 0 {
		version = minor(siblings[0].Facts.Etcd.Version)
	}
	pkg := host.InstallPackage{Package: g.Package, Version: g.PackageVersion}
	if pkg.Version == "" && version != "" {
		pkg.Version = version + "*" // matches the package's release suffix
	}
	facts, binary := v.hostView(h).Facts, v.layout(h).Binary
	packagePath := slices.Contains([]string{config.BinaryPath, "/bin/etcd"}, binary)
	// An etcd that is already there belongs to the package manager.
	if sourceIsSet(v) || len(siblings) == 0 || packagePath && (facts.Etcd.Version != "" || offered(version, facts.Offers)) {
		return On{h, pkg}, nil
	}
	if sources := programSources(v, h); len(sources) > 0 {
		return copyProgram{from: sources[0].Name, source: v.layout(sources[0].Name).Binary, to: h, path: binary}, nil
	}
	noPackage := fmt.Sprintf("the host's package lists have no %s %s", g.Package, version)
	if !packagePath {
		noPackage = "a package would not install " + binary
	}
	return On{h, pkg}, &Refusal{Host: h, Needed: "a source of etcd " + version,
		Found: fmt.Sprintf("%s, and no member on the same platform (%s) has the right version to copy", noPackage, orNone(facts.System.Platform)),
		Hint:  "install etcd at " + binary + " on the host, or set etcd_package, or etcd_binary_from and etcd_binary_sha256"}
}

// adminBinary returns the action that installs the binary in etcd_binary_from.
func adminBinary(v View, h string) host.PutProgram {
	a := host.PutProgram{From: v.Wanted.BinaryFrom, Path: v.layout(h).Binary, SHA256: v.Wanted.BinarySHA256}
	if v.Admin.Binary != nil {
		a.From = v.Admin.Binary.Path
	}
	return a
}

// hasEtcd holds when a host has the requested version of etcd.
func hasEtcd(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		switch b, want := facts.Etcd, v.Wanted.Version; {
		case b.Version == "":
			return fmt.Errorf("there is no usable etcd at %s on %s%s", v.layout(name).Binary, name, because(b.Problem))
		case want != "" && b.Version != want:
			return fmt.Errorf("etcd on %s is %s, and etcd_version requires %s", name, b.Version, want)
		}
		return nil
	}
}

func because(problem string) string {
	if problem == "" {
		return ""
	}
	return ": " + problem
}

// hasUser holds when the user that runs etcd exists on a host.
func hasUser(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if user := v.layout(name).User; !facts.Users[user] {
			return fmt.Errorf("there is no user %s on %s", user, name)
		}
		return nil
	}
}

// installable checks that the host has the requested etcd, or that there is a source to
// install it from.
func installable(name string) Safeguard {
	return Safeguard{Name: "installed", Show: "etcd --version",
		Holds: func(v View) error {
			h, ok := v.Host(name)
			if !ok || !h.Reachable() {
				return nil // another safeguard reports this, and can be waived
			}
			if hasEtcd(name)(v) == nil {
				return nil
			}
			g, b := v.Wanted, v.Admin.Binary
			switch {
			case b == nil:
				_, err := etcdSource(v, name)
				return err
			case b.Problem != "":
				return &Refusal{Host: name, Found: "etcd_binary_from: " + b.Problem, Needed: "an etcd binary to install on the host", Hint: "correct etcd_binary_from"}
			case b.SHA256 != g.BinarySHA256:
				return &Refusal{Host: name, Found: fmt.Sprintf("the sha256 of %s is %s, but etcd_binary_sha256 is %s", b.Path, b.SHA256, orNone(g.BinarySHA256)),
					Needed: "a binary that matches etcd_binary_sha256", Hint: "compare both with the checksum of the etcd release, " +
						"and correct etcd_binary_from or etcd_binary_sha256"}
			}
			return nil
		}}
}

// installed checks that the host has the requested etcd. For a new cluster, it also checks
// that the other hosts have the same minor version.
func installed(name string) Safeguard {
	return Safeguard{Name: "installed", Show: "etcd --version",
		Holds: func(v View) error {
			if err := hasEtcd(name)(v); err != nil {
				return &Refusal{Host: name, Found: err.Error(), Needed: "an installed etcd",
					Hint: "install etcd on the host, or correct etcd_binary_from, etcd_package or etcd_version in the inventory"}
			}
			if v.Exists() {
				return nil // another safeguard compares it with the members' version
			}
			own, _ := v.Host(name)
			for _, h := range v.reachableHosts() {
				other, _ := v.Host(h.Name)
				if b := other.Facts.Etcd; b.Version != "" && minor(b.Version) != minor(own.Facts.Etcd.Version) {
					return &Refusal{Host: name, Found: fmt.Sprintf("this host has etcd %s, but %s has %s", own.Facts.Etcd.Version, h.Name, b.Version), Needed: "one minor version on all hosts",
						Hint: "set etcd_version in the inventory"}
				}
			}
			return nil
		}}
}

// versionFits checks that the etcd that a new member has, or will get according to the
// inventory, has the members' minor version. It is checked before anything is installed.
func versionFits(name string) Safeguard {
	return Safeguard{Name: "newcomer-version", Show: "etcd --version",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			has, what := facts.Etcd.Version, "the host has etcd "+facts.Etcd.Version
			if hasEtcd(name)(v) != nil {
				has, what = v.Wanted.Version, "etcd_version requires "+v.Wanted.Version
			}
			if has == "" {
				return nil // the installed version is checked before the member is added
			}
			return v.ofTheMembersMinor(name, has, what)
		}}
}

// sameVersion checks that the etcd on a new member's host has the members' minor version.
func sameVersion(name string) Safeguard {
	return Safeguard{Name: "newcomer-version", Show: "etcd --version",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			b := facts.Etcd
			if b.Version == "" {
				return &Refusal{Host: name, Found: fmt.Sprintf("there is no usable etcd at %s%s", v.layout(name).Binary, because(b.Problem)), Needed: "an installed etcd",
					Hint: "install the version that the members run"}
			}
			return v.ofTheMembersMinor(name, b.Version, "the host has etcd "+b.Version)
		}}
}

func (v View) ofTheMembersMinor(name, version, what string) error {
	for _, l := range v.Looks {
		if l.Answers() && minor(l.Version) != minor(version) {
			return &Refusal{Host: name, Found: fmt.Sprintf("%s, but the members run %s", what, l.Version), Needed: "the members' minor version",
				Hint: "install the version that the members run, or set it in the inventory so that it is installed: etcd_version: " + l.Version}
		}
	}
	return nil
}

// etcdUser checks that the user that runs etcd exists, before files are written with it as
// their owner.
func etcdUser(name string) Safeguard {
	return Safeguard{Name: "etcd-user", Show: "id etcd",
		Holds: func(v View) error {
			if err := hasUser(name)(v); err != nil {
				return &Refusal{Host: name, Found: err.Error(), Needed: "the user that runs etcd", Hint: "install the etcd package, or: useradd --system " + v.layout(name).User}
			}
			return nil
		}}
}

// localBinaries inspects the binaries that are to be copied to hosts: etcd, and the etcdutl in
// the same directory.
func (s *Site) localBinaries(ctx context.Context, g inventory.Group) (etcd, utility *Program) {
	if g.BinaryFrom == "" {
		return nil, nil
	}
	path := g.BinaryFrom
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(s.Inventory), path)
	}
	beside := filepath.Join(filepath.Dir(path), "etcdutl")
	if _, err := os.Stat(beside); err == nil {
		utility = s.localProgram(beside)
	}
	etcd = s.localProgram(path)
	if s.Ask != nil && etcd.Version == "" && etcd.SHA256 != "" && etcd.SHA256 == g.BinarySHA256 { // never run an unverified binary
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
		etcd.Version, _ = s.Ask(ctx, path) // may fail: it may be built for another architecture
		stop()
		s.mu.Lock()
		s.programs[path] = *etcd
		s.mu.Unlock()
	}
	return etcd, utility
}

// AskVersion returns the version of a local program that prints it as etcd does: "etcd
// Version: 3.7.3".
func AskVersion(ctx context.Context, program string) (string, error) {
	out, err := exec.CommandContext(ctx, program, "--version").Output()
	if err != nil {
		return "", err
	}
	first, _, _ := strings.Cut(string(out), "\n")
	_, version, ok := strings.Cut(first, "Version: ")
	if !ok {
		return "", fmt.Errorf("%s printed %q, which is not an etcd version", program, first)
	}
	return strings.TrimSpace(version), nil
}

// localProgram inspects a local binary. It computes the checksum again only if the file has
// changed.
func (s *Site) localProgram(path string) *Program {
	p := Program{Path: path}
	fail := func(err error) *Program {
		p.Problem = err.Error()
		return &p
	}
	f, err := os.Open(p.Path)
	if err != nil {
		return fail(err)
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return fail(err)
	}
	p.size, p.modified = st.Size(), st.ModTime()
	s.mu.Lock()
	last := s.programs[p.Path]
	s.mu.Unlock()
	if last.Path == p.Path && last.size == p.size && last.modified.Equal(p.modified) {
		return &last
	}
	head := make([]byte, 2)
	n, err := io.ReadFull(f, head)
	if err != nil && n == 0 {
		return fail(fmt.Errorf("%s: %w", p.Path, err))
	}
	if head = head[:n]; bytes.Equal(head, []byte(gzipped)) || bytes.Equal(head, []byte(zipped)) {
		return fail(errors.New(p.Path + " is an archive: unpack it, and give the path of the etcd binary in it"))
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.MultiReader(bytes.NewReader(head), f)); err != nil {
		return fail(err)
	}
	p.SHA256 = hex.EncodeToString(sum.Sum(nil))
	s.mu.Lock()
	if s.programs == nil {
		s.programs = map[string]Program{}
	}
	s.programs[p.Path] = p
	s.mu.Unlock()
	return &p
}

// Magic numbers of the archive formats that etcd is released in.
const (
	gzipped = "\x1f\x8b"
	zipped  = "PK"
)
