package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// listTargets take a list of hosts, and do for each what they do for one.
var listTargets = []advice.TargetName{advice.TargetRepairMember, advice.TargetStartMember}

// A jointKey identifies the diagnoses of one rule on some hosts.
type jointKey struct{ id, hosts string }

func jointKeyOf(id string, hosts []string) jointKey { return jointKey{id, strings.Join(hosts, ",")} }

// jointRemedies returns one command for the hosts that a rule would repair with one call each,
// unless that command would be refused.
func jointRemedies(found []Diagnosed, v view.View, caller advice.Caller) map[jointKey]string {
	joint := map[jointKey]string{}
	for _, target := range listTargets {
		hostsOf := map[string][]string{} // by the ID of a rule
		for _, d := range found {
			if d.Condition() == "" && isRemedy(d.Remedy, advice.Run(target, d.Host)) {
				hostsOf[d.Rule.ID] = append(hostsOf[d.Rule.ID], d.Host)
			}
		}
		for id, hosts := range hostsOf {
			call := advice.Run(target, strings.Join(hosts, ","))
			if len(hosts) > 1 && WouldRefuse(v, call) == nil {
				joint[jointKeyOf(id, hosts)] = plan.FormatCommand(caller, v, call)
			}
		}
	}
	return joint
}

// isRemedy reports whether a remedy is one call, with the same arguments.
func isRemedy(remedy []advice.Command, call advice.Command) bool {
	return len(remedy) == 1 && slices.Equal(remedy[0].Words(), call.Words())
}
