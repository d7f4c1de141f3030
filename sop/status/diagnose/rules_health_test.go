package diagnose_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func dueIDs(v view.View) (ids []string) {
	for _, d := range fake.Due(v) {
		ids = append(ids, d.Rule.ID)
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
		var broken []view.PeerLink
		for _, l := range strings.Fields(c.broken) {
			broken = append(broken, view.PeerLink{l[:1], l[1:]})
		}
		require.Equal(t, c.want, view.FailureTolerance(strings.Split(c.voters, ""), broken, view.Quorum(len(c.voters))), "%+v", c)
	}
}

func TestHealthNeedsLinksAndSpace(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		rejected := g.Examine()
		rejected.LookAt(fake.Hosts[1]).HealthIn().Peers = nil
		require.Empty(g.T, dueIDs(rejected), "one end is not enough")
		rejected.LookAt(fake.Hosts[2]).HealthIn().Peers = nil
		require.Equal(g.T, []view.PeerLink{{fake.Hosts[1], fake.Hosts[2]}}, rejected.BrokenLinks())
		rejected.LookAt(fake.Hosts[1]).HealthIn().PeersUnknown = true
		rejected.LookAt(fake.Hosts[2]).HealthIn().PeersUnknown = true
		require.Empty(g.T, rejected.SuspectLinks(), "a missing metric says nothing")

		g.World.Machines[fake.Hosts[1]].Unresponsive[fake.Hosts[2]+":2380"] = true
		g.World.Machines[fake.Hosts[0]].Free = 50 << 20
		v := g.Examine()
		require.Equal(g.T, []string{"peer-link-down", "disk-nearly-full"}, dueIDs(v))
		require.Contains(g.T, fake.Due(v)[0].Message, fake.Hosts[1]+" cannot connect to "+fake.Hosts[2]+":2380")
		require.Zero(g.T, report.ReportOf(v).Spare)
	})
}

// A slowEtcd delays its status, and has no metrics.
type slowEtcd struct {
	*fake.Client
	delay time.Duration
}

func (e slowEtcd) Status(ctx context.Context) (*pb.StatusResponse, error) {
	if err := wait.Sleep(ctx, e.delay); err != nil {
		return nil, err
	}
	return e.Client.Status(ctx)
}

func (slowEtcd) Health(context.Context) (etcdclient.Health, error) {
	return etcdclient.Health{}, errors.New("404 Not Found")
}

func TestHealthSlowIsNotUnreachable(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		examine := func(delay time.Duration) view.View {
			s := g.Operator().Site
			dial := s.Dial
			s.Dial = func(ctx context.Context, endpoint string) (observe.Etcd, error) {
				c, err := dial(ctx, endpoint)
				return slowEtcd{c.(*fake.Client), delay}, err
			}
			v, err := diagnose.Examine(g.T.Context(), s)
			require.NoError(g.T, err)
			return v
		}
		slow := []string{"member-slow", "member-slow", "member-slow"}
		v := examine(6 * time.Second)
		require.Equal(g.T, slow, dueIDs(v))
		require.True(g.T, report.ReportOf(v).Quorum)
		require.Contains(g.T, strings.Join(textfmt.Strings(report.ReportOf(v).Unknown), "\n"), "/metrics could not be read")

		v = examine(time.Hour)
		require.Equal(g.T, append([]string{"quorum-lost"}, slow...), dueIDs(v))
		require.NotRegexp(g.T, "port|repairMember", report.ReportOf(v).Text())
	})
}

func TestHealthOldBinaryIsReplaced(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, stopped := range map[string]bool{"stopped": true, "running": false} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				if stopped {
					g.StopEtcd(fake.Hosts[2])
				}
				m := g.World.Machines[fake.Hosts[2]]
				m.Version = "3.6.16"
				v, before := g.Examine(), m.Proc
				require.Equal(g.T, []string{"member-binary-unusable"}, dueIDs(v))
				require.Zero(g.T, report.ReportOf(v).Spare)
				require.Equal(g.T, []string{"repairMember " + fake.Hosts[2]}, g.FollowAdvice())
				require.Equal(g.T, "3.6.16", m.Programs["/usr/bin/etcd-3.6.16"])
				require.Equal(g.T, stopped, before != m.Proc, "a running member is not restarted")
			})
		})
	}
}

func TestHealthLargerQuotaEndsNoSpace(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "        etcd_quota_backend_bytes: 4194304\n"))
		g.UpWith()
		p := g.World.Machines[fake.Hosts[0]].Proc
		p.C.DBSize, p.C.Alarms[p.ID] = 4<<20, "NOSPACE"
		rollOut := rollout.ReloadConfig{Settings: true, Restart: true, Since: time.Now()}
		g.Refusal(g.Operator(), rollOut, "no-alarm")

		g.Write(fake.InventoryText(3, "", "        etcd_quota_backend_bytes: 8388608\n"))
		p.C.Alarms[p.ID] = "CORRUPT"
		g.Refusal(g.Operator(), rollOut, "no-alarm")
		p.C.Alarms[p.ID] = "NOSPACE"
		require.Equal(g.T, []string{"reloadConfig -settings -restart", "alarm:disarm"}, g.FollowAdvice())
	})
}

func TestHealthExpiredCAIsRenewed(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		site := g.Operator().Site
		ca, err := pki.NewCA(site.Random, time.Now().Add(time.Hour-pki.CAValidity))
		require.NoError(g.T, errors.Join(err, pki.DirAt(site.PKI).Save(ca)))
		g.Must(g.Create())
		require.True(g.T, g.Must(rotation.RotateAuthority{Phase: plan.RenewCAPhase}).Plan.Empty(), "it is still valid")
		time.Sleep(time.Hour)
		g.StopEtcd(fake.Hosts[:3]...)
		require.Equal(g.T, []string{"ca-expired"}, dueIDs(g.Examine()))
		require.Equal(g.T, []string{"rotateCerts -ca=renew", "repairMember " + strings.Join(fake.Hosts[:3], ",")}, g.FollowAdvice())
		kept, _ := filepath.Glob(pki.DirAt(site.PKI).CACertPath() + ".expired-*")
		require.Len(g.T, kept, 1)
	})
}

func TestHealthLostPasswordIsAChoice(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		v := g.Examine()
		v.Admin.User = "root"
		for i := range v.Looks {
			v.Looks[i].Denied = "authentication failed"
		}
		d := report.Diagnose(v, advice.Caller{Embedded: true})[0]
		require.Equal(g.T, []string{"etcdrill status"}, d.Remedy)
		require.Regexp(g.T, `(?s)client-cert-auth.*restart.*/CN=root.*\n# [^\n]*user passwd root\nrm .*undo.*restart`, strings.Join(d.Choices[0].Commands, "\n"))
		v.Looks[0].Denied, v.Looks[0].Problem = "", "connection refused"
		require.Empty(g.T, remedy.PasswordResetChoices(v), "no restart while a member is down")
	})
}

func TestMembersThatShareAName(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		v := g.Examine()
		v.Members = slices.Clone(v.Members)
		v.Members[1].Name = v.Members[0].Name
		require.Contains(t, report.ReportOf(v).Text(), "[member-name-shared]")
		names := map[string]bool{}
		for _, p := range plan.ConfigToInstall(v, plan.Install{Host: fake.Hosts[2], State: config.StateExisting}).Initial {
			names[p.Name] = true
		}
		require.Len(t, names, 3, "etcd counts the members of initial-cluster by name")
	})
}

func TestBlankHostsMayReplaceALostCluster(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		d := report.ReportOf(g.Examine()).Diagnoses[0]
		require.Equal(g.T, []string{"etcdrill createCluster"}, d.Remedy)
		require.Contains(g.T, d.Cause, "use restore")
	})
}

func TestNoSpaceWhileOneMemberOverstatesItsUse(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Waste(8<<30, fake.Hosts[:3]...)
		id := g.IDOn(fake.Hosts[0])
		g.Etcd().OverstatesUse = id
		g.Etcd().Alarms[id] = "NOSPACE"
		refusal := g.Refusal(g.Operator(), maintenance.DisarmAlarm{}, "alarm-cause")
		require.Contains(g.T, refusal.Hint.String(), "release the unused space")
		d := report.ReportOf(g.Examine()).Diagnoses[0]
		require.Equal(g.T, []string{"etcdrill defrag -least=0", "etcdrill alarm:disarm"}, d.Remedy)
	})
}

// The data is not the cause, so no history is given up.
func TestNoSpaceFromOneMembersQuota(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		h := fake.Hosts[1]
		g.EditConf(h, "quota-backend-bytes: 8589934592", "quota-backend-bytes: 8192")
		g.World.Machines[h].Proc.Conf.QuotaBytes = 8192
		g.Etcd().Alarms[g.IDOn(h)] = "NOSPACE"
		d := report.ReportOf(g.Examine()).Diagnoses[0]
		require.Equal(g.T, "alarm-nospace", d.ID)
		require.Contains(g.T, d.Manual, "Set quota-backend-bytes to 8589934592 in /etc/etcd/etcd.conf on "+h)
		require.Equal(g.T, []string{"etcdrill stopMember " + h, "etcdrill startMember " + h, "etcdrill alarm:disarm"}, d.Remedy)
	})
}

func TestReinstalledHostHasNoFilesToCheck(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		name := fake.Hosts[2]
		g.WipeData(name)
		delete(g.World.Machines[name].Files, config.DefaultDataDir)
		layout := g.Examine().LayoutOn(name)
		g.OnHost(name, host.RemoveFile{Path: layout.Conf}, host.RemoveFile{Path: layout.UnitPath()},
			host.Systemctl{Verb: host.DaemonReload})
		r, text := g.Status(g.Operator())
		require.Equal(t, "not installed", r.Members[2].Unit)
		require.Contains(t, text, "etcd is not installed on "+name)
		require.NotContains(t, text, layout.Conf)
	})
}
