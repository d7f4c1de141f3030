package sop

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/etcdclient"
	"github.com/etcdrill/etcdrill/sop/pki"
)

func (e *fakeEtcd) Health(ctx context.Context) (h etcdclient.Health, err error) {
	err = e.call(ctx, "fsync", local, func(c *cluster, p *proc, _ time.Time) error {
		h.Fsync = c.fsync[p.id]
		for _, m := range e.w.machines {
			if o := m.proc; o != nil && o != p && o.c == c { // like etcd, it does not notice dropped packets
				h.Peers = append(h.Peers, o.id)
			}
		}
		return nil
	})
	return h, err
}

func (e *fakeEtcd) Ping(ctx context.Context) error {
	_, err := e.ClusterVersion(ctx)
	return err
}

func dueIDs(v View) (ids []string) {
	for _, d := range due(v) {
		ids = append(ids, d.rule.id)
	}
	return ids
}

func TestHealthTolerance(t *testing.T) {
	for _, c := range []struct {
		voters, broken string
		want           int
	}{
		{"abc", "", 1}, {"abc", "bc", 0}, {"abc", "ab ac bc", -1},
		{"abcde", "de", 2}, {"abcde", "ab cd", 2}, {"abcde", "ce de", 1}, {"abcde", "bc bd be cd ce de", 0},
	} {
		var broken []link
		for _, l := range strings.Fields(c.broken) {
			broken = append(broken, link{l[:1], l[1:]})
		}
		require.Equal(t, c.want, tolerance(strings.Split(c.voters, ""), broken, Quorum(len(c.voters))), "%+v", c)
	}
}

func TestHealthNeedsLinksAndSpace(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		rejected := g.examine()
		rejected.LookAt(hosts[1]).health.Peers = nil
		require.Empty(g.t, dueIDs(rejected), "one end is not enough")
		rejected.LookAt(hosts[2]).health.Peers = nil
		require.Equal(g.t, []link{{hosts[1], hosts[2]}}, brokenLinks(rejected))

		g.w.machines[hosts[1]].deaf[hosts[2]+":2380"] = true
		g.w.machines[hosts[0]].free = 50 << 20
		v := g.examine()
		require.Equal(g.t, []string{"peer-link-down", "disk-nearly-full"}, dueIDs(v))
		require.Contains(g.t, due(v)[0].message, hosts[1]+" cannot connect to "+hosts[2]+":2380")
		require.Zero(g.t, ReportOf(v).Spare)
	})
}

// A slowEtcd delays its status, and has no metrics.
type slowEtcd struct {
	*fakeEtcd
	delay time.Duration
}

func (e slowEtcd) Status(ctx context.Context) (*pb.StatusResponse, error) {
	if err := sleep(ctx, e.delay); err != nil {
		return nil, err
	}
	return e.fakeEtcd.Status(ctx)
}

func (slowEtcd) Health(context.Context) (etcdclient.Health, error) {
	return etcdclient.Health{}, errors.New("404 Not Found")
}

func TestHealthSlowIsNotUnreachable(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		examine := func(delay time.Duration) View {
			s := g.operator().Site
			dial := s.Dial
			s.Dial = func(ctx context.Context, endpoint string) (Etcd, error) {
				c, err := dial(ctx, endpoint)
				return slowEtcd{c.(*fakeEtcd), delay}, err
			}
			v, err := s.Examine(g.t.Context())
			require.NoError(g.t, err)
			return v
		}
		slow := []string{"member-slow", "member-slow", "member-slow"}
		v := examine(6 * time.Second)
		require.Equal(g.t, slow, dueIDs(v))
		require.True(g.t, ReportOf(v).Quorum)
		require.Contains(g.t, strings.Join(ReportOf(v).Unknown, "\n"), "/metrics could not be read")

		v = examine(time.Hour)
		require.Equal(g.t, append([]string{"quorum-lost"}, slow...), dueIDs(v))
		require.NotRegexp(g.t, "port|repairMember", ReportOf(v).Text())
	})
}

func TestHealthOldBinaryIsReplaced(t *testing.T) {
	t.Parallel()
	for name, stopped := range map[string]bool{"stopped": true, "running": false} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				if stopped {
					g.stopEtcd(hosts[2])
				}
				m := g.w.machines[hosts[2]]
				m.version = "3.6.16"
				v, before := g.examine(), m.proc
				require.Equal(g.t, []string{"member-binary-unusable"}, dueIDs(v))
				require.Zero(g.t, ReportOf(v).Spare)
				require.Equal(g.t, []string{"repairMember " + hosts[2]}, g.followAdvice())
				require.Equal(g.t, "3.6.16", m.programs["/usr/bin/etcd-3.6.16"])
				require.Equal(g.t, stopped, before != m.proc, "a running member is not restarted")
			})
		})
	}
}

func TestHealthLargerQuotaEndsNoSpace(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.write(inventoryText(3, "", "        etcd_quota_backend_bytes: 4194304\n"))
		g.up()
		p := g.w.machines[hosts[0]].proc
		p.c.dbSize, p.c.alarms[p.id] = 4<<20, "NOSPACE"
		rollOut := ReloadConfig{Settings: true, Restart: true, Since: time.Now()}
		g.refusal(g.operator(), rollOut, "no-alarm")

		g.write(inventoryText(3, "", "        etcd_quota_backend_bytes: 8388608\n"))
		p.c.alarms[p.id] = "CORRUPT"
		g.refusal(g.operator(), rollOut, "no-alarm")
		p.c.alarms[p.id] = "NOSPACE"
		require.Equal(g.t, []string{"reloadConfig -settings -restart", "alarm:disarm"}, g.followAdvice())
	})
}

func TestHealthExpiredCAIsRenewed(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		site := g.operator().Site
		ca, err := pki.NewCA(site.Random, time.Now().Add(time.Hour-pki.CAValidity))
		require.NoError(g.t, errors.Join(err, site.PKI.Save(ca)))
		g.must(g.create())
		require.True(g.t, g.must(RotateAuthority{Stride: renewPhase}).Plan.Empty(), "it is still valid")
		time.Sleep(time.Hour)
		g.stopEtcd(hosts[:3]...)
		require.Equal(g.t, []string{"ca-expired"}, dueIDs(g.examine()))
		require.Equal(g.t, []string{"rotateCerts -ca=renew", "repairMember " + strings.Join(hosts[:3], ",")}, g.followAdvice())
		kept, _ := filepath.Glob(site.PKI.CACertPath() + ".expired-*")
		require.Len(g.t, kept, 1)
	})
}

func TestHealthLostPasswordIsAChoice(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		v := g.examine()
		v.Admin.User = "root"
		for i := range v.Looks {
			v.Looks[i].Denied = "authentication failed"
		}
		d := Diagnose(v, Caller{Embedded: true})[0]
		require.Equal(g.t, []string{"etcdrill status"}, d.Remedy)
		require.Regexp(g.t, `(?s)client-cert-auth.*restart.*/CN=root.*\n# [^\n]*user passwd root\nrm .*undo.*restart`, strings.Join(d.Choices[0].Commands, "\n"))
		v.Looks[0].Denied, v.Looks[0].Problem = "", "connection refused"
		require.Empty(g.t, resettingPassword(v), "no restart while a member is down")
	})
}
