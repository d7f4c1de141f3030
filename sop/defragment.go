package sop

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/version"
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

// leastShare is the fraction of a database that must be unused, unless the database is full.
const leastShare = 0.45

// String implements Procedure.
func (p Defragment) String() string { return "defrag" }

func (p Defragment) traits() procedureTraits { return procedureTraits{ignoresClients: true} }

// Plan implements Procedure.
func (p Defragment) Plan(v View) (Plan, error) {
	if !v.Exists() {
		return Plan{}, v.nobody("to diagnose the cluster: status")
	}
	plan := Plan{Needs: []Safeguard{
		inventorySound(), notKubeadm(), mayAdminister(), quorate(), oneCluster(), sameCluster(), sameList(), nothingPending(), inventoryAgrees(),
		onlyFull(), sameHash(), everyVoterAnswers(), votersKeepUp(), soundDefrag(),
	}}
	for _, m := range v.rollingOrder() {
		h := v.HostOf(m)
		plan.Warnings = append(plan.Warnings, p.wins(v, m))
		if p.pays(v.LookOf(m.ID), v) {
			plan.Needs = append(plan.Needs, roomToDefrag(h))
			plan.Stages = append(plan.Stages, Stage{"defragment " + v.MemberName(h), p.member(v, m, len(plan.Stages) > 0)})
		}
	}
	if n := len(v.Voters()); n < 2 && len(plan.Stages) > 0 {
		plan.Warnings = append(plan.Warnings, "the cluster has only one voter, so it is unavailable during the defragmentation")
	}
	if plan.Empty() {
		return Plan{Warnings: plan.Warnings, Reached: []Safeguard{mayAdminister(), everyVoterAnswers()}}, nil
	}
	return plan, nil
}

// Awaits implements Awaiter: it waits for a member that is still defragmenting after an
// interrupted run.
func (p Defragment) Awaits(v View) error { return runningAnswer(v) }

// least returns how many bytes the defragmentation of a member must free.
func (p Defragment) least() int64 { return max(p.Least, LeastEver) }

// pays reports whether defragmenting a member frees enough space. leastShare does not apply if
// the database is full, or so large that quotaHeadroom refuses.
func (p Defragment) pays(l Look, v View) bool {
	unused := l.DBSize - l.DBUsed
	return l.Answers() && unused >= p.least() && (float64(unused) >= leastShare*float64(l.DBSize) || len(v.Alarms()) > 0 || crowded(l.DBSize, v.quotaOfMember(l)))
}

// wins describes how much space defragmenting a member would free.
func (p Defragment) wins(v View, m Member) string {
	l := v.LookOf(m.ID)
	text := fmt.Sprintf("%s: %s of %s are in use", v.HostOf(m), Bytes(l.DBUsed), Bytes(l.DBSize))
	switch {
	case !l.Answers():
		return fmt.Sprintf("%s does not answer: %s", v.HostOf(m), short(l.Problem))
	case p.pays(l, v):
		return text + fmt.Sprintf("; defragmenting frees about %s, and the member serves no requests meanwhile", Bytes(l.DBSize-l.DBUsed))
	}
	return text + fmt.Sprintf("; skipped: defragmenting would free %s, and the minimum is %s and %.0f %%", Bytes(l.DBSize-l.DBUsed), Bytes(p.least()), 100*leastShare)
}

// member returns the steps that defragment one member. If another member came before it, they
// begin with the soak time.
func (p Defragment) member(v View, m Member, another bool) []Step {
	h := v.HostOf(m)
	before := v.LookOf(m.ID)
	done := p.defragmented(m.ID, before)
	var steps []Step
	if another && p.Soak > 0 {
		steps = append(steps, Step{ID: StepSoak, Title: "soak", Host: h, Until: done, Rest: p.Soak, Patience: Settling, Longer: p.Soak})
	}
	needs := func(more ...Safeguard) []Safeguard {
		return slices.Concat([]Safeguard{quorate(), oneCluster(), sameList(), nothingPending(), onlyFull(), everyVoterAnswers()}, more)
	}
	if len(v.Voters()) > 1 {
		steps = append(steps, handOver(h, done, needs(hasHeir(h))...))
	}
	return append(steps,
		Step{ID: StepDefragment, Title: "defragment", Host: h, Act: DefragMember{Host: h}, Until: done, Patience: Starting, Etcd: true,
			Needs: needs(canRestart(h), votersKeepUp(), notLeading(m.ID), roomToDefrag(h))},
		Step{ID: StepWaitMember, Title: "wait until the member answers", Host: h, Until: All(answers(h), hasLeader, keptUp(h)), Patience: Starting, Etcd: true},
	)
}

// defragmented holds when a member's database has shrunk by half of the expected amount, or
// when defragmenting it would now free too little. Both are read from the member itself,
// because the reply to the request may be lost and the member continues without the caller.
func (p Defragment) defragmented(id uint64, before Look) Condition {
	return func(v View) error {
		l := v.LookOf(id)
		switch m, _ := v.ByID(id); {
		case !l.Answers():
			return fmt.Errorf("the member on %s does not answer: %s", v.HostOf(m), short(l.Problem))
		case p.pays(l, v) && l.DBSize > before.DBSize-(before.DBSize-before.DBUsed)/2:
			return fmt.Errorf("the database on %s is %s, of which %s is in use", v.HostOf(m), Bytes(l.DBSize), Bytes(l.DBUsed))
		}
		return nil
	}
}

// onlyFull allows no alarm other than NOSPACE, which compaction and defragmentation remedy.
func onlyFull() Safeguard {
	s := noAlarm()
	s.Holds = func(v View) error {
		for _, a := range v.Alarms() {
			if !strings.Contains(a, "NOSPACE") {
				return &Refusal{Found: "alarm raised: " + a, Needed: "no alarm other than NOSPACE", Hint: "find the corrupt member first: alarm:list"}
			}
		}
		return nil
	}
	return s
}

// soundDefrag requires that no member runs a version that applies entries twice after a crash
// during defragmentation.
func soundDefrag() Safeguard {
	return waivable(Safeguard{Name: "defrag-version", Show: "etcdctl endpoint status --cluster -w table",
		Holds: func(v View) error {
			var all refusals
			for _, l := range v.Looks {
				if is, ok := version.Parse(l.Version); ok && is.Line() == "3.5" && is.Before(3, 5, 6) {
					all = append(all, &Refusal{Host: l.Host, Found: "the member runs etcd " + l.Version, Needed: "etcd 3.5.6 or newer (etcd#14685)", Hint: "upgrade first: upgrade VERSION"})
				}
			}
			return all.or(nil)
		}})
}

// roomToDefrag requires disk space for a second copy of the database.
func roomToDefrag(name string) Safeguard {
	return waivable(Safeguard{Name: "disk", Show: "df -h DATA",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return &Refusal{Host: name, Found: fmt.Sprintf("the free disk space cannot be determined: %v", err), Needed: "room for a second copy of the database",
					Hint: "restore SSH access to the host, or check the space yourself and add -waive=disk"}
			}
			m, _ := v.At(name)
			l, path := v.LookOf(m.ID), v.Spec(name).DataDir
			d := facts.Dirs[path]
			if d.FreeBytes == 0 && lacksRights(d.Problem) {
				return &Hidden{Host: name, Path: path}
			}
			if need := l.DBUsed + l.DBUsed/10; d.FreeBytes < need {
				return &Refusal{Host: name, Found: fmt.Sprintf("%s are free for %s, and the database has %s in use", Bytes(d.FreeBytes), path, Bytes(l.DBUsed)),
					Needed: Bytes(need) + ": the size in use plus 10%", Hint: "free disk space on the host first"}
			}
			return nil
		}})
}

// DefragMember defragments the member on a host.
type DefragMember struct{ Host string }

func (a DefragMember) String() string { return "defragment the member on " + a.Host }

// ByHand implements Act.
func (a DefragMember) ByHand(v View) []string {
	return []string{shell.Sprintf("ETCDCTL_ENDPOINTS=%s etcdctl --command-timeout=30m defrag", v.ClientURL(a.Host))}
}

func (s *Site) defragment(ctx context.Context, a DefragMember, v View) (string, error) {
	m, ok := v.At(a.Host)
	if !ok {
		return "", fmt.Errorf("%s is not on the member list", v.PeerURL(a.Host))
	}
	c, err := s.conn(ctx, v.LookOf(m.ID).Endpoint)
	if err != nil {
		return "", err
	}
	return "", c.Defragment(ctx)
}
