package guard_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestUpgradeOnASharedHost(t *testing.T) {
	testenv.Slow(t)
	const link, ownCopy = "/usr/local/bin/etcd", "/opt/other/etcd"
	rows := map[string]struct {
		binary    string // of the other member
		isRefused bool
	}{
		"both members run the same file":         {config.BinaryPath, true},
		"the other member runs a link to it":     {link, true},
		"its directory is a link, as /bin is":    {"/bin/etcd", true},
		"the other member has a copy of its own": {ownCopy, false},
	}
	for name, row := range rows {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.Runs("3.6.16")
				g.Must(g.Create())
				witness := g.World.Machines[fake.Hosts[2]]
				witness.Link("/bin", "/usr/bin")
				witness.Link(link, config.BinaryPath)
				witness.AddOtherMember(row.binary)
				upgrade := maintenance.Upgrade{Version: "3.7.3"}
				if !row.isRefused {
					g.Must(upgrade)
					return
				}
				refusal := g.Refusal(g.Operator(), upgrade, safeguard.SharedHost)
				require.Contains(t, refusal.Found, fake.OtherUnit+" uses: "+row.binary)
			})
		})
	}
}

func TestActionsOnASharedHost(t *testing.T) {
	const otherData = "/var/lib/etcd-other"
	rows := map[string]struct {
		act    host.Act
		isDone bool
		found  string // empty if it is not refused
	}{
		"it stops the other unit": {
			act: host.Systemctl{Verb: host.Stop, Unit: fake.OtherUnit}, found: fake.OtherUnit,
		},
		"it stops our unit":                      {act: host.Systemctl{Verb: host.Stop, Unit: config.UnitName}},
		"it deletes the other data":              {act: host.Delete{Path: otherData}, found: otherData},
		"it deletes a directory above that data": {act: host.Delete{Path: "/var/lib"}, found: otherData},
		"it deletes a directory in that data":    {act: host.Delete{Path: otherData + "/member"}, found: otherData},
		"it deletes a link's target":             {act: host.Delete{Path: "/mnt/other"}, found: "/opt/other/etcd"},
		"it deletes a directory beside it":       {act: host.Delete{Path: "/var/lib/etcd"}},
		"the step has nothing to do":             {act: host.Delete{Path: otherData}, isDone: true},
	}
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		witness := g.World.Machines[fake.Hosts[2]]
		witness.Link("/opt/other", "/mnt/other")
		witness.AddOtherMember("/opt/other/etcd")
		v := g.LookAtHosts()
		for name, row := range rows {
			step := plan.Step{Act: plan.On{Host: witness.Name, Act: row.act}, Until: plan.All()}
			if !row.isDone {
				step.Until = isPendingOnSharedHost
			}
			refused := checkSharedHost(step, v)
			if row.found == "" {
				require.NoError(t, refused, name)
			} else {
				require.ErrorContains(t, refused, "uses: "+row.found, name)
			}
		}
	})
}

func TestPortsOfANewMemberOnASharedHost(t *testing.T) {
	rows := map[string]struct {
		peerPort, clientPort string // that the host's files have
		variables            string
		isRefused            bool
	}{
		"it has the usual ports":              {"2380", "2379", "{}", false},
		"only its files have its peer port":   {"2580", "2379", "{}", true},
		"only its files have its client port": {"2380", "2579", "{}", true},
		"the inventory sets both":             {"2580", "2579", "{etcd_peer_port: 2580, etcd_port: 2579}", false},
	}
	for name, row := range rows {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				witness := fake.Hosts[2]
				g.World.Machines[witness].AddOtherMember("/opt/other/etcd")
				g.AskOf(witness, row.variables)
				v := g.LookAtHosts()
				in := view.InstallationOn(v, witness)
				in.PeerURL = "https://" + witness + ":" + row.peerPort
				in.ClientURL = "https://" + witness + ":" + row.clientPort
				add := plan.Step{Act: plan.AddLearner{Host: witness}, Until: isPendingOnSharedHost}
				refused := checkSharedHost(add, v)
				require.Equal(t, row.isRefused, refused != nil, "%v", refused)
			})
		})
	}
}

func isPendingOnSharedHost(view.View) error { return errors.New("it is pending") }

// checkSharedHost returns the refusals of a plan with one step.
func checkSharedHost(step plan.Step, v view.View) (refused error) {
	pl := plan.Plan{Stages: []plan.Stage{{Steps: []plan.Step{step}}}}
	for _, need := range guard.WithSharedHostSafeguards(pl, v).Needs {
		refused = errors.Join(refused, need.Holds(v))
	}
	return refused
}
