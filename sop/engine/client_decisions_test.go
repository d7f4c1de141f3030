package engine

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// patroniOnA gives A a Patroni with a certificate that has a common name, and one endpoint.
func patroniOnA(t *testing.T, endpoint string) Change {
	const file, cert = "/etc/patroni/patroni.yml", "/pg/cert/server.crt"
	random := rand.NewChaCha8([32]byte{})
	ca, err := pki.NewCA(random, Now())
	require.NoError(t, err)
	pair, err := ca.Issue(random, Now(), pki.Leaf{Name: "pg-1", Host: A})
	require.NoError(t, err)
	text := "scope: pg\nname: pg-1\netcd3:\n  hosts: " + endpoint + ":2379\n  protocol: https\n  cert: " + cert + "\n"
	return Together(FileOn(A, file, TextFile(text)), FileOn(A, cert, TextFile(string(pair.CertPEM))),
		OnHost(A, func(h *view.HostView) {
			h.FoundClients = []clients.Client{{Kind: clients.Patroni, Path: file}}
		}))
}

func TestAuthenticationThatLocksPatroniOut(t *testing.T) {
	isRefused := func(until plan.Condition) func(view.View) bool {
		enable := planOf(plan.Step{Act: plan.ChangeAuth{Verb: plan.TurnOn}, Until: until})
		return func(v view.View) bool { return len(rules.WithKnownLockouts(stubProcedure{}, enable, v).Needs) > 0 }
	}
	patroni := patroniOnA(t, B)
	row := Rows(t, isRefused(notDone))
	row("a member has client-cert-auth", Voters(3).Edit(patroni).Set("client-cert-auth", "true", B), true)
	row("none has", Voters(3).Edit(patroni), false)
	row("Patroni uses another cluster",
		Voters(3).Edit(patroniOnA(t, Stranger)).Set("client-cert-auth", "true", B), false)
	row = Rows(t, isRefused(isDone))
	row("it is enabled already", Voters(3).Edit(patroni).Set("client-cert-auth", "true", B), false)
}

func TestClosedClientPorts(t *testing.T) {
	edited := Touched(C, config.ConfPath) // so the listeners of the process are not known
	second := func(problem string) Change {
		return func(v *view.View) {
			v.Looks = append(v.Looks, view.Look{Host: C, Endpoint: "https://" + C + ":4001", Problem: problem})
		}
	}
	closed := func(v view.View) string {
		return fmt.Sprint(rules.ClosedClientPorts(v, C, view.InstallationOn(v, C).Next))
	}
	row := Rows(t, closed)
	row("it answers only on the port that stays", Voters(3).Edit(edited), "[]")
	row("it answers on a second port", Voters(3).Edit(edited, second("")), "[4001]")
	row("that port is closed already", Voters(3).Edit(edited, second("connection refused")), "[]")
}

func TestPendingUpdatesThatRemain(t *testing.T) {
	owed := OnAdminHost(func(a *view.AdminView) { a.PendingUpdates = []string{C} })
	row := Rows(t, func(v view.View) bool { return slices.Contains(PendingUpdates(v), C) })
	row("its lists are up to date", Voters(3).Edit(owed), false)
	row("its configuration lists a removed member", Voters(3).Edit(owed).Unlist(B).NotInInventory(B), true)
	row("its host is down", Voters(3).Edit(owed).CutSSH(C), true)
	row("its host was not inspected", Voters(3).Edit(owed).NotInspected(C), true)
}

func TestPatroniWithoutExecReload(t *testing.T) {
	reload := func(answer error) error {
		r := newStubRun(t, Voters(1).View())
		r.hosts[A].doErr = answer
		return perform.ReloadPatroni(t.Context(), r.observer, plan.TellPatroni{Host: A}, r.view)
	}
	require.NoError(t, reload(errors.New("Job type reload is not applicable for unit patroni.service.")))
	require.ErrorAs(t, reload(errStub), &perform.HarmlessFailure{})
	require.ErrorIs(t, reload(host.ErrUnreachable), host.ErrUnreachable)
	require.ErrorIs(t, reload(host.ErrUnknown), host.ErrUnknown)

	r := newStubRun(t, Voters(1).View())
	r.hosts[A].doErr = errors.New("Job type reload is not applicable for unit patroni.service.")
	err := perform.ReloadForLogin(t.Context(), r.observer, plan.ReloadForLogin{TellPatroni: plan.TellPatroni{Host: A}}, r.view)
	require.ErrorContains(t, err, "add ExecReload=")
	require.Empty(t, r.observer.StateDir().ReadClientRecord().Patroni, "the login does not count as loaded")
}

func TestWarningOfADisabledUnit(t *testing.T) {
	disabled := Voters(3).Edit(UnitOn(C, func(u *host.Unit) { u.Enabled = "disabled" })).View()
	warns := func(s plan.Step) bool {
		return len(rules.WithDisabledUnitWarning(planOf(s), disabled).WarningTexts()) > 0
	}
	require.True(t, warns(plan.Step{Host: C, ID: plan.StepRestart}))
	require.True(t, warns(plan.Step{Host: B, ID: plan.StepEnableUnit}), "another unit is enabled")
	require.False(t, warns(plan.Step{Host: C, ID: plan.StepEnableUnit}))
	require.False(t, warns(plan.Step{Host: C, ID: plan.StepDisableUnit}), "the member leaves")
}

func TestProgramIsNotCopiedToAHostThatFails(t *testing.T) {
	r := newStubRun(t, Voters(3).View())
	r.hosts[C].lookErr = host.ErrUnreachable
	a := plan.CopyProgram{FromHost: A, ToHost: C, ToPath: config.BinaryPath, Backup: host.CopyProgram{}}
	require.ErrorIs(t, perform.RunCopyProgram(t.Context(), a, r.observer, r.view), host.ErrUnreachable)
	require.Empty(t, r.hosts[C].done)
}

func TestPatronictlIsNotMissedIfTheProbeFails(t *testing.T) {
	for outcome, unchecked := range map[probe.Outcome]int{probe.Rejected: 0, probe.Unreachable: 0, probe.Accepted: 1} {
		t.Run(string(outcome), func(t *testing.T) {
			p := patroniProbe(Stranger, C, outcome)
			now := newStubRun(t, Voters(3).View()).clients().compare(C, []string{requestKey(p) + patronictlSuffix}, []view.ClientProbe{p})
			require.Len(t, now.unchecked, unchecked)
		})
	}
}

func TestWhichRestartsChangeTheAccess(t *testing.T) {
	started := func(n *Node) {
		n.Installation.Running = &settings.Config{Values: maps.Clone(n.Installation.Next.Values)}
	}
	row := Rows(t, func(v view.View) bool { return changesAccess(v, effect{host: C}, changeOnC()) })
	row("another setting", Voters(3).With(started, C).Set("max-txn-ops", "256", C), false)
	row("the versions of TLS", Voters(3).With(started, C).Set("tls-min-version", "TLS1.3", C), true)
	_, isKnown := settingsAtStart(Voters(3).Edit(Unreadable(C, config.ConfPath)).View(), C, changeOnC())
	require.False(t, isKnown, "the configuration cannot be read")
}

func TestWhichPatronisVerifyCertificates(t *testing.T) {
	const file = "/etc/patroni/patroni.yml"
	patroni := func(content host.File) *Site {
		return Voters(3).Edit(FileOn(A, file, content), OnHost(A, func(h *view.HostView) {
			h.FoundClients = []clients.Client{{Kind: clients.Patroni, Path: file, Unit: config.PatroniUnit}}
		}))
	}
	uses := func(endpoint, more string) *Site {
		return patroni(TextFile("scope: pg\nname: pg-1\netcd3:\n  hosts: " + endpoint + ":2379\n  " + more + "\n"))
	}
	verifies := func(v view.View) bool {
		hosts, _ := patronisWithTLS(v)
		return len(hosts) > 0
	}
	row := Rows(t, verifies)
	row("it uses https", uses(B, "protocol: https"), true)
	row("it has a CA file", uses(B, "cacert: /etc/pki/ca.crt"), true)
	row("it uses http", uses(B, "protocol: http"), false)
	row("it uses another cluster", uses(Stranger, "protocol: https"), false)
	row("its file cannot be read", patroni(host.File{Exists: true, Problem: Denied}), true)
}

func TestNewHostOfAnUnreadableInventory(t *testing.T) {
	v := Voters(3).Edit(func(v *view.View) { v.Inventory.Content = []byte("{") }).View()
	require.Equal(t, v.Spec(D), rules.NewEntry(plan.EditInventory{Host: D}, v))
}
