package backup

import (
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// fromSurvivors plans a snapshot from the most advanced member, after all remaining data has
// been inspected.
func (p Snapshot) fromSurvivors(v view.View) (plan.Plan, error) {
	needs := []plan.Safeguard{
		guard.NotManagedByKubeadm(),
		guard.VotersAcceptCredentials(),
		guard.ClusterIDAsRecorded(),
		guard.SingleClusterID(),
		oneClusterInData(),
	}
	needs = append(needs, guard.NoClones(v)...)
	for _, name := range view.LastKnownHosts(v) {
		needs = append(needs, walEndKnown(name))
	}
	needs = append(needs, quorumIsLost())
	all := v.Survivors()
	from, ok := chooseDonor(v)
	if !ok {
		if len(all) > 0 { // what is wrong with them is more urgent than what else is missing
			return plan.Plan{}, refuseNoDonor(v)
		}
		for _, n := range needs {
			if err := n.Holds(v); err != nil {
				return plan.Plan{}, plan.AsRefusal(v, n, err)
			}
		}
		return plan.Plan{}, &plan.Refusal{
			Safeguard: safeguard.Survivors,
			Found:     "no host has member data",
			Hint: advice.FirstOf(moveBackHint(v, view.LastKnownHosts(v)...), advice.Say("mount the members' data disks, "+
				"or restore an earlier snapshot: %s", advice.Restore())),
		}
	}
	needs = append(needs, missingDataConfirmed(), noSurvivorAhead(from), hasAllWrites(from))
	var pl plan.Plan
	if from.Serves {
		pl = p.plan(v, plan.SaveSnapshot{To: p.File, From: from.Host, Only: true},
			append(needs, hasApplied(from))...)
	} else {
		pl = p.planReplay(v, from, needs)
	}
	if left := deleteFailedReplays(v, from); len(left) > 0 {
		pl.Stages, pl.ReadOnly = append(pl.Stages,
			plan.Stage{Title: "delete copies on other hosts", Steps: left}), false
	}
	if !pl.Empty() {
		best := slices.IndexFunc(all, func(s view.Survivor) bool { return s.Host == from.Host })
		plan.Warn(&pl, v, describeSurvivors(v, all, best)...)
		plan.WarnOfFollowUp(&pl, v, advice.NewNote("writes that none of these members has are lost").
			Advise("; to create a cluster from the snapshot, run restore with the waivers that status prints"))
	}
	return pl, nil
}

// describeSurvivors describes where each survivor's log ends.
func describeSurvivors(v view.View, all []view.Survivor, best int) (notes []advice.Note) {
	for i, s := range all {
		which := "has a log that ends"
		if i == best {
			which = "is the source of the snapshot: its log ends"
		}
		line := fmt.Sprintf("%s %s at %s, and its commit index is %d", s.Host, which, s.Log.Last, s.Log.Commit)
		if !s.Written.IsZero() {
			line += "; last written " + s.Written.UTC().Format("2006-01-02 15:04:05 MST")
		}
		switch why := step.WhyDonorExcluded(v, s.Host); {
		case why != "" && (step.LogIsAhead(s, all[best]) || hasNewerData(v, s, all[best])):
			line += "; it is not used (" + why + "), and writes that only it has are lost"
		case why != "":
			line += "; it is not used (" + why + ")"
		case hasNewerData(v, all[best], s):
			line += "; it is not used, because it lacks writes that another member has"
		case s.Log.Last.Compare(all[best].Log.Last) > 0:
			line += "; its last entries were never committed, because another member has committed different ones"
		}
		note := advice.Note{Host: s.Host, Details: line}
		if i != best {
			notes = append(notes, note)
			continue
		}
		notes = slices.Insert(notes, 0, note)
		if n := s.Log.Last.Index - min(s.Log.Commit, s.Log.Last.Index); n > 0 {
			notes = append(notes, advice.Notef("the last %d entries of that log are not marked as committed, "+
				"but are kept because they may have been acknowledged", n))
		}
	}
	return notes
}

// replayedFile is the backend that a replay of a survivor's log leaves on its host.
func replayedFile(v view.View, s view.Survivor) string {
	return path.Join(view.ReplayDir(v.Spec(s.Host)),
		fmt.Sprintf("replayed-%x-%x.db", s.Log.Last.Term, s.Log.Last.Index))
}

// replaySafeguards must hold for a survivor's log to be replayed.
func replaySafeguards(v view.View, s view.Survivor) []plan.Safeguard {
	return []plan.Safeguard{
		step.EtcdInstalled(s.Host),
		etcdNotRunning(s.Host),
		roomToReplay(s.Host, replayedFile(v, s)),
	}
}

func deleteReplayDir(spec inventory.Host) plan.Step {
	work := view.ReplayDir(spec)
	return procedure.DeleteDir(plan.StepDeleteWorkDir, spec.Name, work, "delete the copy in "+work)
}

// planReplay returns a plan that replays a member's whole log on a copy of its data, and saves
// the result.
func (p Snapshot) planReplay(v view.View, from view.Survivor, needs []plan.Safeguard) plan.Plan {
	spec := v.Spec(from.Host)
	return step.UnlessDone(plan.Plan{
		Needs: append(needs, replaySafeguards(v, from)...),
		Stages: []plan.Stage{
			procedure.Stage("replay the WAL in a copy of the member's data", p.makeReplayDir(v, from), p.replay(v, from)),
			procedure.Stage("save the snapshot", p.fetchAndVerify(from.Host, replayedFile(v, from), from.Log.Last.Index)),
			procedure.Stage("clean up", deleteReplayDir(spec)),
		},
	}, v)
}

func (p Snapshot) makeReplayDir(v view.View, from view.Survivor) plan.Step {
	h, work := from.Host, view.ReplayDir(v.Spec(from.Host))
	return step.OnHost(plan.StepMakeDir, "create "+work, h,
		host.MakeDir{Path: work, Owner: "root", Group: "root", Mode: 0o700},
		plan.AnyOf(p.saved, guard.IsDirectory(h, work)))
}

func (p Snapshot) replay(v view.View, from view.Survivor) plan.Step {
	h, spec, tail := from.Host, v.Spec(from.Host), datadir.TailOf(from.Log)
	replay := host.ReplayLog{
		Program: v.LayoutOn(spec.Name).Binary,
		DataDir: spec.DataDir,
		Work:    view.ReplayDir(spec),
		Segment: tail.Segment,
		Offset:  tail.Offset,
		Record:  tail.Records,
		Path:    replayedFile(v, from),
	}
	if spec.WALDir != "" {
		replay.WALDir = tail.Dir
	}
	return plan.Step{
		ID:       plan.StepReplayLog,
		Title:    "replay the WAL",
		Host:     h,
		Needs:    replaySafeguards(v, from),
		Act:      plan.On{Host: h, Act: replay},
		Until:    plan.AnyOf(p.saved, procedure.HasSnapshotFile(h, replay.Path)),
		Patience: plan.Saving,
	}
}
