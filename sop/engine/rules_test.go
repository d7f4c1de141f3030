package engine

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestRulesComeAfterThoseTheyNeed(t *testing.T) {
	var earlier []string
	row := func(name string, after []string) {
		require.NotContains(t, earlier, name)
		require.Subset(t, earlier, after, "rules before %q", name)
		earlier = append(earlier, name)
	}
	for _, rule := range rules.PlanRules() {
		row(rule.Name, rule.After)
		require.Equal(t, rule.InRollback == 0, rule.NotInRollback != "", "%q applies to a rollback, or says why not", rule.Name)
	}
	earlier = nil
	for _, rule := range (&run{}).actionRules(view.Scope{}) {
		row(rule.name, rule.after)
	}
}

// Each row is refused as a step, in a batch and in a rollback, unless the table exempts a rollback.
func TestEveryActionPassesTheGate(t *testing.T) {
	mkdir := onC(host.MakeDir{Path: "/dir"})
	for _, c := range []struct {
		situation  string
		site       *Site
		act        plan.Act
		prepare    func(r *stubRun)
		want       string
		inRollback bool
	}{
		{"the lock is lost", Voters(3), mkdir, func(r *stubRun) { r.observer.Run().Lock.Store(nil) }, "the lock was lost", true},
		{"the time is over", Voters(3), mkdir, func(r *stubRun) { r.NotAfter = Now().Add(-time.Second) }, "-notAfter", false},
		{"the member has no data", Voters(3).Stop(C).Wipe(C), etcdOnC(host.Start), nil, "member-data", true},
		{"Patroni stops with etcd", Voters(3).Edit(UnitOn(C, func(u *host.Unit) {
			u.Dependents = []host.Dependent{{Name: config.PatroniUnit, Directive: "Requires", On: config.UnitName, Runs: true}}
		})), etcdOnC(host.Stop), nil, "dependent-units", true},
	} {
		s := numberedStep{Step: stepOf(c.act)}
		s.Until = notDone
		ways := map[string]func(r *stubRun, ctx context.Context) error{
			"step": func(r *stubRun, ctx context.Context) error { return r.runStep(ctx, s) },
			"batch": func(r *stubRun, ctx context.Context) error {
				return r.runBatch(ctx, append(batchOf(notDone), s), false)
			},
			"rollback": func(r *stubRun, ctx context.Context) error { return r.applyUndo(ctx, r.view, C, c.act) },
		}
		for way, send := range ways {
			t.Run(c.situation+"/"+way, func(t *testing.T) {
				r := newStubRun(t, c.site.View())
				r.lockedAt = Now().Add(-time.Second) // so that the view is fresh
				if c.prepare != nil {
					c.prepare(r)
				}
				err := send(r, t.Context())
				if way == "rollback" && !c.inRollback {
					require.NoError(t, err)
					require.Len(t, r.hosts[C].done, 1)
					return
				}
				require.ErrorContains(t, err, c.want)
				require.Empty(t, r.hosts[C].done)
			})
		}
	}
}

func TestWhichActionsNeedTheLock(t *testing.T) {
	row := func(situation string, site *Site, change func(r *run), want bool) {
		r := newStubRun(t, site.View())
		r.observer.Run().Lock.Store(nil)
		change(r.run)
		err := r.checkLock(t.Context(), []numberedStep{{}})
		require.Equal(t, want, err != nil, "%s: %v", situation, err)
	}
	row("a step during an election", Voters(3).Unconfirmed(), func(*run) {}, true)
	row("a plan without a cluster", Voters(3), func(r *run) { r.plan.NoCluster = true }, true)
	row("one that only reads", Voters(3), func(r *run) { r.plan.ReadOnly = true }, false)
}

func TestOnlyARepairSkipsTheWAL(t *testing.T) {
	r := newStubRun(t, Voters(3).View())
	require.False(t, r.stepsNeedNoWAL())
	r.observer.Run().OnlyRepairs = true
	require.True(t, r.stepsNeedNoWAL())
}

func TestRollbackRestartsNoMemberAtTheCostOfTheQuorum(t *testing.T) {
	r := newStubRun(t, Voters(3).Stop(B).View())
	require.ErrorContains(t, r.applyUndo(t.Context(), r.view, C, etcdOnC(host.Restart)), "would lose the quorum")
	require.NoError(t, r.applyUndo(t.Context(), r.view, C, onC(host.MakeDir{Path: "/dir"})))
}

func TestWhichEarlierSettingsARollbackStartsWith(t *testing.T) {
	row := func(situation, setting string, now *Site, want string, edits ...func(*statedir.Change)) {
		t.Run(situation, func(t *testing.T) {
			key, _, _ := strings.Cut(setting, " ")
			present := string(now.View().HostOrZero(C).Facts.Files[config.ConfPath].Content)
			earlier := strings.ReplaceAll(present, "\n"+key, "\n#"+key) + setting + "\n"
			c := changeOnC(slices.Concat([]func(*statedir.Change){restarts}, edits)...)
			c.Files = []statedir.ReplacedFile{{Path: config.ConfPath, Old: TextFile(earlier)}}
			r := newStubRun(t, now.View())
			obstacle, err := r.rollback().whyRulesForbid(t.Context(), r.view, undo{host: C, change: c})
			require.NoError(t, err)
			require.Contains(t, obstacle, want)
			require.Equal(t, want == "", obstacle == "", obstacle)
		})
	}
	const smallQuota, lostAddress = "quota-backend-bytes: 1024", "listen-client-urls: https://192.0.2.1:2379"
	row("the database has outgrown the earlier quota", smallQuota, Voters(3), "would raise NOSPACE")
	row("and the member is stopped", smallQuota, Voters(3).Stop(C), "would raise NOSPACE")
	row("the member has just run with that quota", smallQuota, Voters(3).Set("quota-backend-bytes", "1024", C).Stop(C), "")
	row("the member is not restarted", smallQuota, Voters(3), "", func(c *statedir.Change) { c.Restarts = false })
	row("the host has lost an earlier address", lostAddress, Voters(3), "does not have the address")
	row("and the member is down anyway", lostAddress, Voters(3).Stop(C), "")
	row("the change was a new port", "listen-client-urls: https://"+C+":2179", Voters(3), "")
}

func TestTrialStartClaimsOnlyTheRollbacksThatItSees(t *testing.T) {
	r := newStubRun(t, Voters(3).View()).withDamagedRecord()
	require.Contains(t, r.trials().tryOtherChanges(t.Context(), r.view, []string{C}), "The files on "+C+" may still be changed")
	r = newStubRun(t, Voters(3).View())
	require.Empty(t, r.trials().tryOtherChanges(t.Context(), r.view, []string{C}), "nothing was replaced there")
	require.Empty(t, r.recorded(C, changeOnC(editsConf)).trials().tryOtherChanges(t.Context(), r.view, []string{C}), "the change stays")
}

func TestLockOfARollbackWhileEtcdIsSilent(t *testing.T) {
	mkdir := onC(host.MakeDir{Path: "/dir"})
	undoWith := func(site *Site, c statedir.Change, prepare func(l *observe.RunLock)) (sent []string, err error) {
		r := newStubRun(t, site.View()).recorded(C, c)
		file, err := os.Create(filepath.Join(t.TempDir(), "lock"))
		require.NoError(t, err)
		defer file.Close()
		l := &observe.RunLock{File: file, Lease: 1}
		r.observer.Run().Lock.Store(l)
		prepare(l)
		err = r.applyUndo(t.Context(), r.view, C, mkdir, mkdir)
		for _, a := range r.hosts[C].done {
			sent = append(sent, a.String())
		}
		return sent, err
	}
	asItIs := func(*observe.RunLock) {}
	claim, made := host.Claim{}.String(), mkdir.Act.String()

	sent, err := undoWith(Voters(3).Stop(C), changeOnC(restarts), asItIs)
	require.NoError(t, err)
	require.Equal(t, []string{claim, made, made}, sent, "the run locks the host of the member that it has stopped, once")

	sent, _ = undoWith(Voters(3).Stop(C), changeOnC(restarts), func(l *observe.RunLock) { l.Lease = 0 })
	require.Equal(t, []string{claim, made, made}, sent, "so does a run without the key")

	sent, err = undoWith(Voters(3).Stop(C), changeOnC(restarts), func(l *observe.RunLock) { l.MarkLost(errStub) })
	require.ErrorIs(t, err, observe.ErrLockLost)
	require.Empty(t, sent)

	_, err = undoWith(Voters(3), changeOnC(restarts), asItIs)
	require.ErrorContains(t, err, "check the lock", "the member serves")
	_, err = undoWith(Voters(3).Stop(C), changeOnC(), asItIs)
	require.ErrorContains(t, err, "check the lock", "somebody else has stopped it")

	r := newStubRun(t, Voters(3).Stop(C).View())
	r.observer.Run().Lock.Store(nil)
	require.ErrorIs(t, r.locker().checkOrClaim(t.Context(), r.view, C), observe.ErrLockLost)
}

func TestWhichStopsAreUndone(t *testing.T) {
	row := func(situation string, site *Site, state changeState, want bool) {
		r := newStubRun(t, site.View()).recorded(C, changeOnC(restarts)).withoutObservations()
		r.states.set(C, state)
		_, err := r.changes().undoOwnStops(t.Context(), r.view, errStub) // a rollback fails at its first observation
		require.Equal(t, want, err != nil, situation)
	}
	row("it is stopped", Voters(3).Stop(C), changeRecorded, true)
	row("the stop has left its unit failed", Voters(3).UnitIs("failed", C).Edit(newProcess(C)), changeRecorded, true)
	row("it is still stopping", Voters(3).UnitIs("deactivating", C), changeRecorded, true)
	row("the stop has failed", Voters(3), changeRecorded, false)
	row("its host is down", Voters(3).Lose(C), changeRecorded, false)
	row("the start has failed", Voters(3).Stop(C), changeUnchecked, true)
	row("it was started, and has exited", Voters(3).UnitIs("failed", C).Edit(newProcess(C)), changeUnchecked, false)
	row("somebody has stopped it since it passed", Voters(3).Stop(C), changePassed, false)
	require.False(t, isLeftStopped(Voters(3).Stop(C).View(), C, changeOnC()), "the run has only changed its files")
}

func TestWhichRefusedRerunsUndoAStop(t *testing.T) {
	undoes := func(site *Site, failed error) bool {
		r := newStubRun(t, site.View()).recorded(C, changeOnC(restarts)).withoutObservations()
		r.states.set(C, changeRecorded)
		return strings.Contains(r.failBeforeSteps(t.Context(), failed).Error(), "rollback")
	}
	refusal := &plan.Refusal{Found: "no quorum"}
	require.True(t, undoes(Voters(3).Stop(B, C).Leaderless(), refusal))
	require.False(t, undoes(Voters(3).Stop(C), refusal), "the cluster serves, so the refusal changes nothing")
	require.False(t, undoes(Voters(3).Stop(B, C).Leaderless(), ErrPlanChanged))
}

func TestInterruptedRunNamesItsCommand(t *testing.T) {
	names := func(edits ...func(*statedir.Change)) bool {
		r := newStubRun(t, Voters(3).Stop(C).View()).recorded(C, changeOnC(edits...))
		r.states.set(C, changeRecorded)
		_, err := r.changes().rollBackFailedMembers(canceled(), r.view, errStub)
		require.ErrorIs(t, err, errStub)
		return strings.Contains(err.Error(), "etcd on "+C+" stays stopped, and a command may still run")
	}
	require.True(t, names(restarts, runsCommand))
	require.False(t, names(restarts))
	require.False(t, names(runsCommand))
}

func runsCommand(c *statedir.Change) { c.Commands = true }
