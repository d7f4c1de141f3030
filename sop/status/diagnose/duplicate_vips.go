package diagnose

import (
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func describeVIPs(misplaced []error) (notes []advice.Note) {
	for _, err := range misplaced {
		stray, _ := errors.AsType[step.StrayVIP](err)
		notes = append(notes, advice.Note{PostgresCluster: stray.Cluster, Details: "vip: " + err.Error()})
	}
	return notes
}

func isDuplicateVIP(err error) bool { return errors.As(err, new(step.DuplicateVIP)) }

// duplicateVIPs waits for no other repair: its commands need neither etcd nor the network between the hosts.
func duplicateVIPs(v view.View) (all []advice.Finding) {
	for _, err := range step.MisplacedVIPs(v) {
		vip, isDuplicate := errors.AsType[step.DuplicateVIP](err)
		if !isDuplicate {
			continue
		}
		f := advice.Finding{Message: vip.Error(), PostgresClusters: []string{vip.Cluster}}
		pg := health.PostgresState(v, vip.Cluster)
		if pg.States[pg.Leader].Leads() {
			f.Message += ", and the primary is on " + pg.Leader
			f.Recommend(releaseVIPExceptOn(v, vip, pg.Leader)...)
		} else {
			f.Message += ", and no single primary is known"
			for _, name := range vip.Hosts {
				f.AddChoices(advice.Choice{
					Keeps:    "the VIP on " + name,
					OnlyIf:   name + " has the primary that you want to keep",
					Commands: releaseVIPExceptOn(v, vip, name),
				})
			}
		}
		all = append(all, f)
	}
	return all
}

func releaseVIPExceptOn(v view.View, vip step.DuplicateVIP, keeper string) (commands []advice.Command) {
	for _, name := range vip.Hosts {
		if name != keeper {
			commands = append(commands, advice.RunOnHost(name, releaseVIP(v, v.HostOrZero(name), vip.IP)))
		}
	}
	return commands
}

// releaseVIP stops vip-manager first, which would add the address again. After a new start, it does that only
// if etcd names its trigger-value.
func releaseVIP(v view.View, h view.HostView, ip string) string {
	c := plan.VIPManagerClient(h)
	remove := shell.Join("ip", "address", "flush", "to", ip)
	switch {
	case !h.RunsClient(c):
		return remove
	case c.Unit == "":
		return fmt.Sprintf("kill %d && %s", c.PID, remove)
	}
	line := shell.Join("systemctl", "stop", c.Unit) + " && " + remove
	if census.TriggerDifference(v, h, c) == "" {
		line += " && " + shell.Join("systemctl", "start", c.Unit)
	}
	return line
}
