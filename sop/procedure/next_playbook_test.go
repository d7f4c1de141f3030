package procedure_test

import (
	"context"
	"crypto/rand"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// observedAsAutobase returns what a procedure observes, with the marks by which autobase is recognized.
func observedAsAutobase(g *fake.Rig, p plan.Procedure) view.View {
	_, v, err := g.Operator().Runner.Explain(context.Background(), p)
	require.NoError(g.T, err)
	v.Wanted.Name = view.AutobaseGroup
	view.InstallationOn(v, view.AnyHost).Form = config.Env
	require.True(g.T, v.HasInstaller())
	return v
}

func followUpsOf(g *fake.Rig, p plan.Procedure, v view.View) (plan.Plan, string) {
	pl, err := rules.InitialPlan(p, v)
	require.NoError(g.T, err)
	return pl, strings.Join(textfmt.Strings(pl.FollowUps()), "\n")
}

func undoneTexts(v view.View) (text string) {
	for _, u := range view.UndoneValues(v) {
		text += u.Note().String() + "\n"
	}
	return text
}

func TestSharedCertificateNamesEveryMember(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		first, spare := fake.Hosts[0], fake.Hosts[3]
		add := membership.AddMember{Host: spare}
		v := observedAsAutobase(g, add)
		pl, followUps := followUpsOf(g, add, v)
		require.NotContains(g.T, followUps, "would copy the certificate")
		var renewed []string
		for _, s := range pl.Steps() {
			if s.ID == plan.StepAddLearner {
				break
			}
			if s.ID == plan.StepWriteCert {
				require.Error(g.T, s.Until(v))
				renewed = append(renewed, s.Host)
			}
		}
		require.ElementsMatch(g.T, fake.Hosts[:3], renewed)
		require.Subset(g.T, certs.Names(step.RenewalTemplate(guard.ServerPair(v, first), v)), fake.Hosts[:4])
		require.Subset(g.T, certs.Names(plan.CertTemplate(guard.ServerPair(v, spare), v)), fake.Hosts[:4])

		require.NoError(g.T, os.Remove(g.PKI().CAKeyPath()))
		v = observedAsAutobase(g, add)
		_, followUps = followUpsOf(g, add, v)
		require.Contains(g.T, followUps, "would copy the certificate of "+first)
		require.Contains(g.T, undoneTexts(v), "would copy the certificate of "+first)
	})
}

func TestCertificateOfAnEarlierRunIsNotSharedUnseen(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		first, move := fake.Hosts[3], fake.To(4, 5, 6)
		v := observedAsAutobase(g, move)
		v.Admin.Issued[v.MemberName(first)] = certOnlyFor(g, v, first)
		require.ErrorContains(g.T, guard.CertsIssued(first)(v), "does not name")
		_, followUps := followUpsOf(g, move, v)
		require.NotContains(g.T, followUps, "would copy the certificate")

		v.Admin.External = true
		require.NoError(g.T, guard.CertsIssued(first)(v))
		_, followUps = followUpsOf(g, move, v)
		require.Contains(g.T, followUps, first+" to every member, but it does not name "+fake.Hosts[4]+", "+fake.Hosts[5]+":")
	})
}

func certOnlyFor(g *fake.Rig, v view.View, name string) []byte {
	ca, err := g.PKI().Load()
	require.NoError(g.T, err)
	template := certs.Default(v.MemberName(name), name)
	template.PublicKey = ca.Cert.PublicKey
	cert, err := ca.Sign(rand.Reader, v.Taken, template, 0)
	require.NoError(g.T, err)
	return cert
}

func TestRemovalNamesTheNextSharedCertificate(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		remove := membership.RemoveMember{Host: fake.Hosts[0], Stamp: "20260101T000000Z"}
		v := observedAsAutobase(g, remove)
		_, followUps := followUpsOf(g, remove, v)
		require.Contains(g.T, followUps, "would copy the certificate of "+fake.Hosts[1])

		v.Wanted.Hosts[0].Vars["tls_cert_generate"] = "false" // as an INI file gives it
		_, followUps = followUpsOf(g, remove, v)
		require.NotContains(g.T, followUps, "would copy the certificate")
	})
}

func TestNewFirstHostLacksTheCAKey(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		g.PutFile(fake.Hosts[0], config.ConfDir+"/ca.key", "key")
		require.NotContains(g.T, undoneTexts(observedAsAutobase(g, fake.To(2, 3, 4))), "second CA")
		_, followUps := followUpsOf(g, fake.To(2, 3, 4), observedAsAutobase(g, fake.To(2, 3, 4)))
		require.Contains(g.T, followUps, "the first host, "+fake.Hosts[1]+", has no /etc/etcd/ca.key")
	})
}

func TestHomeThatTheInstallerCannotChange(t *testing.T) {
	t.Parallel()
	for home, isNamed := range map[string]bool{config.DefaultDataDir: false, "/var/lib/etcd": true} {
		withWish(t, "", func(g *fake.Rig) {
			v := observedAsAutobase(g, membership.AddMember{Host: fake.Hosts[3]})
			passwd := "etcd2:x:9:9::/other:/bin/sh\netcd:x:8:8::" + home + ":/bin/false\n"
			v.HostOrZero(fake.Hosts[1]).Facts.Files[view.Passwd] = host.File{Exists: true, Content: []byte(passwd)}
			require.Equal(g.T, isNamed, strings.Contains(undoneTexts(v), "usermod -d /data/etcd etcd"))
			require.Equal(g.T, config.DefaultDataDir, v.HomeForUser(fake.Hosts[3]))
		})
	}
}

func TestBinaryThatAPackageOwns(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.Runs("3.6.5")
		g.UpWith()
		g.World.Machines[fake.Hosts[0]].EtcdPackage = host.PackagedFile{
			Manager: host.Dpkg, Name: "etcd-server", Version: "1:3.6.5-2", Path: config.BinaryPath,
		}
		require.Empty(g.T, undoneTexts(g.Examine()))

		g.Ask(strings.ReplaceAll(g.Binary("3.6.16"), "        ", ""))
		const danger = "belongs to the package etcd-server 1:3.6.5-2"
		followUps := textfmt.Strings(g.Must(maintenance.Upgrade{Version: "3.6.16"}).Plan.FollowUps())
		require.Contains(g.T, strings.Join(followUps, "\n"), danger)
		require.Contains(g.T, statusMessages(g), danger)
	})
}

func TestPlaybookBeforeTheMove(t *testing.T) {
	t.Parallel()
	withWish(t, "etcd_data: "+newDataDir, func(g *fake.Rig) {
		const danger = "without its data in /data/etcd"
		require.Contains(g.T, statusMessages(g), danger)
		pl := g.Must(fake.RollOut()).Plan
		require.Contains(g.T, strings.Join(pl.WarningTexts(), "\n"), danger)
		require.Empty(g.T, textfmt.Strings(pl.FollowUps()), "the danger ends with the move")
		require.NotContains(g.T, statusMessages(g), danger)
	})
}

func TestDataThatWasLeftBehindIsNamed(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		const left = "/data/etcd-old"
		members := fake.Hosts[:3]
		g.World.TracksData = true
		g.UpWith()
		g.Revisions(100)
		g.Settle()
		g.StopEtcd(members...)
		for _, name := range members {
			g.OnHost(name,
				host.MakeDir{Path: left, Owner: "etcd", Group: "etcd", Mode: 0o700},
				host.CopyDir{From: config.DefaultDataDir + "/member", Path: left + "/member", Work: left + "/work", Owner: "etcd", Group: "etcd"},
				host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true})
		}
		g.Settle()
		require.Empty(g.T, dueIDs(g), "an older copy of the present data is harmless")

		g.StopEtcd(members...)
		g.WipeData(members...)
		for _, name := range members {
			g.EditConf(name, `"existing"`, `"new"`)
			g.OnHost(name, host.Systemctl{Verb: host.Start, Unit: config.UnitName, NoBlock: true})
		}
		g.Settle()
		require.NoError(g.T, os.RemoveAll(g.Operator().Site.State))
		require.Equal(g.T, []string{"data-rolled-back"}, dueIDs(g))
		require.Contains(g.T, statusMessages(g), left)
	})
}

func TestAutobaseNeedsLoginsOfItsOwn(t *testing.T) {
	t.Parallel()
	withWish(t, "", func(g *fake.Rig) {
		p := auth.EnableAuth{}
		_, v, err := g.AsRoot().Runner.Explain(context.Background(), p)
		require.NoError(g.T, err)
		_, followUps := followUpsOf(g, p, v)
		require.NotContains(g.T, followUps, "autobase")

		v.Wanted.Name = view.AutobaseGroup
		view.InstallationOn(v, view.AnyHost).Form = config.Env
		_, followUps = followUpsOf(g, p, v)
		require.Regexp(g.T, "etcdctl without a login.*confd", followUps)
	})
}
