package sop

import (
	"cmp"
	"path"
	"strings"
)

// source splits From into a host and the path of a database file, which may be empty.
func (p Snapshot) source() (name, file string) {
	if name, file, ok := strings.Cut(p.From, ":/"); ok {
		return name, path.Clean("/" + file)
	}
	return p.From, ""
}

// fromChosen plans a snapshot of the one copy that the user has named. It needs no quorum, and
// the copy may belong to any cluster.
func (p Snapshot) fromChosen(v View) (Plan, error) {
	name, file := p.source()
	if p.Survivors {
		return Plan{}, refuse("valid-host", "", "leave out one of them", "-from names the copy to save, and -survivors picks one")
	}
	if err := v.checkHosts([]string{name}); err != nil {
		return Plan{}, err
	}
	l, hv, own := answerOn(v, name), v.hostView(name), databaseIn(v.Spec(name).DataDir)
	if file == "" && l.Answers() && !l.Learner {
		return p.plan(v, SaveSnapshot{To: p.File, From: name, Only: true, chosen: true}), nil
	}
	if s := reachable(name); s.Holds(v) != nil {
		return Plan{}, refusalOf(s, s.Holds(v))
	}
	if file == "" && hv.Log == nil {
		return Plan{}, refuse("survivors", name, "to save its database without the WAL: snapshot FILE -from="+name+":"+own,
			"the member does not answer, and its WAL cannot be read: %s", cmp.Or(hv.LogProblem, "there is none"))
	}
	if file == "" {
		plan := p.replayed(v, Survivor{Host: name, Log: *hv.Log}, []Safeguard{notKubeadm()})
		plan.NoCluster, plan.Subjects = true, []string{name}
		return plan, nil
	}
	fetch := Step{ID: StepFetchSnapshot, Title: "fetch and verify", Host: name, Act: BringSnapshot{Host: name, Path: file, To: p.File, chosen: true}, Until: p.saved, Patience: Saving}
	if file == own {
		fetch.Needs = []Safeguard{isIdle(name)}
	}
	return Plan{ReadOnly: true, Stages: []Stage{{"save the snapshot", []Step{fetch}}},
		Warnings: []string{"a database file lacks the last writes that were only in the WAL, and has no checksum of its own, so only its structure is verified"},
	}.ifOpen(v), nil
}
