package procedure_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestRepairOfAFlagThatEtcdDoesNotHave(t *testing.T) {
	for flag, edit := range map[string]string{
		"enable-v2":                 "",
		"experimental-memory-mlock": "replace --experimental-memory-mlock with memory-mlock",
		"client-cert-aut":           "remove --client-cert-aut or correct its spelling",
	} {
		t.Run(flag, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.World.TracksData = true
				g.UpWith()
				g.World.Starts = func(m *fake.Machine) bool {
					if strings.Contains(m.Known, flag) {
						m.Logs("flag provided but not defined: -" + flag)
					}
					return !strings.Contains(m.Known, flag)
				}
				m := g.World.Machines[fake.Hosts[1]]
				unit := m.Text(config.UnitPath)
				m.Replace(config.UnitPath, "etcd.conf", "etcd.conf --"+flag+"=true")
				m.Reload()
				require.NoError(t, m.Systemctl(host.Systemctl{Verb: host.Restart, Unit: config.UnitName}))
				time.Sleep(time.Minute)

				repair := membership.RepairMember{Hosts: fake.Hosts[1:2], Since: time.Now()}
				if edit != "" {
					r := g.Refused(g.Operator(), repair, "settings-readable")
					require.False(t, r.Changed)
					require.Contains(t, r.Hint.String(), "in "+config.UnitPath+" on "+m.Name+", "+edit)
					g.PutFile(m.Name, config.UnitPath, unit)
				}
				g.Must(repair)
				require.Equal(t, unit, m.Text(config.UnitPath))
				require.Len(t, g.Etcd().Procs, 3)
			})
		})
	}
}
