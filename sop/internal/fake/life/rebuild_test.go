package life_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// These tests are about what no life requires: that a rebuild gives certain refusals, and follows an override.

func run(g *fake.Rig, p plan.Procedure) {
	g.T.Helper()
	g.MustAs(g.AsRoot(), p)
	g.Settle()
}

func rebuild(g *fake.Rig) lifecycle.CreateCluster {
	p := g.Create()
	p.Clean = new(true)
	return p
}

func onSite(t *testing.T, s installation, f func(g *fake.Rig)) {
	t.Helper()
	t.Parallel()
	fake.InFakeTime(t, len(members), func(g *fake.Rig) {
		s.build(g)
		f(g)
	})
}

// pigstySite has Pigsty's layout, and a key that only etcd reads.
func pigstySite(check clientCheck, logins bool) installation {
	s := generate(0)
	s.Check, s.Logins = check, logins
	s.Key = access{"etcd", "etcd", 0o600}
	return s
}

func TestTheInventoryOverridesInARebuild(t *testing.T) {
	testenv.Slow(t)
	onSite(t, pigstySite(ownCA, false), func(g *fake.Rig) {
		want, _ := settingsOn(g.World.Machines[members[0]])
		want["election-timeout"] = "4000"
		g.Ask("etcd_election_timeout: 4000")
		run(g, rebuild(g))
		got, _ := settingsOn(g.World.Machines[members[0]])
		require.Equal(g.T, want, got)
	})
}

func TestARebuildLocksNoClientOut(t *testing.T) {
	testenv.Slow(t)
	const otherCA = "/etc/etcd/other.crt"
	for name, c := range map[string]struct {
		check     clientCheck
		variables string
		auth      bool
		why       string
	}{
		"a client CA": {noCertificate, "etcd_extra_config: {trusted-ca-file: " + config.CAPath + "}", false, "no client certificate"},
		"another CA":  {ownCA, "etcd_extra_config: {trusted-ca-file: " + otherCA + "}", false, "no CA in " + otherCA},
		"no gateway":  {ownCA, "etcd_extra_config: {enable-grpc-gateway: false}", false, "enable-grpc-gateway"},
		"no TLS":      {ownCA, "etcd_scheme: http", false, "it uses TLS"},
		"logins":      {ownCA, "", true, "no user and password"},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, pigstySite(c.check, false), func(g *fake.Rig) {
				for _, name := range members {
					g.PutFile(name, otherCA, g.FileOn(fake.InfraHost, callerOtherCert))
				}
				g.Ask(c.variables)
				p := rebuild(g)
				p.Auth = c.auth
				require.Contains(g.T, g.Refusal(g.AsRoot(), p, safeguard.ClientsAccepted).Found, c.why)
			})
		})
	}
}

func TestARebuildNeedsRootsPasswordOrConsent(t *testing.T) {
	testenv.Slow(t)
	onSite(t, pigstySite(ownCA, true), func(g *fake.Rig) {
		g.WipeData(members...)
		require.Contains(g.T, g.Refusal(g.Operator(), rebuild(g), safeguard.RootPassword).Hint.String(), "-auth=false")
		p := rebuild(g)
		p.NoAuth = true
		g.Must(p)
		require.False(g.T, g.Etcd().Auth)
	})
}

func TestARebuildFindsRootsPasswordOnTheMembers(t *testing.T) {
	testenv.Slow(t)
	onSite(t, pigstySite(ownCA, true), func(g *fake.Rig) {
		g.WipeData(members...)
		op := g.Operator()
		op.Site.DialAs = func(user, _ string) observe.Dialer {
			op.User = user
			return op.Site.Dial
		}
		g.MustAs(op, rebuild(g))
		require.True(g.T, g.Etcd().Auth)
		require.True(g.T, g.Etcd().Users["root"].Accepts(fake.Secret))
	})
}

func TestAnotherAdminHostFinishesARebuildWithAuthentication(t *testing.T) {
	testenv.Slow(t)
	for _, step := range []plan.StepID{plan.StepWriteConfig, plan.StepRestoreData, plan.StepStart, plan.StepSetStateExisting} {
		t.Run(string(step), func(t *testing.T) {
			onSite(t, pigstySite(ownCA, true), func(g *fake.Rig) {
				first := g.AsRoot()
				first.On = func(r journal.Record) {
					if r.StepID == step && r.State == journal.Answered {
						first.Dead.Store(true)
					}
				}
				_, err := first.Do(rebuild(g))
				require.ErrorIs(g.T, err, fake.ErrKilled)
				time.Sleep(time.Minute)
				require.NoError(g.T, os.RemoveAll(first.Site.StateDir().Path))
				for _, m := range g.World.Machines { // as the refusal advises
					m.Claim.Token = ""
				}
				run(g, rebuild(g))
				require.True(g.T, g.Etcd().Auth)
				require.Empty(g.T, g.LockedOutClients())
			})
		})
	}
}

func TestARebuildAfterTheLossOfTheCA(t *testing.T) {
	testenv.Slow(t)
	s := pigstySite(ownCA, false)
	s.PeerPair = false
	onSite(t, s, func(g *fake.Rig) {
		g.Write(fake.InventoryText(len(members), "", "")) // no client has the new CA yet
		g.WipeData(members...)
		require.NoError(g.T, os.RemoveAll(g.PKI().Root))
		for _, name := range members {
			delete(g.World.Machines[name].Files, config.CAPath)
		}
		run(g, rebuild(g))
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
	})
}

func TestARebuildInPigstysLayoutAdmitsTheSameCallers(t *testing.T) {
	testenv.Slow(t)
	s := pigstySite(twoCAs, false)
	s.Layout = layouts[1]
	onSite(t, s, func(g *fake.Rig) {
		lived := &life{Rig: g, installed: &s}
		admitted := lived.admittedCallers()
		require.Len(g.T, admitted, 2)
		g.Write(fake.WithPostgres(len(members), nil, map[string][]string{"pg-test": s.postgresHosts()}))
		run(g, rebuild(g))
		require.Equal(g.T, config.CAPath, g.Conf(members[0]).CAFile)
		require.Equal(g.T, admitted, lived.admittedCallers())
	})
}

func TestOnlyRootsKeyIsGivenToEtcd(t *testing.T) {
	testenv.Slow(t)
	onSite(t, pigstySite(ownCA, false), func(g *fake.Rig) {
		add, m := membership.AddMember{Host: fake.Hosts[3]}, g.World.Machines[fake.Hosts[3]]
		lay(m, config.ServerKeyPath, access{"root", "postgres", 0o640}, []byte("PostgreSQL's"))
		_, err := g.Operator().Do(add)
		require.ErrorContains(g.T, err, "Another program may use it")
		require.Equal(g.T, "PostgreSQL's", m.Text(config.ServerKeyPath))

		lay(m, config.ServerKeyPath, access{"root", "root", 0o600}, []byte("left over"))
		run(g, add)
		require.True(g.T, m.CanRead("etcd", config.ServerKeyPath))
	})
}

func TestARenewalNamesTheOtherUsersOfACertificate(t *testing.T) {
	testenv.Slow(t)
	s := pigstySite(ownCA, false)
	s.Key = access{"root", sharedGroup, 0o640}
	onSite(t, s, func(g *fake.Rig) {
		g.World.Machines[members[1]].Replace(config.PatroniPath, "ssl_cert_file: "+config.ServerCertPath, "ssl_cert_file: /pg/own.crt")
		p := rotation.RotateCerts{Since: time.Now()}
		ending := strings.Join(strings.Fields(g.Ending(p)), " ")
		require.Regexp(g.T, "PostgreSQL on .* keeps the old certificate until it is reloaded", ending)
		require.Contains(g.T, ending, members[0])
		require.NotContains(g.T, ending, members[1])
	})
}
