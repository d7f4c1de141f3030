package sop

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// createTargets registers the members of a new cluster with Pigsty's monitoring, on each infra
// host that has a directory for etcd's targets. Each file gets the owner of its directory.
func createTargets(v View) []Step {
	var steps []Step
	for _, name := range v.infraHosts() {
		for _, dir := range v.Wanted.TargetDirs {
			d := v.hostView(name).Facts.Dirs[dir]
			if !d.Exists {
				continue
			}
			for _, h := range v.Wanted.Hosts {
				m := config.Scraped{Name: v.MemberName(h.Name), Host: h.Name}
				a := host.WriteFile{Path: v.targetPath(dir, m), Content: config.Target(m, v.Wanted.Cluster, dialable(v.ClientURL(h.Name))), Owner: d.Owner, Group: d.Group, Mode: 0o644}
				steps = append(steps, Step{ID: StepWriteTarget, Title: "write the monitoring target of " + m.Name, Host: name, Act: On{name, a}, Until: targetNames(name, a.Path, m)})
			}
		}
	}
	return steps
}

// targetNames holds when a file on a host is a member's monitoring target, in any form.
func targetNames(name, path string, m config.Scraped) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if err := hiddenIn(name, facts, path); err != nil {
			return err
		}
		if !config.TargetNames(facts.Files[path].Content, m) {
			return fmt.Errorf("%s on %s is not the target of %s", path, name, m.Host)
		}
		return nil
	}
}
