package procedure

import (
	"cmp"
	"path"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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
	name, file := SnapshotSource(p)
	if p.Survivors {
		return plan.Plan{}, plan.Refuse("valid-host", "", "leave out one of them", "-from names the copy to save, and -survivors picks one")
	}
	if err := checkHosts(v, []string{name}); err != nil {
		return plan.Plan{}, err
	}
	l, hv, own := view.ReportOn(v, name), view.HostOrZero(v, name), view.BackendPath(v.Spec(name).DataDir)
	if file == "" && l.Answers() && !l.Learner {
		return p.plan(v, plan.WithDonorChosen(plan.SaveSnapshot{To: p.File, From: name, Only: true}, true)), nil
	}
	if s := guard.HostsReachable(name); s.Holds(v) != nil {
		return plan.Plan{}, plan.AsRefusal(s, s.Holds(v))
	}
	if file == "" && hv.Log == nil {
		return plan.Plan{}, plan.Refuse("survivors", name, "to save its database without the WAL: snapshot FILE -from="+name+":"+own,
			"the member does not answer, and its WAL cannot be read: %s", cmp.Or(hv.LogProblem, "there is none"))
	}
	if file == "" {
		plan := p.planReplay(v, view.Survivor{Host: name, Log: *hv.Log}, []plan.Safeguard{guard.NotManagedByKubeadm()})
		plan.NoCluster, plan.Subjects = true, []string{name}
		return plan, nil
	}
	fetch := plan.Step{ID: plan.StepFetchSnapshot, Title: "fetch and verify", Host: name, Act: plan.WithCopyChosen(plan.BringSnapshot{Host: name, Path: file, To: p.File}, true), Until: p.saved, Patience: plan.Saving}
	if file == own {
		fetch.Needs = []plan.Safeguard{etcdNotRunning(name)}
	}
	return step.UnlessDone(plan.Plan{ReadOnly: true, Stages: []plan.Stage{{Title: "save the snapshot", Steps: []plan.Step{fetch}}},
		Warnings: []string{"a database file lacks the last writes that were only in the WAL, and has no checksum of its own, so only its structure is verified"},
	}, v), nil
}
