package recovery

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// off makes some hosts silent for the admin host and for the members, all of which have the program ip.
func (o *outage) off(hosts ...string) *outage {
	survey := &view.SilenceSurvey{
		Hosts:     map[string]view.SilentHost{},
		IPProgram: map[string]string{hostA: "/sbin/ip", hostB: "/sbin/ip", hostC: "/sbin/ip"},
	}
	for _, name := range hosts {
		o.site.CutSSH(name)
		survey.Hosts[name] = view.SilentHost{Addresses: []netip.Addr{netip.MustParseAddr(name)}, IsSilentForMembers: true}
	}
	return o.with(func(v *view.View) { v.SilenceSurvey = survey })
}

func surveyed(name string, silent view.SilentHost) func(*view.View) {
	silent.Addresses = []netip.Addr{netip.MustParseAddr(name)}
	return func(v *view.View) { v.SilenceSurvey.Hosts[name] = silent }
}

func TestWhenABlockIsAFence(t *testing.T) {
	names := strings.NewReplacer(hostA, "a", hostB, "b", hostC, "c")
	row := viewtest.RowsOf(t, func(o *outage) string {
		v := o.view()
		r := o.scope().PauseOnRequest(v)
		var words []string
		for _, b := range r.Blocks {
			words = append(words, b.Rival+"@"+b.Member)
		}
		for _, i := range r.Spared {
			words = append(words, "spared:"+i.Name)
		}
		for _, i := range r.ExposedRivals(v) {
			words = append(words, "("+r.WhyMayReachEtcd(v, i)+")")
		}
		return names.Replace(strings.Join(words, " "))
	})
	// The leader key names c, so a is in doubt.
	o := func() *outage { return stoppedEtcd().c("silent").survivorShows("c").off(hostC) }
	twoSilent := func() *outage { return stoppedEtcd().a(aReplica).b("silent").c("silent").off(hostB, hostC) }
	const majority = "(the members on b and c can form a quorum of their own)"
	row("only the last primary is silent", stoppedEtcd().a("silent").off(hostA), "")
	row("a replica is silent", o(), "c@a c@b")
	row("a member's host reaches it", o().with(surveyed(hostC, view.SilentHost{})), "spared:a (it cannot be blocked at the members)")
	row("a name is not resolved", o().with(surveyed(hostC, view.SilentHost{IsSilentForMembers: true, HasUnknownAddress: true})),
		"c@a c@b spared:a (not all its addresses are known)")
	row("its siblings use a proxy", o().b(aReplica, followsA, func(i *Instance) { i.Config.Etcd.UseProxies = true }),
		"c@a c@b spared:a (its Patroni may reach etcd through a proxy)")
	row("a block has failed", o().with(failed(hostB, plan.StepBlockHost)), "c@a spared:a (it cannot be blocked on b)")
	row("the user takes care of it", o().with(waiving("patroni-paused:"+hostC)), "spared:a (it cannot be blocked at the members)")
	row("the silent members are a majority", twoSilent(), "b@a c@a spared:a "+majority+" "+majority)
	row("another silent member is not blocked", twoSilent().with(surveyed(hostB, view.SilentHost{})),
		"c@a spared:a (it cannot be blocked at the members) (the member on b does not answer either, and could let it in)")
}

func TestAnEarlierBlockThatLacksAnAddressIsNoFence(t *testing.T) {
	o := stoppedEtcd().c("silent").survivorShows("c").off(hostC)
	v, s := o.view(), o.scope()
	s.blocks = s.PauseOnRequest(v).Blocks
	require.Empty(t, s.PauseOnRequest(v).ExposedRivals(v))

	silent := v.SilenceSurvey.Hosts[hostC]
	silent.Addresses = append(slices.Clone(silent.Addresses), netip.MustParseAddr("10.10.10.99"))
	v.SilenceSurvey.Hosts[hostC] = silent
	r := s.PauseOnRequest(v)
	require.Len(t, r.ExposedRivals(v), 1)
	require.Len(t, r.Spared, 1)
}
