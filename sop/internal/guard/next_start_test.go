package guard_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// edited gives C a setting that its running etcd has not started with.
func edited(key, value string) Change {
	return func(v *view.View) {
		in := view.InstallationOn(*v, C)
		if in.Running == nil {
			in.Running = &settings.Config{Values: maps.Clone(in.Next.Values)}
		}
		in.Next.Values[key] = value
	}
}

// withNextSettings applies a check to the settings of the next start on C.
func withNextSettings(check func(view.View, string, settings.Config) error) plan.Condition {
	return func(v view.View) error { return check(v, C, view.InstallationOn(v, C).Next) }
}

func TestListenersOpen(t *testing.T) {
	const foreign, clients, metrics = "https://" + Stranger + ":2379", "listen-client-urls", "listen-metrics-urls"
	const sharedPort, lacksAddress, overlaps = "http://" + C + ":2379", "does not have the address", "needs the same port"
	row := ErrorRows(t, withNextSettings(guard.CheckListenersOpen))
	row("unchanged settings", Voters(3), passes)
	row("https without a certificate", Voters(3).Edit(edited("cert-file", "")), "and no cert-file")
	row("etcd makes its own certificate", Voters(3).Edit(edited("cert-file", ""), edited("auto-tls", "true")), passes)
	row("a new address that the host lacks", Voters(3).Edit(edited(clients, foreign)), lacksAddress)
	row("such an address works now", Voters(3).Set(clients, foreign, C), passes)
	row("the host's addresses are unknown",
		Voters(3).Edit(edited(clients, foreign), FactsOf(C, func(f *host.Facts) { f.Addrs = nil })), passes)
	row("an address with a zone", Voters(3).Edit(edited(clients, "https://[fd00::1%eth0]:2379")), passes)
	row("metrics move to the client port", Voters(3).Edit(edited(metrics, sharedPort)), overlaps)
	row("clients move to the metrics port",
		Voters(3).Set(metrics, "http://"+C+":2381", C).Edit(edited(clients, "https://"+C+":2381")), overlaps)
	row("a shared port works now", Voters(3).Set(metrics, sharedPort, C), passes)
}

func TestNewQuotaFitsTheDatabase(t *testing.T) {
	quota := func(bytes int64) Change { return edited(plan.QuotaSetting, fmt.Sprint(bytes)) }
	const tooSmall = "would raise NOSPACE"
	row := ErrorRows(t, withNextSettings(guard.CheckSettingsHarmless))
	row("above the database", Voters(3).Edit(databaseOf(100), quota(101)), passes)
	row("at the database", Voters(3).Edit(databaseOf(100), quota(100)), tooSmall)
	row("at its own database, which is the largest",
		Voters(3).Edit(databaseOf(10), databaseOf(100, C), quota(100)), tooSmall)
	row("turned off", Voters(3).Edit(quota(-1)), passes)
	row("writes have stopped already", Voters(3).Edit(quota(100)).NoSpace(), passes)
	row("the member runs with it", Voters(3).Set(plan.QuotaSetting, "100", C), passes)
	row("a stopped member, below the others' databases", Voters(3).Stop(C).Set(plan.QuotaSetting, "100", C), tooSmall)
	row("a stopped member, above the smallest of them", Voters(3).Stop(C).Edit(databaseOf(99, B), quota(100)), passes)
	row("no member reports a size", Voters(3).Stop().Edit(quota(100)), passes)
}

func TestMemberStaysDiscoverable(t *testing.T) {
	const key, local, hidden = "advertise-client-urls", "https://127.0.0.1:2379", "would no longer have"
	row := ErrorRows(t, withNextSettings(guard.CheckSettingsHarmless))
	row("it would advertise localhost", Voters(3).Edit(edited(key, local)), hidden)
	row("it would advertise another member's URL", Voters(3).Edit(edited(key, "https://"+B+":2379")), hidden)
	row("it advertises localhost already",
		Voters(3).Edit(edited(key, local), Listed(C, func(m *view.Member) { m.ClientURLs = []string{local} })), passes)
	row("it is down", Voters(3).Edit(edited(key, local)).Stop(C), passes)
}

func TestPeersStayAllowed(t *testing.T) {
	ca := newCA(t, 1)
	presents := func(role, commonName string) Change {
		file := "/etc/etcd/" + role + "server"
		named := Installation(B, func(in *member.Installation) {
			in.Next.Values[role+"cert-file"] = file + ".crt"
			in.Next.Values[role+"key-file"] = file + ".key"
		})
		return Together(named, FileOn(B, file+".crt", TextFile(string(issue(t, ca, commonName, B).CertPEM))))
	}
	server := presents("", "server")
	const commonName, hostName, rejects = "peer-cert-allowed-cn", "peer-cert-allowed-hostname", "would reject the member on " + B
	row := ErrorRows(t, withNextSettings(guard.CheckPeersAllowed))
	row("its common name is allowed", Voters(3).Edit(server, edited(commonName, "server")), passes)
	row("another common name is allowed", Voters(3).Edit(server, edited(commonName, "peer")), rejects)
	row("its host name is allowed", Voters(3).Edit(server, edited(hostName, B)), passes)
	row("another host name is allowed", Voters(3).Edit(server, edited(hostName, "example.org")), rejects)
	row("the member runs with that", Voters(3).Edit(server).Set(commonName, "peer", C), passes)
	row("it has a peer certificate",
		Voters(3).Edit(server, presents("peer-", "peer"), edited(commonName, "peer")), passes)
	row("it has one for outgoing connections",
		Voters(3).Edit(server, presents("peer-client-", "peer"), edited(commonName, "peer")), passes)
	row("it does not verify its peers",
		Voters(3).Edit(server, edited(commonName, "peer"), edited("peer-trusted-ca-file", "")), passes)
	row("the certificates cannot be read", Voters(3).Edit(edited(commonName, "peer")), passes)
}

func newCA(t *testing.T, seed byte) *pki.CA {
	ca, err := pki.NewCA(rand.NewChaCha8([32]byte{seed}), Now())
	require.NoError(t, err)
	return ca
}

func issue(t *testing.T, ca *pki.CA, commonName, address string) pki.Pair {
	pair, err := ca.Issue(rand.NewChaCha8([32]byte{}), Now(), pki.Leaf{Name: commonName, Host: address})
	require.NoError(t, err)
	return pair
}

func restartOf(unit string) plan.Step {
	return stepOn(C, host.Systemctl{Verb: host.Restart, Unit: unit})
}

// startAllowed checks what a plan with these steps requires before its first change.
func startAllowed(steps ...plan.Step) plan.Condition {
	return allHold(func(v view.View) []plan.Safeguard { return guard.WithStartSafeguards(planOf(steps...), v).Needs })
}

// confReplaced edits the configuration on C after its etcd has started.
func confReplaced(old, with string) Change {
	return EditFile(C, config.ConfPath, func(f *host.File) {
		f.Content, f.Changed = bytes.ReplaceAll(f.Content, []byte(old), []byte(with)), Now()
	})
}

func failedTrial(fault view.StartFault) Change {
	return func(v *view.View) {
		tried := view.RestartCheck{Pid: EtcdPID, Fault: fault, SettingsError: "the trial has failed",
			Settings: view.InstallationOn(*v, C).Next.Values}
		v.Survey = &view.CopySurvey{Restarts: map[string]view.RestartCheck{C: tried}}
	}
}

func TestRestartNeedsSettingsThatWork(t *testing.T) {
	noCA := confReplaced("trusted-ca-file", "# trusted-ca-file")
	noClientCA := func(auth string) Change {
		return EditFile(C, config.ConfPath, func(f *host.File) {
			text := strings.Replace(string(f.Content), "  trusted-ca-file", "  client-cert-auth: "+auth+"\n  #", 1)
			f.Content, f.Changed = []byte(text), Now()
		})
	}
	startedSo := EditFile(C, config.ConfPath, func(f *host.File) { f.Changed = time.Time{} })
	row := ErrorRows(t, startAllowed(restartOf(config.UnitName)))
	row("unchanged settings", Voters(3), passes)
	row("the peers' CA was removed", Voters(3).Edit(noCA), "without peer-trusted-ca-file")
	row("the member runs without a CA file", Voters(3).Edit(noCA, startedSo), passes)
	row("the clients' CA was removed, and they need certificates",
		Voters(3).Edit(noClientCA("true")), "without trusted-ca-file")
	row("the clients' CA was removed, and they need none", Voters(3).Edit(noClientCA("false")), passes)
	row("only root can read the settings", Voters(3).Edit(Unreadable(C, config.ConfPath)), needsRoot)
	row("a trial has rejected them", Voters(3).Edit(failedTrial(view.FaultSettings)), "the trial has failed")
	row("they were corrected since",
		Voters(3).Edit(failedTrial(view.FaultSettings), ConfLine(C, "max-txn-ops: 256")), passes)
}

func TestHiddenSettingsAreNoRefusal(t *testing.T) {
	err := startAllowed(restartOf(config.UnitName))(Voters(3).Edit(Unreadable(C, config.ConfPath)).View())
	require.True(t, plan.IsHiddenError(err))
	require.NoError(t, guard.UnitReadsConfig(C).Holds(Voters(3).Edit(Unreadable(C, config.ConfPath)).View()))
}

func TestWhichStartsAreCheckedBeforeTheFirstChange(t *testing.T) {
	restart, dangerous := restartOf(config.UnitName), Voters(3).Edit(ConfLine(C, "force-new-cluster: true")).View()
	newURL := plan.Step{Act: plan.UpdatePeerURL{Host: C, URL: otherPeerURL}}
	RequireError(t, "force-new-cluster is set", startAllowed(restart)(dangerous))
	require.NoError(t, startAllowed(restartOf("haproxy.service"))(dangerous), "another service")
	require.NoError(t, startAllowed(newURL, restart)(dangerous), "only the step knows the new peer URL")

	once, twice := guard.WithStartSafeguards(planOf(restart), dangerous), guard.WithStartSafeguards(planOf(restart, restart), dangerous)
	require.Len(t, twice.Needs, len(once.Needs), "a second start has only its own safeguards")
}

func TestOnlyARunningMemberIsAdvisedToReload(t *testing.T) {
	safe := guard.StartSafeguards(C, func(v view.View) *member.Reader { return v.SettingsReaderOn(C) })[0]
	dangerous := ConfLine(C, "force-new-cluster: true")
	require.ErrorContains(t, hintOf(safe)(Voters(3).Edit(dangerous).View()), "reloadConfig")
	require.NotContains(t, hintOf(safe)(Voters(3).Edit(dangerous).Stop(C).View()).Error(), "reloadConfig")
}

func TestDangerousSettingThatIsOff(t *testing.T) {
	values := settings.Values{"force-new-cluster": "false", "unsafe-no-fsync": "true", "enable-pprof": "true"}
	require.Equal(t, []string{"unsafe-no-fsync"}, guard.DangerousSettingsIn(settings.Config{Values: values}))
}

func TestPlanMayRepairTheAccessToFiles(t *testing.T) {
	const denied = "the trial has failed"
	done := stepOn(C, host.MakeDir{})
	done.Until = isDone
	v := Voters(3).Edit(failedTrial(view.FaultAccess)).View()
	for _, c := range []struct {
		situation string
		step      plan.Step
		found     string
	}{
		{"it changes no file", plan.Step{Act: plan.DefragMember{Host: C}}, denied},
		{"it installs a certificate", plan.Step{Act: plan.Install{Host: C, File: view.ServerCert}}, passes},
		{"it renews one", plan.Step{Act: plan.InstallRenewedCert{Install: plan.Install{Host: C}}}, passes},
		{"it writes a file", stepOn(C, host.WriteFile{Path: "/etc/etcd/crl.pem"}), passes},
		{"it makes a directory", stepOn(C, host.MakeDir{}), passes},
		{"it installs a program", stepOn(C, host.PutProgram{}), passes},
		{"it unmasks the unit", plan.Step{ID: plan.StepUnmaskUnit, Act: plan.On{Host: C, Act: host.Systemctl{Verb: host.Unmask}}}, passes},
		{"it makes a directory on another host", stepOn(B, host.MakeDir{}), denied},
		{"it has made the directory already", done, denied},
	} {
		t.Run(c.situation, func(t *testing.T) {
			RequireError(t, c.found, startAllowed(c.step, restartOf(config.UnitName))(v))
		})
	}
}

func TestTrialOfSettings(t *testing.T) {
	const rejected = "rejects the host's configuration"
	for _, c := range []struct {
		situation string
		tried     host.Tried
		found     string
		hint      string
	}{
		{"etcd gets as far as the data", host.Tried{Status: 1, Said: "cannot access data directory " + config.Nowhere}, passes, ""},
		{"etcd only prints its flags", host.Tried{Status: 1, Said: "args: " + config.Nowhere}, rejected, "correct pigsty.yml"},
		{"etcd rejects another directory", host.Tried{Status: 1, Said: "bad data dir /wal"}, rejected, "correct pigsty.yml"},
		{"its user cannot read a file", host.Tried{Status: host.TrialDenied, Said: "denied"}, "denied", "correct that on " + A},
	} {
		t.Run(c.situation, func(t *testing.T) {
			err := guard.CheckSettingsTrial(Voters(1).View(), A, EtcdVersion, c.tried)
			RequireError(t, c.found, err)
			for _, refusal := range plan.RefusalsIn(err) {
				require.Contains(t, refusal.Hint.String(), c.hint)
			}
		})
	}
}
