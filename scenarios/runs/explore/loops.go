package explore

import (
	"fmt"

	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
)

// markRepeats finds the loops over hosts in a run, and sets Repeats. hosts has the host of each
// moment, or "".
//
// Hosts that go through the same steps are rounds of one loop. A moment without a host belongs
// to the last one with a host.
func markRepeats(moments []search.Moment, hosts []string) {
	steps := map[string]string{} // by host
	for i, m := range moments {
		if m.Step != moment.LeaderChanged { // it falls into any round
			steps[hosts[i]] += m.Step + " "
		}
	}
	first := map[string]string{} // by place in the loop
	onHost, hostPlace, sinceHost := map[string]int{}, "", 0
	for i, m := range moments {
		place := m.Step
		switch host := hosts[i]; {
		case m.Step == moment.LeaderChanged:
		case host == "":
			sinceHost++
			place = fmt.Sprintf("%s, %d after %s", m.Step, sinceHost, hostPlace)
		default:
			onHost[host]++
			place = fmt.Sprintf("%d of %s", onHost[host], steps[host])
			hostPlace, sinceHost = place, 0
		}
		name, repeated := first[place]
		if moments[i].Repeats = name; !repeated {
			first[place] = m.String()
		}
	}
}
