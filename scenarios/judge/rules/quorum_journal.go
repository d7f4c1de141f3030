package rules

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
)

// A voterChange turns the list of voters into the next one.
type voterChange struct {
	At, Checked time.Time
	Apply       func(voters []string) []string
	MovedTo     map[string]string // see quorum.Membership
}

// votersBecome returns the Apply of a voterChange that replaces all voters.
func votersBecome(voters []string) func([]string) []string {
	return func([]string) []string { return voters }
}

// memberships applies changes in the order of their times.
func memberships(first quorum.Membership, changes []voterChange) []quorum.Membership {
	slices.SortStableFunc(changes, func(a, b voterChange) int { return a.At.Compare(b.At) })
	first.Voters = slices.Sorted(slices.Values(first.Voters))
	all := []quorum.Membership{first}
	for _, c := range changes {
		was := all[len(all)-1].Voters
		if now := slices.Compact(slices.Sorted(slices.Values(c.Apply(slices.Clone(was))))); !slices.Equal(now, was) {
			all = append(all, quorum.Membership{At: c.At, Checked: c.Checked, Voters: now, MovedTo: c.MovedTo})
		}
	}
	return all
}

// readJournalInto adds the stops that a procedure made, and returns its changes of the voters.
// Only a confirmed action counts.
func readJournalInto(t *quorum.Timeline, o check.Operator) (changes []voterChange) {
	reason := quorum.Stopped
	if o.WholeCluster {
		reason = quorum.Rebuilt
	}
	runsAgain := func(host string, at time.Time) {
		for i := range t.Stops {
			if s := &t.Stops[i]; s.Host == host && s.To.IsZero() {
				s.To = at
			}
		}
	}
	recorded, sent := map[int]check.Record{}, map[int]time.Time{} // by step
	var restarting []string
	for _, r := range o.Records {
		action, acts := recorded[r.Step]
		switch {
		case r.State == check.Recorded && r.Effect != "":
			recorded[r.Step], sent[r.Step] = r, r.At
			continue
		case r.State == check.Sent:
			sent[r.Step] = r.At
			continue
		case r.State != check.Done && r.State != check.Skipped:
			continue
		case !acts && slices.Contains(restarting, r.Host): // the step that waits for the member
			runsAgain(r.Host, r.At)
			restarting = slices.DeleteFunc(restarting, func(h string) bool { return h == r.Host })
			continue
		case r.State == check.Skipped:
			continue
		}
		host, at := action.Host, sent[r.Step]
		stop := quorum.Stop{From: at, Host: host, Checked: action.At, Reason: reason}
		switch action.Effect {
		case check.Promotes:
			changes = append(changes, voterChange{At: at, Checked: action.At, Apply: func(voters []string) []string { return append(voters, host) }})
		case check.RemovesMember:
			changes = append(changes, voterChange{At: at, Checked: action.At, Apply: func(voters []string) []string {
				return slices.DeleteFunc(voters, func(h string) bool { return h == host })
			}})
		case check.RestartsMember:
			t.Stops, restarting = append(t.Stops, stop), append(restarting, host)
		case check.StopsMember:
			t.Stops = append(t.Stops, stop)
		case check.StartsMember:
			t.Stops = append(t.Stops, stop) // it has no length, and ends the effect of a crash
			runsAgain(host, at)
		default:
		}
	}
	for _, host := range restarting {
		runsAgain(host, o.Ended)
	}
	// A run that has reached its goal also settles the actions that a killed run left open.
	hasReachedGoal := !o.Script && !o.Killed && o.Status == 0
	if hasReachedGoal && (o.WholeCluster || !slices.Equal(o.Before, o.After)) {
		changes = append(changes, voterChange{At: o.Ended, Checked: o.Began, Apply: votersBecome(o.After)})
	}
	if hasReachedGoal && o.WholeCluster {
		for _, host := range o.After { // no journal shows a start at boot
			runsAgain(host, o.Ended)
		}
	}
	return changes
}

// lastPromotions returns the last promotion that was recorded for each host that ends up as a voter.
// It has taken effect even if it was never confirmed, as when it cost the cluster its quorum.
func lastPromotions(runs []check.Operator) (changes []voterChange) {
	last := map[string]voterChange{}
	for _, o := range runs {
		for _, r := range o.Records {
			if r.State == check.Recorded && r.Effect == check.Promotes {
				last[r.Host] = voterChange{At: r.At, Checked: r.At, Apply: func(voters []string) []string { return append(voters, r.Host) }}
			}
		}
	}
	for _, host := range runs[len(runs)-1].After {
		if change, promoted := last[host]; promoted {
			changes = append(changes, change)
		}
	}
	return changes
}
