package guard

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// DefaultClusterUnused requires that no client has written to the view.DefaultCluster on a host. With
// afterStop, its files must have been read after etcd stopped, so that no write can follow.
func DefaultClusterUnused(name string, afterStop bool) plan.Safeguard {
	return plan.Safeguard{Name: safeguard.BlankHost, Show: show.OnHost("etcdctl get '' --prefix --keys-only"),
		Holds: OnHost(name, func(v view.View, _ host.Facts) error {
			c, exists := v.DefaultClusterOn(name)
			switch {
			case !exists:
				return fmt.Errorf("the cluster that etcd's package started on %s is no longer found", name)
			case c.Use != "":
				return refuseDefaultCluster(v, name, c)
			case afterStop && !c.Stopped:
				return fmt.Errorf("the files of etcd on %s have not been read since it stopped", name)
			}
			return nil
		})}
}

func describeUse(c view.DefaultCluster) string {
	return fmt.Sprintf("%s has a cluster of its own, which etcd's package started: %s", c.Dir, c.Use)
}

func refuseDefaultCluster(v view.View, name string, c view.DefaultCluster) error {
	unit := v.UnitName(name)
	keep := advice.Say("choose another host")
	if c.Stopped {
		keep = keep.Add(", and start that etcd again: %s", advice.RunOnHost(name, shell.Join("systemctl", "enable", "--now", unit)))
	}
	disable := shell.Join("systemctl", "disable", "--now", unit)
	vacate := shell.Join("mv", c.Dir, "/var/lib/etcd.old")
	return &plan.Refusal{
		Host:   name,
		Found:  describeUse(c),
		Needed: "a host without etcd data",
		Hint: advice.Say("if that data is needed, ").Join(keep).
			Add("; otherwise run: %s", advice.RunOnHost(name, shell.And(disable, vacate))),
	}
}

// CheckNoUsedCluster refuses a host whose default cluster may have data.
func CheckNoUsedCluster(v view.View, name string) error {
	if c, exists := v.DefaultClusterOn(name); exists && c.Use != "" {
		return refuseDefaultCluster(v, name, c)
	}
	return nil
}

// isInTheWay reports whether a default cluster has the unit or the data directory that a new member needs.
func isInTheWay(v view.View, name string, c view.DefaultCluster) bool {
	return !c.Stopped || view.IsWithin(c.Dir, v.Spec(name).DataDir)
}

// OnlyOnLocalhost explains why nothing answers, if the inventory's only etcd is as its package started it.
// Otherwise it returns empty strings.
func OnlyOnLocalhost(v view.View) (host, howToListen string) {
	for _, spec := range v.Wanted.Hosts {
		h := v.HostOrZero(spec.Name)
		found := h.FoundInstallation
		if found == nil || found.Origin == member.FromHost {
			return "", ""
		}
		runsOnLocalhost := h.Facts.Units[found.Unit].Runs() && member.ListensOnlyOnLocalhost(found.Reading)
		if host == "" && runsOnLocalhost {
			host, howToListen = h.Name, member.HowToListen(found.Reading)
		}
	}
	return host, howToListen
}
