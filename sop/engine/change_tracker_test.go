package engine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestIsServingVoter(t *testing.T) {
	row := Rows(t, func(v view.View) bool { return rules.IsServingVoter(v, C) })
	row("a follower", Voters(3), true)
	row("a learner", Voters(3).Learner(C), false)
	row("a member of another cluster", Voters(3).InOtherCluster(C), false)
	row("a voter without a leader", Voters(3).Partition(C), false)
	row("a voter outside its unit", Voters(3).UnitIs("inactive", C), false)
}

func TestWhichStartsAreTracked(t *testing.T) {
	isTracked := func(r *stubRun, verb host.Verb) bool {
		_, tracked := r.changes().effectOf(r.view, etcdOnC(verb))
		return tracked
	}
	fresh := func(changes ...Change) *stubRun { return newStubRun(t, Voters(3).Edit(changes...).View()) }
	underChange := fresh()
	underChange.states.set(C, changeRecorded)

	require.False(t, isTracked(fresh(), host.Restart), "a restart that changes nothing")
	require.True(t, isTracked(fresh(Touched(C, config.ConfPath)), host.Restart), "someone has edited the configuration")
	require.True(t, isTracked(fresh().recorded(C, changeOnC(editsConf)), host.Restart), "an earlier run has")
	require.True(t, isTracked(fresh().withDamagedRecord(), host.Restart), "an earlier run may have")
	require.True(t, isTracked(underChange, host.Restart), "this run has")
	require.False(t, isTracked(fresh(), host.Start), "a start of a running member")
	require.True(t, isTracked(underChange, host.Start), "a start after a change")
}

func TestStartOfAChangedMemberIsRecordedAsARestart(t *testing.T) {
	r := newStubRun(t, Voters(3).Stop(C).View()).recorded(C, changeOnC(editsConf))
	r.states.set(C, changeRecorded)
	require.NoError(t, r.changes().recordChange(t.Context(), r.view, etcdOnC(host.Start)))
	require.True(t, r.recordOf(C).Restarts)
}

func TestFirstPeerURLIsRecorded(t *testing.T) {
	const original, earlier = "https://" + C + ":2380", "https://" + C + ":7001"
	recordedURL := func(r *stubRun) string {
		require.NoError(t, r.changes().recordChange(t.Context(), r.view, plan.UpdatePeerURL{ID: IDOf(C), Host: C}))
		return r.recordOf(C).PeerURL
	}
	require.Equal(t, original, recordedURL(newStubRun(t, Voters(3).View())))

	twoURLs := Listed(C, func(m *view.Member) { m.PeerURLs = []string{original, earlier} })
	require.Empty(t, recordedURL(newStubRun(t, Voters(3).Edit(twoURLs).View())), "a rollback can put back only one URL")

	again := newStubRun(t, Voters(3).View()).recorded(C, changeOnC(func(c *statedir.Change) { c.PeerURL = earlier }))
	again.states.set(C, changeRecorded)
	require.Equal(t, earlier, recordedURL(again), "a second update")
	require.True(t, replacesAnything(again.recordOf(C)))
}

func TestUpdateOfTheMemberListIsNoForeignEdit(t *testing.T) {
	v := Voters(3).Unlist(B).View()
	present := v.HostOrZero(C).Facts.Files[config.ConfPath]
	refresh := plan.Refresh{Host: C, File: view.Conf}
	for _, c := range []struct {
		situation, path, written string
		digests                  int
	}{
		{"the change has written the file", config.ConfPath, rules.DigestOf(present), 2},
		{"someone has edited it since", config.ConfPath, "1", 1},
		{"the change has written a copy elsewhere", "/etc/etcd/copy", rules.DigestOf(present), 1},
	} {
		t.Run(c.situation, func(t *testing.T) {
			file := statedir.ReplacedFile{Path: c.path, Old: present, Written: []string{c.written}}
			r := newStubRun(t, v).recorded(C, statedir.Change{Files: []statedir.ReplacedFile{file}})
			require.NoError(t, r.changes().recordRefresh(v, refresh))
			require.Len(t, r.recordOf(C).Files[0].Written, c.digests)
		})
	}
	require.ErrorContains(t, newStubRun(t, v).withDamagedRecord().changes().recordRefresh(v, refresh), damagedRecord)
}

func TestWhichNewFilesARollbackRemoves(t *testing.T) {
	v := Voters(3).Edit(FileOn(C, config.ConfPath, host.File{}), FileOn(C, config.UnitPath, host.File{})).View()
	for file, isRemoved := range map[string]bool{
		config.ConfPath:                     false, // the member cannot start without it
		config.UnitPath:                     true,
		config.JoinDropInDir + "/more.conf": true,
	} {
		t.Run(file, func(t *testing.T) {
			var c statedir.Change
			require.NoError(t, newStubRun(t, v).changes().recordFile(t.Context(), &c, v, effect{host: C, file: file}))
			require.Equal(t, isRemoved, len(c.Files) == 1)
		})
	}
}

func TestNothingIsRecordedFromAHostThatFails(t *testing.T) {
	r := newStubRun(t, Voters(3).Edit(Unreadable(C, config.ConfPath)).View())
	_, err := readFile(t.Context(), r.observer, r.view, C, config.ConfPath)
	require.ErrorContains(t, err, "cannot be read")

	r.hosts[C].lookErr = host.ErrUnreachable
	_, err = readFile(t.Context(), r.observer, r.view, C, config.ConfPath)
	require.ErrorIs(t, err, host.ErrUnreachable)
	_, err = r.changes().keepBinary(t.Context(), r.view, C)
	require.ErrorIs(t, err, host.ErrUnreachable)
	require.Empty(t, r.hosts[C].done)
}

func TestOutdatedChangesAreForgotten(t *testing.T) {
	failedAgo := func(d time.Duration) func(c *statedir.Change) {
		return func(c *statedir.Change) { c.Failure, c.Time = &statedir.ChangeFailure{}, Now().Add(-d) }
	}
	restarted := Voters(3).Edit(newProcess(C)).View()
	for _, c := range []struct {
		situation string
		view      view.View
		change    statedir.Change
		isKept    bool
	}{
		{"the member was restarted since", restarted, changeOnC(editsConf), false},
		{"it has not been restarted", Voters(3).View(), changeOnC(editsConf), true},
		{"its rollback is unfinished", restarted, changeOnC(editsConf, failedAgo(time.Minute)), true},
		{"that was long ago", restarted, changeOnC(editsConf, failedAgo(2*time.Hour)), false},
		{"its host is down", Voters(3).CutSSH(C).View(), changeOnC(editsConf), true},
		{"its host is down, and it was removed", Voters(3).CutSSH(C).Unlist(C).View(), changeOnC(editsConf), false},
		{"its host has left the inventory", Voters(3).NotInspected(C).View(), changeOnC(editsConf), false},
	} {
		t.Run(c.situation, func(t *testing.T) {
			r := newStubRun(t, c.view).recorded(C, c.change)
			require.NoError(t, r.changes().forgetOutdated(c.view))
			require.Equal(t, c.isKept, len(r.recordOf(C).Files) == 1)
		})
	}
	own := newStubRun(t, restarted).recorded(C, changeOnC(editsConf))
	own.states.set(C, changePassed)
	require.NoError(t, own.changes().forgetOutdated(restarted))
	require.NotEmpty(t, own.recordOf(C).Files, "this run may still roll it back")
	require.ErrorContains(t, newStubRun(t, restarted).withDamagedRecord().changes().forgetOutdated(restarted), damagedRecord)
}

func TestOnlyARollbackThatTheRunFinishesIsAnnounced(t *testing.T) {
	failed := func(c *statedir.Change) { c.Failure = &statedir.ChangeFailure{} }
	warnings := func(v view.View) int {
		return len(newStubRun(t, v).recorded(C, changeOnC(restarts, failed)).changes().unfinishedRollbackWarnings(v))
	}
	row := Rows(t, warnings)
	row("its host answers", Voters(3), 1)
	row("its host is down", Voters(3).CutSSH(C), 0)
}

func TestWarningsOfChangesWithoutRollback(t *testing.T) {
	const foreign, again = "not from this admin host", "was edited again"
	edited, restart := Voters(3).Edit(Touched(C, config.ConfPath)).View(), etcdOnC(host.Restart)
	for _, c := range []struct {
		situation string
		view      view.View
		act       plan.Act
		change    statedir.Change
		want      string
	}{
		{"an edit by hand", edited, restart, changeOnC(), foreign},
		{"only another service is restarted", edited, haproxyOnC(host.Restart), changeOnC(), ""},
		{"an edit by hand beside our upgrade", edited, restart, changeOnC(upgradesFrom("3.7.2")), foreign},
		{"an edit by hand after ours", edited, restart, changeOnC(editsConf), again},
		{"our file, which only root can read", Voters(3).Edit(Unreadable(C, config.ConfPath)).View(), restart, changeOnC(editsConf), ""},
		{"our upgrade", Voters(3).Edit(binaryOnC("3.7.4")).View(), restart, changeOnC(upgradesFrom(EtcdVersion)), ""},
		{"a package upgrade beside our edit",
			Voters(3).Edit(binaryOnC("3.7.4"), Unreadable(C, config.ConfPath)).View(), restart, changeOnC(editsConf), foreign},
	} {
		t.Run(c.situation, func(t *testing.T) {
			warnings := newStubRun(t, c.view).recorded(C, c.change).changes().noRollbackWarnings(planOf(stepOf(c.act)), c.view)
			if c.want == "" {
				require.Empty(t, warnings)
				return
			}
			require.Len(t, warnings, 1)
			require.Contains(t, warnings[0].Details, c.want)
			require.Equal(t, C, warnings[0].Host)
		})
	}
}

func TestWhichFilesAreTracked(t *testing.T) {
	for file, want := range map[string]bool{
		config.ConfPath:                     true,
		config.JoinDropInDir + "/more.conf": true,
		config.JoinDropInPath:               false, // it is only for the first start
		"/etc/motd":                         false,
	} {
		t.Run(file, func(t *testing.T) {
			r := newStubRun(t, Voters(3).View())
			_, isTracked := r.changes().effectOf(r.view, onC(host.WriteFile{Path: file}))
			require.Equal(t, want, isTracked)
		})
	}
}
