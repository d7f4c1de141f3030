package backup

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// SnapshotSource splits From into a host and the path of a database file, which may be empty.
func SnapshotSource(p Snapshot) (name, file string) {
	if name, file, ok := strings.Cut(p.From, ":/"); ok {
		return name, path.Clean("/" + file)
	}
	return p.From, ""
}

// fromChosen plans a snapshot of the one copy that the user has named. It needs no quorum, and
// the copy may belong to any cluster.
func (p Snapshot) fromChosen(v view.View) (plan.Plan, error) {
	h, file := SnapshotSource(p)
	if p.Survivors {
		return plan.Plan{}, &plan.Refusal{
			Safeguard: safeguard.ValidHost,
			Found:     "-from names the copy to save, and -survivors picks one",
			Hint:      advice.Say("leave out one of them"),
		}
	}
	if err := procedure.CheckHosts(v, []string{h}); err != nil {
		return plan.Plan{}, err
	}
	if l := view.ReportOn(v, h); file == "" && l.Answers() && !l.Learner {
		return p.plan(v, plan.WithDonorChosen(plan.SaveSnapshot{To: p.File, From: h, Only: true}, true)), nil
	}
	if err := procedure.FirstRefusal(v, guard.HostsReachable(h)); err != nil {
		return plan.Plan{}, err
	}
	if file == "" {
		return p.fromStoppedMember(v, h)
	}
	return p.fromDatabaseFile(v, h, file), nil
}

func (p Snapshot) fromStoppedMember(v view.View, h string) (plan.Plan, error) {
	hv := v.HostOrZero(h)
	if hv.Log == nil {
		database := view.BackendPath(v.Spec(h).DataDir)
		hint := advice.Say("to save its database without the WAL: %s",
			advice.Snapshot().WithValue(advice.FlagFrom, h+":"+database))
		return plan.Plan{}, &plan.Refusal{
			Safeguard: safeguard.Survivors, Host: h,
			Found: fmt.Sprintf("the member does not answer, and its WAL cannot be read: %s", cmp.Or(hv.LogProblem, "there is none")),
			Hint:  hint,
		}
	}
	pl := p.planReplay(v, view.Survivor{Host: h, Log: *hv.Log}, []plan.Safeguard{guard.NotManagedByKubeadm()})
	pl.NoCluster = true
	pl.Subjects = []string{h}
	return pl, nil
}

func (p Snapshot) fromDatabaseFile(v view.View, h, file string) plan.Plan {
	fetch := p.fetchAndVerify(h, file, 0)
	if file == view.BackendPath(v.Spec(h).DataDir) {
		fetch.Needs = []plan.Safeguard{etcdNotRunning(h)}
	}
	pl := plan.Plan{ReadOnly: true, Stages: []plan.Stage{procedure.Stage("save the snapshot", fetch)}}
	plan.Warn(&pl, v, advice.NewNote("a database file lacks the last writes that were only in the WAL, "+
		"and has no checksum of its own, so only its structure is verified"))
	return step.UnlessDone(pl, v)
}
