package rehearse

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/output"
)

// A release that cannot be built is replaced by the nearest. An upgrade can only be rehearsed
// from the minor version that production runs.
func TestStandInsForEtcd(t *testing.T) {
	for _, c := range []struct {
		production, to string
		want           []string
	}{
		{"3.5.21", "", []string{"3.5.16", machine.EmbeddedVersion()}},
		{"3.5.30", "", []string{"3.5.35", machine.EmbeddedVersion()}},
		{"3.4.30", "", []string{"3.5.16", machine.EmbeddedVersion()}},
		{"3.6.5", "3.7.3", []string{"3.6.16"}},
		{"3.6.5", "3.6.16", []string{"3.6.18"}},
		{"3.4.30", "3.5.35", []string{}},
	} {
		require.Equal(t, c.want, standInsFor(c.production, c.to), "%+v", c)
	}
	var log strings.Builder
	etcds, err := etcdsFor(t.Context(), "/dev/null/none", &log, []string{"3.6.4"}, nil)
	require.NoError(t, err)
	require.Equal(t, machine.EmbeddedVersion(), etcds.standIn["3.6.4"])
	require.Contains(t, log.String(), "warning: production's etcd 3.6.4: it could not be built here")
	_, err = etcdsFor(t.Context(), "/dev/null/none", &log, []string{"3.6.4"}, []string{machine.EmbeddedVersion()})
	require.ErrorContains(t, err, "the twin needs production's etcd 3.6.4")
}

// A twin that plans otherwise than production predicts nothing, not even a violation.
func TestAnotherPlanIsUnknown(t *testing.T) {
	lab := planComparison{inLab: strings.Clone}
	reordered := planOf("stop a", "restart b", "restart a")
	reordered.Steps[0].Holds = true
	require.Zero(t, lab.mismatchOf(lab.compare(planOf("restart a", "restart b"), reordered), ""))
	differs := lab.mismatchOf(lab.compare(planOf("restart a", "restart c"), planOf("restart a", "restart b")), "")
	require.Equal(t, []string{"only in production: restart on c", "only in the twin: restart on b"}, differs.details)
	for _, v := range []result.Verdict{result.Pass, result.Violation} {
		sum := result.Summary{Verdict: v}
		(&rehearsal{mismatch: differs}).compareWithProduction(&sum)
		require.Equal(t, result.Unknown, sum.Verdict)
		require.Contains(t, sum.Text(), "only in the twin: restart on b")
	}
}

// What production would refuse needs no lab, and does not pass.
func TestProductionsRefusalIsShown(t *testing.T) {
	var report strings.Builder
	sum, err := Rehearse(t.Context(), RehearseSpec{Args: []string{"restart", "-rehearse=true"}, LabSpec: LabSpec{Out: t.TempDir(), Report: &report},
		Production: &Production{Preflight: Preflight{Problem: "refused by safeguard quorum", Status: output.ExitRefused, Safeguard: "quorum"}}})
	require.NoError(t, err)
	require.Contains(t, report.String(), "unknown: production would refuse it, so no twin was built\nrefused by safeguard quorum\nnext, ")
	saved, err := judge.Check(t.Context(), sum.Dir)
	require.NoError(t, err)
	require.Equal(t, result.Unknown, saved.Verdict)
	require.Equal(t, "quorum", saved.Refused)
}

func TestUnreachedProductionDoesNotPass(t *testing.T) {
	const verdict = "unknown: production was not reached, so no twin was built\nno host and no member can be reached\n" +
		"next, find out why: etcdrill status\n"
	for target, want := range map[string]string{
		"restart": verdict + "next, or rehearse it on a twin from the inventory alone: etcdrill restart -rehearse -inventoryOnly\n",
		"status":  verdict,
	} {
		var report strings.Builder
		spec := RehearseSpec{Args: []string{target, "-rehearse"}, LabSpec: LabSpec{Out: t.TempDir(), Report: &report}, Production: &Production{}}
		sum, err := Rehearse(t.Context(), spec)
		require.NoError(t, err)
		require.Equal(t, result.Unknown, sum.Verdict)
		_, afterPath, _ := strings.Cut(report.String(), "\n")
		require.Equal(t, want, afterPath)
	}
}

// Flags that refer to the real cluster are not passed to the twin, and the remaining command
// still has an effect.
func TestTwinIsToldNothingOfProduction(t *testing.T) {
	three, _ := rig.BuiltIn()
	for typed, want := range map[string]string{
		"addMember 10.10.10.13 -rehearse=true -notafter=03:00 -expect=cafe": "addMember 10.10.10.13",
		"restart -rehearse -inventoryOnly":                                  "restart",
		"restart -rehearse -lab=container":                                  "restart",
		"clientEnv -rehearse":                                               "clientEnv -install=true",
		"clientEnv -install -rehearse":                                      "clientEnv -install=true",
		"destroyCluster -confirm=c -clean":                                  "destroyCluster -clean",
	} {
		twin, err := newRehearsal(RehearseSpec{Inventory: three, Group: "etcd", Args: strings.Fields(typed)})
		require.NoError(t, err)
		require.Equal(t, want, strings.Join(twin.args, " "), typed)
	}
}

// The report lists the steps of the rehearsed command, and not those of the commands that
// prepare the twin.
func TestTheReportTellsWhatIsRehearsed(t *testing.T) {
	three, _ := rig.BuiltIn()
	for _, typed := range []string{
		"createCluster", "createCluster -clean=true", "destroyCluster", "purgeCluster", "purgeHost 10.10.10.13", "restore /s.db", "snapshot /s.db",
		"addMember 10.10.10.13", "compact -keep=5", "rotateCerts -ca=sign", "rotateCerts -ca=retire", "enableAuth", "clientEnv",
	} {
		twin, err := newRehearsal(RehearseSpec{Inventory: three, Group: "etcd", Args: strings.Fields(typed)})
		require.NoError(t, err)
		phases, err := twin.phases(t.Context(), &execute.Executor{Evidence: judge.Evidence{Summary: &result.Summary{}}})
		require.NoError(t, err)
		var told []string
		for _, step := range append(phases.SetUp, phases.Test...) {
			if r, _ := step.(execute.Invocation); r.Main {
				told = append(told, r.Title())
			}
		}
		require.Len(t, told, 1, typed)
		require.Contains(t, told[0], strings.Fields(typed)[0])
	}
}

func TestRefusedRehearsalOffersItsCommandOnce(t *testing.T) {
	const problem = "refused by safeguard quorum\nLater:   etcdrill restart -rehearse   # when the cause is removed"
	var report strings.Builder
	sum, err := Rehearse(t.Context(), RehearseSpec{
		Args:       []string{"restart", "-rehearse"},
		LabSpec:    LabSpec{Out: t.TempDir(), Report: &report},
		Production: &Production{Preflight: Preflight{Problem: problem, Status: output.ExitRefused}},
	})
	require.NoError(t, err)
	require.True(t, strings.HasSuffix(report.String(), problem+"\n"), report.String())
	require.Len(t, sum.Next, 1, "programs still get it")
}
