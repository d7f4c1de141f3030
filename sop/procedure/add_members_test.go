package procedure_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func adding(hosts ...string) membership.AddMember {
	return membership.AddMember{Host: strings.Join(hosts, ",")}
}

func TestAddSeveralUpdatesEachClientOnce(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		before, sent := g.ClientFiles(), len(g.World.Sent)
		g.Must(adding(fake.Hosts[3], fake.Hosts[4]))
		require.Equal(t, fake.VotersText(1, 2, 3, 4, 5), g.Roles())
		g.ReferencesName(1, 2, 3, 4, 5)
		g.ClientsName(before, 1, 2, 3, 4, 5)
		isOtherAct := func(act string) bool { return !strings.HasPrefix(act, "write "+config.PatroniPath+" on ") }
		require.Len(t, slices.DeleteFunc(g.Acts(sent), isOtherAct), len(fake.PgHosts))
		g.NothingToDo(adding(fake.Hosts[3], fake.Hosts[4]))
	})
}

func TestAddSeveralChecksEveryHostFirst(t *testing.T) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		g.Refused(g.Operator(), adding(fake.Hosts[1], fake.Hosts[1]), "valid-hosts")
		g.Refused(g.Operator(), adding(fake.Hosts[1], ""), "valid-hosts")
		g.World.Machines[fake.Hosts[2]].Listeners[2380] = "nginx"
		require.Equal(t, fake.Hosts[2], g.Refused(g.Operator(), adding(fake.Hosts[1], fake.Hosts[2]), "blank-host").Host)
	})
}

func TestAddSeveralRemovesNobody(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		g.KillAt(adding(fake.Hosts[5]), "promote to voter")
		g.Settle()
		roles := g.Roles()
		g.Refusal(g.Operator(), adding(fake.Hosts[3], fake.Hosts[4]), "nothing-pending")
		require.Equal(t, roles, g.Roles())
	})
}
