package maintenance

import (
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Defragment returns the unused space in each member's database to the filesystem. It
// defragments one member at a time, and only members where that frees enough space.
// Followers come first; the leader comes last, after a leadership transfer.
//
// A member serves no requests while it rewrites its database, and this cannot be
// cancelled. If the run is killed, the member continues; a rerun finds that it does not
// answer, and waits or refuses.
//
// Only the members in the plan are defragmented. A member reports the space that a
// compaction freed only after its next write, so on an idle cluster one may cross the
// threshold during the run. The run then ends without reaching its goal, and the next run
// does the rest. Compact avoids this by making members update the size.
type Defragment struct {
	// Least is how many bytes a defragmentation must free. Values below LeastEver count as
	// LeastEver.
	Least int64
	Soak  time.Duration // pause between two members
}

// LeastWin is the default for how many bytes a defragmentation must free.
const LeastWin = 100 << 20

// LeastEver is the lower limit for that threshold: even a freshly rewritten database has a
// few dozen kilobytes of unused pages.
const LeastEver = 1 << 20

// minUnusedShare is the fraction of a database that must be unused, unless the database is full.
const minUnusedShare = 0.45

// String implements Procedure.
func (p Defragment) String() string { return "defrag" }

// Traits implements plan.HasTraits.
func (p Defragment) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Awaits:         step.RunningMembersAnswer,
		IgnoresClients: true,
	}
}

// Plan implements Procedure.
func (p Defragment) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	pl := plan.Plan{Needs: guard.ClusterServes(
		guard.NothingPending(),
		guard.InventoryAgrees(),
		procedure.NoAlarmButNoSpace(),
		guard.SameHash(),
		guard.EveryVoterAnswers(),
		guard.VotersKeepUp(),
		versionsDefragmentSafely(),
	)}
	for _, m := range procedure.RollingOrder(v) {
		h := v.HostOf(m)
		plan.Warn(&pl, v, advice.Note{Host: h, Details: p.describeGain(v, m)})
		if p.freesEnough(v.LookOf(m.ID), v) {
			pl.Needs = append(pl.Needs, roomToDefrag(h))
			procedure.AddStages(&pl, procedure.Stage("defragment "+v.MemberName(h), p.memberSteps(v, m, !pl.Empty())...))
		}
	}
	if pl.Empty() {
		pl.Needs = nil
		pl.Reached = []plan.Safeguard{guard.CredentialsValid(), guard.EveryVoterAnswers()}
		return pl, nil
	}
	if len(v.Voters()) < 2 {
		plan.Warn(&pl, v, advice.NewNote("the cluster has only one voter, so it is unavailable during the defragmentation"))
	}
	return pl, nil
}

// minFreed returns how many bytes the defragmentation of a member must free.
func (p Defragment) minFreed() int64 { return max(p.Least, LeastEver) }

// freesEnough reports whether defragmenting a member frees enough space. minUnusedShare does not apply if
// the database is full, or so large that guard.QuotaHasHeadroom refuses.
func (p Defragment) freesEnough(l view.Look, v view.View) bool {
	unused := l.DBSize - view.SizeInUse(v, l)
	if !l.Answers() || unused < p.minFreed() {
		return false
	}
	isSparse := float64(unused) >= minUnusedShare*float64(l.DBSize)
	return isSparse || len(v.Alarms()) > 0 || guard.IsNearQuota(l.DBSize, procedure.QuotaOfMember(v, l))
}

// describeGain describes how much space defragmenting a member would free.
func (p Defragment) describeGain(v view.View, m view.Member) string {
	l := v.LookOf(m.ID)
	used := view.SizeInUse(v, l)
	text := fmt.Sprintf("%s: %s of %s are in use", v.HostOf(m), textfmt.Bytes(used), textfmt.Bytes(l.DBSize))
	switch {
	case !l.Answers():
		return fmt.Sprintf("%s does not answer: %s", v.HostOf(m), textfmt.FirstLine(l.Problem))
	case p.freesEnough(l, v):
		return text + fmt.Sprintf("; defragmenting frees about %s, and the member serves no requests "+
			"meanwhile", textfmt.Bytes(l.DBSize-used))
	}
	return text + fmt.Sprintf("; skipped: defragmenting would free %s, and the minimum is %s and %.0f %%",
		textfmt.Bytes(l.DBSize-used), textfmt.Bytes(p.minFreed()), 100*minUnusedShare)
}

// memberSteps returns the steps that defragment one member. If another member came before it, they
// begin with the soak time.
func (p Defragment) memberSteps(v view.View, m view.Member, followsAnother bool) (steps []plan.Step) {
	h := v.HostOf(m)
	before := v.LookOf(m.ID)
	before.DBUsed = view.SizeInUse(v, before)
	done := p.defragmented(m.ID, before)
	if followsAnother && p.Soak > 0 {
		steps = append(steps, procedure.SoakBeforeChange(h, p.Soak, done))
	}
	if len(v.Voters()) > 1 {
		steps = append(steps, procedure.TransferIfLeader(h, done, defragmentSafeguards(procedure.HasTransferee(h))...))
	}
	return append(steps, defragmentMember(h, m.ID, done), procedure.WaitUntilCaughtUp(h))
}

func defragmentMember(h string, id uint64, done plan.Condition) plan.Step {
	needs := defragmentSafeguards(guard.VotersKeepUp(), guard.NotLeader(id), roomToDefrag(h))
	return plan.Step{
		ID:           plan.StepDefragment,
		Title:        "defragment",
		Host:         h,
		Needs:        needs,
		Act:          plan.DefragMember{Host: h},
		Until:        done,
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}
}

// defragmentSafeguards returns the safeguards that are checked before each change, followed by more.
func defragmentSafeguards(more ...plan.Safeguard) []plan.Safeguard {
	return append(procedure.VotersAgree(guard.NothingPending(), procedure.NoAlarmButNoSpace(), guard.EveryVoterAnswers()), more...)
}

// defragmented holds when a member's database has shrunk by half of the expected amount, or
// when defragmenting it would now free too little. Both are read from the member itself,
// because the reply to the request may be lost and the member continues without the caller.
func (p Defragment) defragmented(id uint64, before view.Look) plan.Condition {
	return func(v view.View) error {
		l := v.LookOf(id)
		switch m, _ := v.ByID(id); {
		case !l.Answers():
			return fmt.Errorf("the member on %s does not answer: %s", v.HostOf(m), textfmt.FirstLine(l.Problem))
		case p.freesEnough(l, v) && l.DBSize > before.DBSize-(before.DBSize-before.DBUsed)/2:
			return fmt.Errorf("the database on %s is %s, of which %s is in use", v.HostOf(m),
				textfmt.Bytes(l.DBSize), textfmt.Bytes(l.DBUsed))
		}
		return nil
	}
}

// versionsDefragmentSafely requires that no member runs a version that applies entries twice after a crash
// during defragmentation.
func versionsDefragmentSafely() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.DefragVersion, func(v view.View) error {
		var all plan.RefusalList
		for _, l := range v.Looks {
			if runs := version.Etcd(l.Version); runs.Has(version.DefragmentsUnsafely) {
				all = append(all, &plan.Refusal{
					Host:   l.Host,
					Found:  "the member runs etcd " + l.Version,
					Needed: "etcd " + version.DefragmentsUnsafely.FixedFor(runs).String() + " or newer (etcd#14685)",
					Hint:   advice.Say("upgrade first: %s", advice.Upgrade("VERSION")),
				})
			}
		}
		return all.OrElse(nil)
	}))
}

// roomToDefrag requires disk space for a second copy of the database.
func roomToDefrag(name string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Disk, func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			return &plan.Refusal{
				Host:   name,
				Found:  fmt.Sprintf("the free disk space cannot be determined: %v", err),
				Needed: "room for a second copy of the database",
				Hint:   advice.Say("restore SSH access to the host, or check the space yourself and add -waive=disk"),
			}
		}
		m, _ := v.At(name)
		l, path := v.LookOf(m.ID), v.Spec(name).DataDir
		d := facts.Dirs[path]
		if d.FreeBytes == 0 && view.IsPermissionProblem(d.Problem) {
			return &view.Hidden{Host: name, Path: path}
		}
		if need := l.DBUsed + l.DBUsed/10; d.FreeBytes < need {
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("%s are free for %s, and the database has %s in use",
					textfmt.Bytes(d.FreeBytes), path, textfmt.Bytes(l.DBUsed)),
				Needed: textfmt.Bytes(need) + ": the size in use plus 10%",
				Hint:   advice.Say("free disk space on the host first"),
			}
		}
		return nil
	}))
}
