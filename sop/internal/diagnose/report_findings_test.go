package diagnose_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/diagnose"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

func TestLostQuorumIsOneFinding(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[0]].Kill()
		g.World.Machines[fake.Hosts[1]].Kill()
		time.Sleep(6 * time.Second)
		r := diagnose.ReportOf(g.Examine())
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
		r := diagnose.ReportOf(v)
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
	r := diagnose.Report{
		Members:   []diagnose.MemberStatus{{Host: "db1", Role: "dead", Problem: "a: " + raw}},
		Unknown:   []string{"b: " + raw},
		Diagnoses: []diagnose.Diagnosis{{Message: "c: " + raw, Evidence: []string{"d: " + raw}, Manual: "e: " + raw}},
	}
	flat := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	require.NotContains(t, flat(r.Format("", false)), "rpc error")
	require.Equal(t, 5, strings.Count(flat(r.Format("", true)), "rpc error"))
}

func TestRepeatedAdviceIsNamedAndNotDropped(t *testing.T) {
	t.Parallel()
	const stop = "Stop all clients of this cluster."
	diagnosis := func(id, host, manual string) diagnose.Diagnosis {
		return diagnose.Diagnosis{ID: id, Severity: advice.SeverityError, Host: host, Message: "etcd on " + host + " is " + id,
			Cause: "The cause is not known.", Manual: manual, Remedy: []string{"etcdrill repairMember " + host}}
	}
	text := diagnose.WithHosts(diagnose.Report{Voters: 3, Diagnoses: []diagnose.Diagnosis{
		diagnosis("slow", "db1", stop), diagnosis("slow", "db2", stop), diagnosis("full", "db3", stop+" Free space."),
	}}, []string{"db1", "db2", "db3"}).Text()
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
