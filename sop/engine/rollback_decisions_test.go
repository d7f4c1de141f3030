package engine

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestRollbackYieldsToAnotherRun(t *testing.T) {
	c := changeOnC(editsConf, restarts, func(c *statedir.Change) { c.Failure = &statedir.ChangeFailure{} })
	resume := func(r *stubRun) error {
		r.observer.Run().Lock.Store(nil)
		_, err := r.rollback().undo(t.Context(), C, c, r.view)
		return err
	}
	down := Voters(3).Stop().View()
	require.ErrorContains(t, resume(newStubRun(t, down).recorded(C, c)), editedSince)
	require.ErrorContains(t, resume(newStubRun(t, down)), "another run has dealt with")
	require.ErrorContains(t, resume(newStubRun(t, down).withDamagedRecord()), damagedRecord)
}

func TestUndoBeforeRestart(t *testing.T) {
	otherCommand := func(c *statedir.Change) { c.Procedure = "upgrade" }
	for _, c := range []struct {
		situation string
		view      view.View
		change    statedir.Change
		want      string
	}{
		{"someone has edited our file", Voters(3).View(), changeOnC(editsConf), notRolledBack + editedSince},
		{"the change of another command", Voters(3).View(), changeOnC(editsConf, otherCommand), ""},
		{"nothing was replaced", Voters(3).View(), changeOnC(), ""},
		{"the member has started with the change", Voters(3).Edit(newProcess(C)).View(), changeOnC(editsConf), ""},
	} {
		t.Run(c.situation, func(t *testing.T) {
			outcome, err := newStubRun(t, c.view).recorded(C, c.change).rollback().undoBeforeRestart(t.Context(), C, c.view)
			require.NoError(t, err)
			require.Equal(t, c.want, outcome)
		})
	}
	t.Run("the record is damaged", func(t *testing.T) {
		_, err := newStubRun(t, Voters(3).View()).withDamagedRecord().rollback().undoBeforeRestart(t.Context(), C, Voters(3).View())
		require.ErrorContains(t, err, damagedRecord)
	})
	t.Run("our file cannot be read", func(t *testing.T) {
		r := newStubRun(t, Voters(3).Edit(Unreadable(C, config.ConfPath)).View()).recorded(C, changeOnC(editsConf))
		_, err := r.rollback().undoBeforeRestart(t.Context(), C, r.view)
		require.ErrorContains(t, err, "cannot be read")
		require.NotEmpty(t, r.recordOf(C).Files)
	})
}

const (
	oldDatabase = DataDir + "/member/snap"
	walLink     = DataDir + "/member/wal"
	oldWAL      = "/disk1/wal"
	newWAL      = "/disk2/wal"
)

// copiedOnC records that a rollout has copied a directory, whose last write was an hour ago.
func copiedOnC(from, to string) Change {
	dir := host.Dir{Exists: true, WAL: true, Changed: Now().Add(-time.Hour)}
	return Together(DirOn(C, from, dir), DirOn(C, to, dir), Installation(C, func(in *member.Installation) {
		in.Rollout.Moves = []member.Move{{From: member.Place{Path: from}, To: member.Place{Path: to}}}
		in.Rollout.Copied = map[string]time.Time{to: dir.Changed}
	}))
}

func lastWriteOnC(dir string, at time.Time) Change {
	return DirOn(C, dir, host.Dir{Exists: true, WAL: true, Changed: at})
}

func TestMayLeaveCopy(t *testing.T) {
	const newDatabase = "/srv/etcd/member/snap"
	original := Voters(3).View().HostOrZero(C).Facts.Files[config.ConfPath]
	c := changeOnC(func(c *statedir.Change) { c.Files = []statedir.ReplacedFile{{Path: config.ConfPath, Old: original}} })
	copied := copiedOnC(oldDatabase, newDatabase)
	row := Rows(t, func(v view.View) bool { return mayLeaveCopy(v, C, c) })
	row("it has failed before it wrote to the copy",
		Voters(3).Edit(copied).Set("data-dir", "/srv/etcd", C).Silent(C), true)
	row("it has written to the copy",
		Voters(3).Edit(copied).Set("data-dir", "/srv/etcd", C).Silent(C).Edit(lastWriteOnC(newDatabase, Now())), false)
	row("it serves from the copy", Voters(3).Edit(copied).Set("data-dir", "/srv/etcd", C), false)
	row("it still uses the original", Voters(3).Edit(copied).Silent(C), false)
	row("no rollout moves its data", Voters(3).Set("data-dir", "/srv/etcd", C).Silent(C), false)
}

func TestUndoWALLink(t *testing.T) {
	linked := func(to string) Change { return DirOn(C, DataDir, host.Dir{Exists: true, WALLink: to}) }
	moved := func() *Site {
		return Voters(3).Stop(C).Edit(copiedOnC(oldWAL, newWAL), linked(newWAL))
	}
	notCopied := Installation(C, func(in *member.Installation) { in.Rollout.Copied = nil })
	wayBack := func(v view.View) string {
		for _, a := range undoWALLink(v, C, changeOnC()) {
			switch a := a.(plan.On).Act.(type) {
			case host.LinkDir:
				return "link to " + a.Target
			case host.CopyDir:
				return "copy from " + a.From
			}
		}
		return "none"
	}
	row := Rows(t, wayBack)
	row("the copy is unused", moved(), "link to "+oldWAL)
	row("the link has replaced the original", moved().Edit(copiedOnC(walLink, newWAL)), "copy from "+newWAL)
	row("etcd has written to the copy", moved().Edit(copiedOnC(walLink, newWAL), lastWriteOnC(newWAL, Now())), "none")
	row("etcd runs, and may write to it", moved().UnitIs("activating", C), "none")
	row("the rollout has not made that copy", moved().Edit(notCopied), "none")
	row("the link leads elsewhere", moved().Edit(linked("/disk3/wal")), "none")
	row("only the data directory is a link",
		moved().Edit(linked(""), DirOn(C, walLink, host.Dir{Real: newWAL})), "none")
	row("the move ends the link", moved().Edit(copiedOnC(oldWAL, walLink), linked(oldWAL)), "none")
	row("the original is gone", moved().Edit(DirOn(C, oldWAL, host.Dir{Changed: Now()})), "none")
	row("the original lacks writes", moved().Edit(lastWriteOnC(oldWAL, Now().Add(-2*time.Hour))), "none")
}

func TestRollbackKeepsTheQuorum(t *testing.T) {
	prepare := func(v view.View) (*stubRun, error) {
		r := newStubRun(t, v)
		_, err := r.rollback().prepareRestart(t.Context(), C, changeOnC(), v)
		return r, err
	}
	_, err := prepare(Voters(3).View())
	require.NoError(t, err, "a follower of a healthy cluster")
	_, err = prepare(Voters(3).Stop(B, C).View())
	require.NoError(t, err, "a member that is down")

	r, err := prepare(Voters(3).LedBy(C).Stop(B).View())
	require.ErrorContains(t, err, "would lose the quorum")
	require.Empty(t, r.records, "the leadership is not transferred")
}

func TestUndoActions(t *testing.T) {
	const present, former = "https://" + C + ":2380", "https://" + C + ":7001"
	peerURL := func(url string) func(c *statedir.Change) { return func(c *statedir.Change) { c.PeerURL = url } }
	kept := FactsOf(C, func(f *host.Facts) { f.Programs = map[string]host.Binary{"/usr/bin/etcd-3.7.4": {Version: "3.7.4"}} })
	keep := onC(host.CopyProgram{From: "/usr/bin/etcd", Path: "/usr/bin/etcd-3.7.4"})
	putBack := onC(host.CopyProgram{From: "/usr/bin/etcd-" + EtcdVersion, Path: "/usr/bin/etcd"})
	upgrade := changeOnC(upgradesFrom(EtcdVersion))
	for _, c := range []struct {
		situation string
		view      view.View
		change    statedir.Change
		acts      []plan.Act
		obstacle  string
	}{
		{"a change by someone else", Voters(3).View(), changeOnC(restarts), nil, "it was made outside of this run"},
		{"the member only has to be started", Voters(3).Stop(C).View(), changeOnC(restarts), nil, ""},
		{"a new binary", Voters(3).Edit(binaryOnC("3.7.4")).View(), upgrade, []plan.Act{keep, putBack}, ""},
		{"a new binary that is kept already", Voters(3).Edit(binaryOnC("3.7.4"), kept).View(), upgrade, []plan.Act{putBack}, ""},
		{"a new binary that does not run", Voters(3).Edit(binaryOnC("")).View(), upgrade, []plan.Act{putBack}, ""},
		{"the old binary is back already", Voters(3).View(), upgrade, nil, ""},
		{"a patch release while no member answers", Voters(3).Stop().Edit(binaryOnC("3.7.4")).View(), upgrade, []plan.Act{keep, putBack}, ""},
		{"a member still runs 3.4", Voters(3).Release("3.4.37").Edit(binaryOnC("3.5.35")).View(), changeOnC(upgradesFrom("3.4.37")),
			undoBinary(Voters(3).Edit(binaryOnC("3.5.35")).View(), C, "3.4.37"), ""},
		{"all members have left 3.6", Voters(3).View(), changeOnC(upgradesFrom("3.6.16")), nil, "the way back is"},
		{"all members have left 3.4", Voters(3).Release("3.5.35").View(), changeOnC(upgradesFrom("3.4.37")), nil, "no way back"},
		{"a new peer URL", Voters(3).View(), changeOnC(peerURL(former)),
			[]plan.Act{plan.RestorePeerURL{ID: IDOf(C), Host: C, URL: former}}, ""},
		{"the old peer URL is back already", Voters(3).View(), changeOnC(peerURL(present)), nil, ""},
	} {
		t.Run(c.situation, func(t *testing.T) {
			r := newStubRun(t, c.view)
			r.hosts[C].lookErr = errStub // none of these needs a trial start
			acts, obstacle, err := r.rollback().undoActions(t.Context(), c.view, C, c.change)
			require.NoError(t, err)
			require.Equal(t, c.acts, acts)
			require.Contains(t, obstacle, c.obstacle)
			require.Equal(t, c.obstacle == "", obstacle == "")
		})
	}
	t.Run("a minor release whose trial start fails", func(t *testing.T) {
		r := newStubRun(t, Voters(3).Stop().View())
		r.hosts[C].lookErr = errStub
		_, _, err := r.rollback().undoActions(t.Context(), r.view, C, changeOnC(upgradesFrom("3.6.16")))
		require.ErrorIs(t, err, errStub)
	})
}

func TestOutgrows(t *testing.T) {
	storage := func(downgrading bool) Change {
		return Reports(func(l *view.Look) { l.Storage, l.Downgrading = "3.7.0", downgrading }, A)
	}
	row := Rows(t, func(v view.View) bool { return outgrows(v, changeOnC(upgradesFrom("3.6.16"))) })
	row("every member runs the new version", Voters(3), true)
	row("one still runs the old one", Voters(3).Release("3.6.16", B), false)
	row("the changed member is down", Voters(3).Stop(C), false)
	row("the cluster version has risen",
		Voters(3).Stop(C).Edit(Reports(func(l *view.Look) { l.Cluster = "3.7.0" }, A)), true)
	row("a database has the new format", Voters(3).Stop(C).Edit(storage(false)), true)
	row("a downgrade converts it", Voters(3).Stop(C).Edit(storage(true)), false)
	row("no member answers", Voters(3).Stop(), false)
}

func TestFilesAfterUndo(t *testing.T) {
	const dropIn, unrelated = config.JoinDropInDir + "/more.conf", "/etc/etcd/crl.pem"
	v := Voters(3).Edit(FileOn(C, dropIn, TextFile("[Service]\n"))).View()
	c := statedir.Change{Files: []statedir.ReplacedFile{{Path: dropIn}, {Path: unrelated}, {Path: config.UnitPath}}}
	files := filesAfterUndo(v, C, c).Facts.Files
	require.Empty(t, files[dropIn].Content, "a new drop-in has no effect")
	require.NotContains(t, files, unrelated, "a file that was not read stays unknown")
	require.NotEmpty(t, files[config.UnitPath].Content, "the unit that a new one hides is not known")
}

func TestPendingElsewhere(t *testing.T) {
	namesC := func(v view.View) bool {
		return strings.Contains(newStubRun(t, v).recorded(C, changeOnC(editsConf)).rollback().pendingElsewhere(v, B), C)
	}
	row := Rows(t, namesC)
	row("its files wait for a restart", Voters(3), true)
	row("it has been restarted", Voters(3).Edit(newProcess(C)), false)
}

func TestWhichActionsHaveATrialStart(t *testing.T) {
	stop, start, restart := etcdOnC(host.Stop), etcdOnC(host.Start), etcdOnC(host.Restart)
	for _, c := range []struct {
		situation string
		acts      []plan.Act // the first is the one that may have a trial
		want      bool
	}{
		{"a restart", []plan.Act{restart}, true},
		{"a restart of another service", []plan.Act{haproxyOnC(host.Restart)}, false},
		{"a stop and a start", []plan.Act{stop, start}, true},
		{"a stop for good", []plan.Act{stop}, false},
		{"a member that is removed", []plan.Act{restart, plan.Expel{Host: C}}, false},
		{"a cluster that is replaced", []plan.Act{restart, onC(host.RestoreData{})}, false},
		{"a package comes in between", []plan.Act{stop, onC(host.InstallPackage{}), start}, false},
		{"its data is set aside in between", []plan.Act{stop, onC(host.SetAside{Path: DataDir}), start}, false},
		{"a certificate comes in between", []plan.Act{stop, plan.Install{Host: C, File: view.ServerCert}, start}, false},
		{"a swap of the binary", []plan.Act{onC(host.CopyProgram{Path: config.BinaryPath})}, true},
		{"a copy of another program", []plan.Act{onC(host.CopyProgram{Path: config.EtcdctlPath})}, false},
	} {
		t.Run(c.situation, func(t *testing.T) {
			var steps []plan.Step
			for _, a := range c.acts {
				steps = append(steps, stepOf(a))
			}
			_, isTried := startAfter(planOf(steps...), Voters(3).View(), c.acts[0])
			require.Equal(t, c.want, isTried)
		})
	}
	packaged := OnHost(C, func(h *view.HostView) { h.DefaultCluster.Dir = DataDir })
	_, isTried := startAfter(planOf(stepOf(stop), stepOf(start)), Voters(3).Edit(packaged).View(), stop)
	require.False(t, isTried, "the unused cluster of etcd's package")
}

func TestWhichVersionsAreTriedOnTheData(t *testing.T) {
	row := Rows(t, func(v view.View) bool { return newStubRun(t, v).trials().needsTrialWithData(v, C, EtcdVersion) })
	row("the next minor version", Voters(3).Release("3.6.16"), true)
	row("a patch release", Voters(3).Release("3.7.2"), false)
	row("a learner", Voters(3).Release("3.6.16").Learner(C), false)
	tried := newStubRun(t, Voters(3).Release("3.6.16").View())
	tried.triedData.set(C, EtcdVersion)
	require.False(t, tried.trials().needsTrialWithData(tried.view, C, EtcdVersion), "once is enough")

	row = Rows(t, func(v view.View) bool { return isOtherVersion(v, C, EtcdVersion) })
	row("it runs an older version", Voters(3).Release("3.6.16"), true)
	row("it runs this one", Voters(3), false)
	row("it does not say", Voters(3).Silent(C), false)
}

func TestSafeguardOfAFailedTrial(t *testing.T) {
	require.Equal(t, safeguard.TakesConfiguration, startSafeguard(view.FaultSettings, true).Name)
	require.Equal(t, safeguard.SettingsReadable, startSafeguard(view.FaultSettings, false).Name)
	require.Equal(t, safeguard.SettingsReadable, startSafeguard(view.FaultAccess, true).Name)
}
