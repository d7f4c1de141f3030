package backup

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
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
	// InSeries is set if File is a new name in a directory of backups. Keep is how many stay there; 0 keeps all.
	InSeries bool
	Keep     int
	Prove    bool // restore the snapshot into a throwaway member
}

// String implements Procedure.
func (p Snapshot) String() string {
	s := "snapshot " + p.File
	if p.InSeries {
		s = "snapshot " + filepath.Dir(p.File) + "/"
	}
	if p.Keep > 0 {
		s += fmt.Sprintf(" -keep=%d", p.Keep)
	}
	if p.Prove {
		s += " -prove"
	}
	if p.Survivors {
		s += " -survivors"
	}
	if p.From != "" {
		s += " -from=" + p.From
	}
	return s
}

// Traits implements plan.HasTraits.
func (p Snapshot) Traits() plan.ProcedureTraits { return plan.ProcedureTraits{OnlySaves: true} }

// Asks implements ScopeWidener: it needs the logs of the members that are compared.
func (p Snapshot) Asks(s *view.Scope) {
	s.RaftLogs = p.Survivors
	if p.From != "" {
		s.RaftLogHost = p.From
		s.ChosenSnapshot = p.File
	}
}

// saved holds when the file was saved after the run began.
func (p Snapshot) saved(v view.View) error {
	s := v.Admin.Snapshot
	if s == nil || s.Path != p.File || (!p.InSeries && s.Taken.Before(p.Since)) {
		return errors.New(p.File + " has not been saved yet")
	}
	return nil
}

// Plan implements Procedure.
func (p Snapshot) Plan(v view.View) (plan.Plan, error) {
	hasQuorum := v.Linear && v.Votes().HasQuorum()
	switch {
	case p.Exists && p.saved(v) != nil:
		return plan.Plan{}, &plan.Refusal{
			Safeguard: safeguard.NoOverwriting,
			Found:     fmt.Sprintf("%s already exists", p.File),
			Hint:      advice.Say("give another file name"),
			Show:      advice.Shell(shell.Join("ls", "-l", p.File)),
		}
	case p.From != "":
		return p.fromChosen(v)
	case p.Survivors && !hasQuorum:
		return p.fromSurvivors(v)
	}
	return p.fromQuorum(v)
}

// fromQuorum plans a snapshot from a member that is part of a quorum.
func (p Snapshot) fromQuorum(v view.View) (plan.Plan, error) {
	from, err := step.BestSnapshotSource(v)
	if err != nil {
		if refusal := procedure.FirstRefusal(v, guard.VotersAcceptCredentials()); refusal != nil {
			return plan.Plan{}, refusal
		}
		return plan.Plan{}, &plan.Refusal{
			Safeguard: safeguard.VotersAnswer,
			Found:     err.Error(),
			Hint:      procedure.StatusHint(),
		}
	}
	save := plan.SaveSnapshot{To: p.File, From: v.HostOf(from), Prove: p.Prove, InSeries: p.InSeries, Keep: p.Keep}
	needs := []plan.Safeguard{guard.VotersAcceptCredentials(), guard.ClusterIDAsRecorded(), p.quorumHolds()}
	if isOne := guard.GroupHasOneCluster(); v.Admin.ClusterID == 0 && isOne.Holds(v) != nil { // nothing says which one is meant
		needs = append(needs, isOne)
	}
	return p.plan(v, save, needs...), nil
}

// plan returns a plan that saves and verifies the snapshot.
func (p Snapshot) plan(v view.View, act plan.SaveSnapshot, needs ...plan.Safeguard) plan.Plan {
	pl := plan.Plan{
		Needs:    needs,
		ReadOnly: true,
		Stages:   []plan.Stage{procedure.Stage("save the snapshot", p.saveAndVerify(act))},
	}
	if p.InSeries {
		pl.Stamp = filepath.Base(p.File) // each run has another
	}
	plan.Warn(&pl, v, procedure.V2KeyWarnings(v)...)
	return step.UnlessDone(pl, v)
}

func (p Snapshot) saveAndVerify(save plan.SaveSnapshot) plan.Step {
	title := "save and verify"
	if p.Prove {
		title = "save, verify and prove"
	}
	if p.Keep > 0 {
		title += fmt.Sprintf(", then delete all but the newest %d", p.Keep)
	}
	return plan.Step{
		ID:           plan.StepSnapshot,
		Title:        title,
		Act:          save,
		Until:        p.saved,
		Patience:     plan.Saving,
		WaitsForEtcd: true,
	}
}

// fetchAndVerify copies a database file from a host. index is its last raft index, or zero if unknown.
func (p Snapshot) fetchAndVerify(h, file string, index uint64) plan.Step {
	fetch := plan.BringSnapshot{Host: h, Path: file, To: p.File, Index: index}
	return plan.Step{
		ID:       plan.StepFetchSnapshot,
		Title:    "fetch and verify",
		Host:     h,
		Act:      plan.WithCopyChosen(fetch, p.From != ""),
		Until:    p.saved,
		Patience: plan.Saving,
	}
}

// quorumHolds requires that the cluster has a quorum when the snapshot is taken.
func (p Snapshot) quorumHolds() plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.Quorum,
		WaitsUpTo: plan.Electing,
		Holds: func(v view.View) error {
			n := v.Votes()
			if n.HasQuorum() && v.Linear {
				return nil
			}
			r := plan.Refusal{
				Found:  fmt.Sprintf("%d of %d voters answer", n.Alive(), n.Voters),
				Needed: fmt.Sprintf("%d available voters", view.Quorum(n.Voters)),
				Hint: advice.Say("bring the voters back; if they are permanently lost, save the remaining data: "+
					"%s", advice.Snapshot().With(advice.FlagSurvivors)),
				Permanent: !n.HasQuorum(),
			}
			if n.HasQuorum() {
				r.Found += ", but they do not form a quorum: some are partitioned from the others"
			}
			return &r
		},
	}
}
