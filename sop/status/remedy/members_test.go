package remedy

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestWhetherAMemberMustBeRebuilt(t *testing.T) {
	row := viewtest.RowsOn(t, C, MustRebuild)
	hasPeerElsewhere := func(n *node) { n.Look.Members = []view.Member{{ID: 9, PeerURLs: []string{viewtest.PeerURL(D)}}} }
	row("it is stopped", healthy().Stop(C), false)
	row("it is wiped", healthy().Stop(C).Wipe(C), true)
	row("it is corrupt", healthy().Corrupt(C), true)
	row("it is corrupt, and SSH fails", healthy().Corrupt(C).CutSSH(C), false)
	row("it has never started", healthy().Unstarted(C), false)
	row("no member list has it", wiped(), false)
	row("it has founded a cluster of its own", healthy().Foreign(C), true)
	row("its host serves somebody else's cluster", healthy().Foreign(C).With(hasPeerElsewhere, C), false)
}

func TestHowMembersAreRebuilt(t *testing.T) {
	five := func() *site { return healthy().Add(D, E) }
	row := outlineRows(t, func(v view.View) []advice.Command { return RebuildMembers(v) })
	wrongPeerURL := func(n *node) { n.Entry.PeerURLs = []string{"https://" + C + ":7001"} }
	row("one is wiped", healthy().Stop(C).Wipe(C), "removeMember C; addMember C")
	row("one is only stopped", healthy().Stop(C), "")
	row("there is no quorum", healthy().Stop(B, C).Wipe(C), "")
	row("one is corrupt, and one is wiped",
		five().Corrupt(A).Stop(C).Wipe(C), "removeMember C; removeMember A; addMember C; addMember A")
	row("one is wiped, and one serves another cluster",
		five().Stop(B).Wipe(B).Foreign(C), "stopMember C; removeMember B; removeMember C; addMember B; addMember C")
	row("one has the stopped data of another cluster", healthy().Stop(C).Foreign(C), "removeMember C; addMember C")
	row("one is wiped, and has a wrong peer URL",
		healthy().Stop(C).Wipe(C).With(wrongPeerURL, C), "removeMember 3; removeMember C; addMember C")

	row = outlineRows(t, func(v view.View) []advice.Command { return RebuildMembers(v, C) })
	row("one that is asked for is down", healthy().Stop(C), "removeMember C; addMember C")
	row("one that is asked for serves", healthy(), "")
}

func TestWhenARemovalWaivesOtherDifferences(t *testing.T) {
	row := waiverRows(t, safeguard.InventoryAgrees, func(v view.View) []advice.Command {
		m, _ := v.ByID(4)
		return []advice.Command{RemoveMember(v, m)}
	})
	// The member on D is removed, while C is in the inventory and is no member.
	drifted := func() *site { return healthy().Add(D).Stop(C).Unlist(C) }
	row("there is no other difference", healthy().Add(D).Omit(D), "")
	row("it is a voter outside the inventory", drifted().Omit(D), "all")
	row("it is a learner in the inventory", drifted().Learner(D), "all")
	row("it is a learner outside the inventory", drifted().Learner(D).Omit(D), "")
}

func TestWhichStoppedMembersAreStarted(t *testing.T) {
	row := outlineRows(t, StartStopped)
	row("one is stopped", healthy().Stop(C), "startMember C")
	row("it hangs", healthy().Hang(C), "")
	row("it serves from a container", healthy().UnitIs("inactive", C), "")
	row("its host is lost", healthy().Lose(C), "")
	row("it is wiped", healthy().Stop(C).Wipe(C), "")
	row("it is no member, and only root can read its data", healthy().Stop(C).Unlist(C).NeedRoot(C), "")
}

func calls(targetsAndHosts ...string) (all []advice.Command) {
	for n := 0; n < len(targetsAndHosts); n += 2 {
		all = append(all, advice.Run(advice.TargetName(targetsAndHosts[n]), targetsAndHosts[n+1]))
	}
	return all
}

func TestWhichVotersARemedyRemovesForGood(t *testing.T) {
	after := func(commands []advice.Command) func(string, *site, string) {
		return viewtest.Rows(t, func(v view.View) string { return view.JoinHosts(removedForGood(v, commands)) })
	}
	removal := calls("removeMember", C)
	after(removal)("a voter", healthy(), C)
	after(removal)("a learner", healthy().Learner(C), "")
	after(removal)("a voter whose host is lost", healthy().Lose(C), "")
	after(removal)("a host with a copy of another member's data",
		healthy().Stop(C).Unlist(C).With(func(n *node) { n.SetData(viewtest.ClusterID, 1) }, C), "")
	after(calls("removeMember", C, "addMember", C))("a voter that is added again", healthy(), "")
	after(calls("stopMember", C))("a voter that is only stopped", healthy(), "")
}

func TestWhenARemedyEndsBeforeARefusal(t *testing.T) {
	of := func(commands []advice.Command) func(string, *site, string) {
		return viewtest.Rows(t, func(v view.View) string {
			f := advice.Finding{Advice: advice.Steps{advice.Do(commands...)}}
			if Shorten(&f, v) != nil {
				return "refused"
			}
			return outline(f.Commands())
		})
	}
	five := func() *site { return healthy().Add(D, E) }
	rebuildC := calls("removeMember", C, "addMember", C)
	const shortened = "removeMember C; status"
	cutOff := func(s *site) *site { return s.Dial(C, viewtest.TimedOut, A, B) }
	of(calls("removeMember", C))("nothing would be refused", five().Stop(C).Wipe(C), "removeMember C")
	of(rebuildC)("another voter is down, so none can be added", five().Stop(B, C).Wipe(C), shortened)
	of(rebuildC)("that would cost a voter that has its data", five().Stop(B, C), "refused")
	of(rebuildC)("its own host could not take it again", cutOff(five().Stop(C).Wipe(C)), "refused")
	of(rebuildC)("it is corrupt, and has to go anyway", cutOff(five().Corrupt(C)), shortened)
	of(calls("stopMember", C, "addMember", C))("the first call is no progress", cutOff(five()), "refused")
}
