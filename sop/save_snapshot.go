package sop

import (
	"errors"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

// Snapshot saves a backup to a file and verifies it. Its goal is a file that was saved
// after the run began.
//
// The snapshot comes from a follower that is part of a quorum. Without a quorum, and only
// on request, it compares the remaining data of running and stopped members, and uses the
// most advanced one (see snapshot_survivors.go).
type Snapshot struct {
	File   string // absolute path
	Since  time.Time
	Exists bool // the file already existed; it is never overwritten
	// Survivors takes the snapshot without a quorum, from the most advanced data.
	Survivors bool
	// From names the one copy to save: HOST for the member on a host, running or stopped, or
	// HOST:PATH for a database file there.
	From string
}

// String implements Procedure.
func (p Snapshot) String() string {
	s := "snapshot " + p.File
	if p.Survivors {
		s += " -survivors"
	}
	if p.From != "" {
		s += " -from=" + p.From
	}
	return s
}

func (p Snapshot) traits() procedureTraits { return procedureTraits{onlySaves: true} }

// Asks implements ScopeWidener: it needs the logs of the members that are compared.
func (p Snapshot) Asks(s *Scope) {
	if s.Logs = p.Survivors; p.From != "" {
		s.logOn, s.snapshot = p.From, p.File
	}
}

// saved holds when the file was saved after the run began.
func (p Snapshot) saved(v View) error {
	if s := v.Admin.Snapshot; s == nil || s.Path != p.File || s.Taken.Before(p.Since) {
		return errors.New(p.File + " has not been saved yet")
	}
	return nil
}

// Plan implements Procedure.
func (p Snapshot) Plan(v View) (Plan, error) {
	if p.Exists && p.saved(v) != nil {
		r := refuse("no-overwriting", "", "give another file name", "%s already exists", p.File)
		r.Show = shell.Join("ls", "-l", p.File)
		return Plan{}, r
	}
	if p.From != "" {
		return p.fromChosen(v)
	}
	if p.Survivors && !(v.Linear && v.Votes().HasQuorum()) {
		return p.fromSurvivors(v)
	}
	from, err := v.snapshotFrom()
	if err != nil {
		if auth := votersAdmit(); auth.Holds(v) != nil {
			return Plan{}, refusalOf(auth, auth.Holds(v))
		}
		return Plan{}, refuse("voters-answer", "", "to diagnose the cluster: status", "%v", err)
	}
	return p.plan(v, SaveSnapshot{To: p.File, From: v.HostOf(from)}, votersAdmit(), sameCluster(), p.quorate()), nil
}

// plan returns a plan that saves and verifies the snapshot.
func (p Snapshot) plan(v View, act SaveSnapshot, needs ...Safeguard) Plan {
	return Plan{
		Needs:    needs,
		ReadOnly: true,
		Stages: []Stage{{"save the snapshot", []Step{
			{ID: StepSnapshot, Title: "save and verify", Act: act, Until: p.saved, Patience: Saving, Etcd: true},
		}}},
	}.ifOpen(v)
}

// quorate requires that the cluster has a quorum when the snapshot is taken.
func (p Snapshot) quorate() Safeguard {
	return Safeguard{Name: "quorum", Show: "etcdctl endpoint health --cluster", Passing: Electing,
		Holds: func(v View) error {
			n, unheard := v.Votes(), ""
			if n.HasQuorum() {
				if v.Linear {
					return nil
				}
				unheard = ", but they do not form a quorum: some are partitioned from the others"
			}
			return &Refusal{certain: !n.HasQuorum(), Found: fmt.Sprintf("%d of %d voters answer%s", n.Alive(), n.Voters, unheard), Needed: fmt.Sprintf("%d available voters", Quorum(n.Voters)),
				Hint: "bring the voters back; if they are permanently lost, save the remaining data: snapshot FILE -survivors"}
		}}
}
