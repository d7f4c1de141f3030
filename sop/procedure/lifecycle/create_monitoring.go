package lifecycle

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// monitoringTargetSteps registers the members of a new cluster with Pigsty's monitoring, on each infra
// host that has a directory for etcd's targets. Each file gets the owner of its directory.
func monitoringTargetSteps(v view.View) []plan.Step {
	var steps []plan.Step
	for _, name := range plan.InfraHosts(v) {
		for _, dir := range v.Wanted.TargetDirs {
			d := v.HostOrZero(name).Facts.Dirs[dir]
			if !d.Exists {
				continue
			}
			for _, h := range v.Wanted.Hosts {
				m := config.Scraped{Name: v.MemberName(h.Name), Host: h.Name}
				a := host.WriteFile{
					Path:    plan.TargetPath(dir, m),
					Content: config.Target(m, v.Wanted.Cluster, view.WithoutScheme(v.ClientURL(h.Name))),
					Owner:   d.Owner,
					Group:   d.Group,
					Mode:    0o644,
				}
				steps = append(steps, step.OnHost(plan.StepWriteTarget, "write the monitoring target of "+m.Name, name,
					a, isTargetOf(name, a.Path, m)))
			}
		}
	}
	return steps
}

// isTargetOf holds when a file on a host is a member's monitoring target, in any form.
func isTargetOf(name, path string, m config.Scraped) plan.Condition {
	return guard.OnPath(name, path, func(_ view.View, facts host.Facts) error {
		if !config.TargetNames(facts.Files[path].Content, m) {
			return fmt.Errorf("%s on %s is not the target of %s", path, name, m.Host)
		}
		return nil
	})
}
