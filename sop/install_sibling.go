package sop

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

// A new member can get etcd and its tools from a sibling: the host of another member.

// toolPath returns the path of etcdctl or etcdutl on a host. They are beside etcd.
func toolPath(v View, h, tool string) string { return path.Join(path.Dir(v.layout(h).Binary), tool) }

// toolsGlob matches the tools on a host. Listing them starts no program there.
func toolsGlob(v View, h string) string { return toolPath(v, h, "etcd?tl") }

func hasTool(h, tool string) Condition {
	return func(v View) error {
		facts, err := v.facts(h)
		if at := toolPath(v, h, tool); err == nil && !slices.Contains(facts.Globs[toolsGlob(v, h)], at) {
			err = fmt.Errorf("%s does not exist on %s", at, h)
		}
		return err
	}
}

// readOffers adds to the facts of a host without etcd which packages it can install.
func readOffers(ctx context.Context, v View, h host.Host, facts *host.Facts) {
	if facts.Etcd.Version != "" || len(facts.Offers) > 0 || sourceIsSet(v) {
		return
	}
	if more, err := h.Look(ctx, host.Question{Package: v.Wanted.Package}); err == nil { // otherwise a sibling is used
		facts.Offers = more.Offers
	}
}

// siblingsWithEtcd returns the other hosts that have an etcd binary and a member, or are
// being restored.
func siblingsWithEtcd(v View, h string) []HostView {
	restoring := v.Admin.Restoring != nil && !v.Admin.Restoring.Done
	return slices.DeleteFunc(slices.Clone(v.Hosts), func(o HostView) bool {
		return o.Name == h || !o.Reachable() || o.Facts.Etcd.Version == "" || !restoring && !v.hasEtcd(o.Name) && !v.installation(o.Name).Own()
	})
}

// programSources returns the siblings whose programs suit a host: they have its platform,
// and their etcd on disk is a version that a member runs and that etcd_version allows.
func programSources(v View, h string) []HostView {
	var running []string
	for _, m := range v.LivingVoters() {
		running = append(running, v.LookOf(m.ID).Version)
	}
	platform := v.hostView(h).Facts.System.Platform
	return slices.DeleteFunc(siblingsWithEtcd(v, h), func(o HostView) bool {
		version := o.Facts.Etcd.Version
		return platform == "" || o.Facts.System.Platform != platform ||
			len(running) > 0 && !slices.Contains(running, version) || v.Wanted.Version != "" && version != v.Wanted.Version
	})
}

// installTools returns the steps that copy the tools that a host lacks and a sibling has.
// They are skipped if a package has brought the tools by then, or if skip holds.
func installTools(v View, h string, skip Condition) []Step {
	if dir := v.hostView(h).Facts.Dirs[v.Spec(h).DataDir]; len(contents(dir)) > 0 {
		return nil // an existing member keeps the tools that it has
	}
	var steps []Step
	sources := programSources(v, h)
	for _, tool := range []struct {
		name string
		step StepID
	}{{"etcdctl", StepInstallEtcdctl}, {"etcdutl", StepInstallEtcdutl}} {
		i := slices.IndexFunc(sources, func(o HostView) bool { return hasTool(o.Name, tool.name)(v) == nil })
		if has := hasTool(h, tool.name); i >= 0 && has(v) != nil {
			a := copyProgram{from: sources[i].Name, source: toolPath(v, sources[i].Name, tool.name), to: h, path: toolPath(v, h, tool.name)}
			steps = append(steps, Step{ID: tool.step, Title: "install " + tool.name, Host: h, Act: a, Until: either(skip, has)})
		}
	}
	return steps
}

// copyProgram copies a program from one host to another, through the admin host.
type copyProgram struct {
	from, source string // host and path
	to, path     string
	backup       host.Act // keeps the program that is replaced; may be nil
}

func (a copyProgram) String() string {
	return fmt.Sprintf("copy program %s from %s to %s", a.source, a.from, a.to)
}

// ByHand implements Act.
func (a copyProgram) ByHand(v View) (lines []string) {
	if a.backup != nil {
		lines = On{a.to, a.backup}.ByHand(v)
	}
	return append(lines, v.onHost(a.from, shell.Sprintf("cat %s", a.source))+" | "+v.onHost(a.to, shell.Sprintf("install -D -m 0755 /dev/stdin %s", a.path)))
}

// run installs the program only if it arrives with the checksum that its source computed.
func (a copyProgram) run(ctx context.Context, s *Site, v View) error {
	local, err := os.CreateTemp("", "etcdrill-program-")
	if err != nil {
		return fmt.Errorf("make a temporary copy of %s (set TMPDIR to use another directory): %w", a.source, err)
	}
	defer os.Remove(local.Name())
	sum, err := a.fetch(ctx, s, v, local)
	if err = errors.Join(err, local.Close()); err != nil {
		return fmt.Errorf("read %s on %s: %w", a.source, a.from, err)
	}
	to, err := s.host(v.Spec(a.to))
	if err != nil {
		return err
	}
	dir := path.Dir(a.path)
	target, err := to.Look(ctx, host.Question{Globs: []string{dir}})
	if err == nil && len(target.Globs[dir]) == 0 {
		err = to.Do(ctx, host.MakeDir{Path: dir, Owner: "root", Group: "root", Mode: 0o755})
	}
	if err == nil && a.backup != nil {
		err = to.Do(ctx, a.backup)
	}
	if err != nil {
		return err
	}
	return to.Do(ctx, host.PutProgram{From: local.Name(), Path: a.path, SHA256: sum})
}

func (a copyProgram) fetch(ctx context.Context, s *Site, v View, local *os.File) (sum string, err error) {
	from, err := s.host(v.Spec(a.from))
	if err != nil {
		return "", err
	}
	if err := from.Fetch(ctx, a.source, local); err != nil {
		return "", err
	}
	facts, err := from.Look(ctx, host.Question{Sums: []string{a.source}})
	return facts.Sums[a.source], err
}
