package sop

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
)

// binaryProblem says why the etcd binary on a host cannot start its member: it is missing, or
// older than the format of the cluster's data. It is empty if there is no such evidence.
func binaryProblem(v View, h string) string {
	facts := v.hostView(h).Facts
	b, unit := facts.Etcd, facts.Units[v.unit(h)]
	if b.Path != "" && b.Version == "" && b.Problem == "" && unit.Active != "active" && slices.Contains(unit.Args, b.Path) {
		return fmt.Sprintf("%s does not exist on %s", b.Path, h)
	}
	installed, err := parseRelease(b.Version)
	if err != nil {
		return ""
	}
	var problem string
	for _, m := range v.LivingVoters() { // the storage version rises only when an upgrade is complete
		storage, err := parseRelease(v.LookOf(m.ID).Storage)
		if err != nil || installed.compare(storage) >= 0 || v.LookOf(m.ID).Downgrading {
			return ""
		}
		problem = fmt.Sprintf("%s on %s is etcd %s, and the cluster's data needs %s", b.Path, h, b.Version, storage.line())
	}
	return problem
}

func binaryUnusable(v View, s memberState) *finding {
	problem := binaryProblem(v, s.host)
	f := &finding{message: "the member cannot start: " + problem,
		manual: "The command copies another member's binary and keeps the data. If a package or a playbook installs etcd on this host, correct its version too."}
	if s.alive {
		f.message = "the member would not start again: " + problem
	}
	if !binaryCanBeCopied(v, s) {
		f.manual = "Install the version that the members run on " + s.host + ", and correct etcd_version if the inventory sets it."
	}
	return f
}

// repairBinary replaces an unusable binary with a sibling's. It keeps the old one under the
// name that an upgrade would give it.
func repairBinary(v View, h string) (steps []Step, err error) {
	problem, sources := binaryProblem(v, h), programSources(v, h)
	if problem == "" {
		return nil, nil
	}
	if len(sources) == 0 {
		return nil, refuse("installed", h, "install the version that the members run", "%s, and no member on the same platform has the right version to copy", problem)
	}
	from, binary := sources[0], v.layout(h).Binary
	a := copyProgram{from: from.Name, source: v.layout(from.Name).Binary, to: h, path: binary}
	if old := v.hostView(h).Facts.Etcd.Version; old != "" {
		a.backup = host.CopyProgram{From: binary, Path: besidePath(binary, old)}
	}
	return []Step{{ID: StepInstallEtcd, Title: "install etcd", Host: h, Act: a, Until: installedIs(h, from.Facts.Etcd.Version)}}, nil
}
