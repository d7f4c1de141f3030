package report_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestLostQuorumIsOneFinding(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[0]].Kill()
		g.World.Machines[fake.Hosts[1]].Kill()
		time.Sleep(6 * time.Second)
		r := report.ReportOf(g.Examine())
		text := r.Format("PROD", false)
		require.LessOrEqual(t, strings.Count(text, "\n"), 20, text)
		require.Equal(t, 1, strings.Count(text, "\n! "), text)
		require.Regexp(t, `\n  also   the member on `+fake.Hosts[0]+", "+fake.Hosts[1]+` is down`, text)
		require.Equal(t, 1, strings.Count(text, "startMember"), text)
		require.Contains(t, text, "\nNeeds action: quorum-lost; then run status again\n")
		fake.RequireSaidOnce(t, text)
		require.Contains(t, r.Diagnoses[2].Manual, "Repair quorum-lost first", "JSON has each diagnosis in full")
	})
}

func TestMembersThatCannotBeAskedAreUnknown(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		op.Site.Dial = func(context.Context, string) (observe.Etcd, error) {
			return nil, fmt.Errorf("%w: no CA in files/pki/ca", view.ErrNoClientCertificate)
		}
		v, err := diagnose.Examine(g.T.Context(), op.Site)
		require.NoError(t, err)
		r := report.ReportOf(v)
		require.Len(t, r.Members, 3)
		for _, m := range r.Members {
			require.Equal(t, "unknown", m.Role)
		}
		text := r.Format("PROD", false)
		require.LessOrEqual(t, strings.Count(text, "\n"), 25, text)
		require.Equal(t, 1, strings.Count(text, "no CA in"), text)
		require.Contains(t, text, "quorum not known: the members cannot be asked from this host\n")
		fake.RequireSaidOnce(t, text)
	})
}

func TestRawErrorsAreForVerbose(t *testing.T) {
	t.Parallel()
	raw := fake.RefusedRPC
	r := report.Report{
		Members:   []report.MemberStatus{{Host: "db1", Role: "dead", Problem: "a: " + raw}},
		Unknown:   advice.NewNotes("b: " + raw),
		Diagnoses: []report.Diagnosis{{Message: "c: " + raw, Evidence: advice.NewNotes("d: " + raw), Manual: "e: " + raw}},
	}
	flat := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	require.NotContains(t, flat(r.Format("", false)), "rpc error")
	require.Equal(t, 5, strings.Count(flat(r.Format("", true)), "rpc error"))
}

func TestRepeatedAdviceIsNamedAndNotDropped(t *testing.T) {
	t.Parallel()
	const stop = "Stop all clients of this cluster."
	diagnosis := func(id, host, manual string) report.Diagnosis {
		return report.Diagnosis{ID: id, Severity: advice.SeverityError, Host: host, Message: "etcd on " + host + " is " + id,
			Cause: "The cause is not known.", Manual: manual, Remedy: []string{"etcdrill repairMember " + host}}
	}
	text := report.Report{Voters: 3, Diagnoses: []report.Diagnosis{
		diagnosis("slow", "db1", stop), diagnosis("slow", "db2", stop), diagnosis("full", "db3", stop+" Free space."),
	}}.Text()
	require.Contains(t, text, `
! etcd on db1, db2 is slow [slow]
  cause  The cause is not known.
  first  Stop all clients of this cluster.
  run    etcdrill repairMember db1
  run    etcdrill repairMember db2
! etcd on db3 is full [full]
  first  Free space. (see slow above)
  run    etcdrill repairMember db3
`)
}

func TestRepeatedSentencesAreFound(t *testing.T) {
	t.Parallel()
	const twice = `! the member on db1 is down [member-stopped]
  first  Repair quorum-lost first; status then says whether this still needs
         startMember. Do not restore a snapshot now.
! the member on db2 is down [member-stopped]
  cause  Do not restore a snapshot now.
  first  Repair quorum-lost first; status then says whether this still needs
         startMember.
`
	require.Len(t, fake.RepeatedSentences(twice), 2)
}

func TestEqualHostsShareOneFindingAndOneCommand(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 5, func(g *fake.Rig) {
		g.UpWith()
		expired := fake.Hosts[:2]
		ca, err := g.PKI().Load()
		require.NoError(g.T, err)
		for i, name := range expired {
			leaf := pki.Leaf{Name: fmt.Sprint("etcd-", i+1), Host: name, Validity: time.Hour}
			pair, err := ca.Issue(rand.Reader, time.Now(), leaf)
			require.NoError(g.T, err)
			g.PutFile(name, config.ServerCertPath, string(pair.CertPEM))
			g.PutFile(name, config.ServerKeyPath, string(pair.KeyPEM))
		}
		g.StopEtcd(expired...)
		time.Sleep(2 * time.Hour)
		text := report.ReportOf(g.Examine()).Format("PROD", false)
		require.Equal(g.T, 1, strings.Count(text, "[tls-expired]"), text)
		require.Equal(g.T, 1, strings.Count(text, "repairMember"), text)
		require.Contains(g.T, text, "repairMember "+strings.Join(expired, ",")+"\n")
	})
}

func TestHostsWithTheSameRemedyShareOneFinding(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Ask("cert_validity: 2d")
		g.UpWith()
		g.StopEtcd(fake.Hosts[:3]...)
		time.Sleep(30 * time.Hour)
		g.Must(maintenance.StartMember{Hosts: fake.Hosts[:3]})
		text := report.ReportOf(g.Examine()).Format("PROD", false)
		require.Equal(g.T, 1, strings.Count(text, "[tls-expiring]"), text)
	})
}

func TestAdviceToRemoveASilentHostNamesTheRisk(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.World.Machines[fake.Hosts[2]].PowerOff()
		g.World.Machines[fake.InfraHost].PowerOff()
		g.Settle()
		manual := map[string]string{}
		for _, d := range fake.Due(g.Examine()) {
			manual[d.Rule.ID] = d.Instructions().String()
		}
		require.Contains(g.T, manual["member-host-unreachable"], "may still be running")
		require.Contains(g.T, manual["host-unreachable"], "may still be running")
	})
}

func TestInterruptedRolloutGetsOneCommand(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ variables, killedAt string }{
		"stopped for a move":      {"etcd_data: /srv/etcd", "start etcd"},
		"lists are not updated":   {"etcd_port: 2179", "update etcdctl.sh"},
		"settings are not loaded": {"etcd_election_timeout: 2000", "restart etcd"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Ask(c.variables)
				g.KillAt(fake.RollOut(), c.killedAt)
				g.Settle()
				text := report.ReportOf(g.Examine()).Format("PROD", false)
				require.Equal(g.T, 1, strings.Count(text, "  run "), text)
				require.Contains(g.T, text, "  run    etcdrill reloadConfig -settings -restart\n")
				require.NotContains(g.T, text, "If the members are right")

				g.Must(fake.RollOut())
				for _, d := range report.ReportOf(g.Examine()).Diagnoses {
					require.Empty(g.T, d.Remedy, d.Message)
				}
			})
		})
	}
}

func TestStatusQuotesNoDefaultForAnInvalidValue(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Ask("etcd_data: /srv/etcd\netcd_election_timeout: 2000")
		g.UpWith()
		g.Ask("etcd_data: srv\netcd_election_timeout: soon")
		for _, d := range report.ReportOf(g.Examine()).Diagnoses {
			require.Equal(g.T, "inventory-error", d.ID, d.Message)
		}
	})
}

func TestOnlyRulesSayThatAChangeIsUnfinished(t *testing.T) {
	t.Parallel()
	note := report.Diagnosis{ID: "disk-check-pending", Severity: advice.SeverityInfo}
	require.Contains(t, report.Report{Diagnoses: []report.Diagnosis{note}}.Text(), "Nothing needs action.")
}

func TestInventoryWarningsNameTheirFile(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "        etcd_foo: 1\n"))
		p, v, err := g.Operator().Runner.Explain(g.T.Context(), g.Create())
		require.NoError(g.T, err)
		require.Contains(g.T, p.Summary(v), g.Inventory()+":11:")
		require.Contains(g.T, report.ReportOf(v).Text(), g.Inventory()+":11:")
	})
}

func TestFindingDoesNotReferToItself(t *testing.T) {
	t.Parallel()
	const wait = "Wait until the host is back."
	diagnosis := func(host, manual string) report.Diagnosis {
		return report.Diagnosis{ID: "gone", Severity: advice.SeverityError, Host: host, Message: host + " is gone", Manual: manual}
	}
	text := report.Report{Diagnoses: []report.Diagnosis{diagnosis("db1", wait), diagnosis("db2", "Call its owner. "+wait)}}.Text()
	require.Contains(t, text, "  first  db1: "+wait+"\n  first  db2: Call its owner. (as above)\n")
	require.NotContains(t, text, "see gone above")
}

func TestCommandsOfSeveralHostsAreNotMerged(t *testing.T) {
	t.Parallel()
	diagnosis := func(host string) report.Diagnosis {
		return report.Diagnosis{ID: "stray", Severity: advice.SeverityError, Host: host, Manual: "End it:\n  ssh " + host + " kill 7"}
	}
	r := report.Report{Diagnoses: []report.Diagnosis{diagnosis("db1"), diagnosis("db2")}}
	text := r.Text()
	require.Contains(t, text, " ssh db1 kill 7\n")
	require.Contains(t, text, " ssh db2 kill 7\n")
}
