package plan_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// stageOn returns a stage with one step of a user's, which is not done yet.
func stageOn(name, title string, a host.Act) plan.Stage {
	s := plan.Step{
		ID: "own", Title: title, Host: name, Act: plan.On{Host: name, Act: a},
		Until: func(view.View) error { return errors.New("not yet") },
	}
	return plan.Stage{Title: title + " on " + name, Steps: []plan.Step{s}}
}

func summaryOf(stages ...plan.Stage) string {
	return plan.Plan{Stages: stages}.Summary(fake.ClusterView(3, 0, 0))
}

func restartOf(unit string) host.Act { return host.Systemctl{Verb: host.Restart, Unit: unit} }

func TestASummaryShowsAWrittenFileUnlessItIsSecret(t *testing.T) {
	write := host.WriteFile{Path: "/etc/team.conf", Content: []byte("Nice=0\n")}
	require.Contains(t, summaryOf(stageOn(fake.Hosts[0], "write", write)), "+ Nice=0\n")
	write.Secret = true
	require.NotContains(t, summaryOf(stageOn(fake.Hosts[0], "write", write)), "Nice")
}

func TestASummaryDoesNotKnowWhatACommandRestarts(t *testing.T) {
	text := summaryOf(stageOn(fake.Hosts[0], "patch", host.Command{Args: []string{"patch-it"}}))
	require.Contains(t, text, "restarts: unknown for your own commands")
	require.Contains(t, text, " run patch-it\n")
}

func TestASummaryNamesTheUnitThatRestarts(t *testing.T) {
	require.Contains(t, summaryOf(stageOn(fake.Hosts[0], "bounce", restartOf("haproxy.service"))), "restarts: haproxy on ")
}

func TestASummaryKeepsTheOrderOnAHost(t *testing.T) {
	text := summaryOf(
		stageOn(fake.Hosts[0], "bounce", restartOf("patroni")),
		stageOn(fake.Hosts[1], "drain", restartOf("haproxy")),
		stageOn(fake.Hosts[1], "bounce", restartOf("patroni")),
	)
	require.Greater(t, strings.Index(text, "3 bounce on "+fake.Hosts[1]), strings.Index(text, "2 drain on "+fake.Hosts[1]), text)
}

func TestAWalkFollowsVotersAndTheInventory(t *testing.T) {
	v := fake.ClusterView(3, 0, 0)
	hosts := view.HostsOfMembers(v, v.Members)
	for _, name := range hosts {
		v.Wanted.Hosts = append(v.Wanted.Hosts, inventory.Host{Name: name})
	}
	first, second, spare := hosts[0], hosts[1], "10.10.10.19"
	etcd := func(verb host.Verb, name string) plan.Step {
		return plan.Step{Act: plan.On{Host: name, Act: host.Systemctl{Verb: verb, Unit: "etcd"}}}
	}
	steps := []plan.Step{
		etcd(host.Stop, first), etcd(host.Stop, second), etcd(host.Start, second),
		{Act: plan.Expel{Host: first}}, {Act: plan.Promote{Host: spare}}, {Act: plan.EditInventory{Host: first, Remove: true}},
	}
	var hasQuorum []bool
	var last plan.State
	for at := range plan.Walk(steps, v) {
		hasQuorum = append(hasQuorum, at.After.HasQuorumWithout())
		last = at.After
	}
	require.Equal(t, []bool{true, false, true, true, true, true}, hasQuorum)
	require.ElementsMatch(t, []string{second, hosts[2], spare}, last.Voters)
	require.Equal(t, hosts[1:], last.Inventory)
}
