package scenario

import (
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/judge"
)

// ReviewedFlag is replaced by -expect with the hash that a dry run prints just before the command.
const ReviewedFlag = "-expect=HASH"

// applyProcedure derives the record of apply from those of the procedures that it can run.
func applyProcedure(others []Procedure) Procedure {
	called := []string{"migrate", "reloadConfig", "upgrade", "rotateCerts", "enableAuth", "repairMember", "createCluster"}
	p := Procedure{Name: "apply", MayReadUsers: true, Restarts: true, UpdateMembers: expectInventorysHosts}
	p.Goals = []judge.Goal{{Name: "clients-told", Check: judge.EndpointsListMembers}}
	for _, other := range others {
		if slices.Contains(called, other.Name) {
			p.Steps = append(p.Steps, other.Steps...)
			p.waits = append(p.waits, other.waits...)
		}
	}
	return p
}

func expectInventorysHosts(ev *judge.Evidence, _ []string) {
	if hosts, err := ev.Rig.Hosts(); err == nil { // the checks report a broken inventory
		ev.SetMembers(hosts)
	}
}
