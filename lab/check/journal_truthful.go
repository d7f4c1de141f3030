package check

import (
	"cmp"
	"context"
	"net/url"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// JournalTruthful checks that each action was recorded before it was made, and that the
// final membership is the one that the journals imply.
func JournalTruthful() Checker {
	return Checker{Name: "journal-truthful", Check: func(_ context.Context, e Evidence) error {
		var found faults
		for _, o := range e.Operators {
			found.and(o.journalErrors())
		}
		if err := found.asViolation(); err != nil {
			return err
		}
		return e.checkFinalMembership()
	}}
}

// journalErrors finds missing records, and actions that were sent before they were recorded.
func (o *Operator) journalErrors() (found faults) {
	isRecorded := map[int]bool{} // by step
	for i, r := range o.Records {
		if r.Seq != i+1 {
			found.add("%s: record %d of its journal has sequence number %d: %q", o.Name, i+1, r.Seq, r)
			break
		}
		if r.Step == 0 || r.Effect == "" {
			continue
		}
		switch r.State {
		case Recorded:
			isRecorded[r.Step] = true
		case Sent, Answered:
			if !isRecorded[r.Step] {
				found.add("%s: %q was executed before it was written to the journal", o.Name, r)
			}
		}
	}
	return found
}

// checkFinalMembership compares each member's list with the journals.
func (e Evidence) checkFinalMembership() error {
	if len(e.Views) == 0 {
		return nil // there is no cluster to compare with
	}
	implied := e.impliedMembership()
	if implied.unknown {
		return Undecidedf("the run that created or destroyed the cluster was interrupted or failed, " +
			"so the membership is unknown")
	}
	if err := e.answered(); err != nil {
		return err
	}
	implied = implied.withoutHosts(implied.unconfirmed)
	var found faults
	for _, v := range e.Views {
		listed := e.listedMembership(v).withoutHosts(implied.unconfirmed)
		if !textfmt.SameItems(listed.voters, implied.voters) || !textfmt.SameItems(listed.learners, implied.learners) {
			found.add("the journals imply voters %v and learners %v, but %s lists %v and %v",
				implied.voters, implied.learners, v.Endpoint, listed.voters, listed.learners)
		}
	}
	return found.asViolation()
}

// impliedMembership replays the runs that had ended when the members were queried.
func (e Evidence) impliedMembership() membership {
	all := e.Operators
	endedLater := func(o Operator) bool { return !e.Taken.IsZero() && o.Ended.After(e.Taken) }
	e.Operators = slices.DeleteFunc(slices.Clone(all), endedLater)
	if len(e.Operators) == 0 && len(all) > 0 {
		return membership{voters: all[0].Before}
	}
	return e.replay(func(*Operator, step, membership, membership) {})
}

func (e Evidence) listedMembership(v View) (listed membership) {
	for _, m := range v.Members {
		for _, u := range m.PeerURLs {
			if m.IsLearner {
				listed.learners = with(listed.learners, e.hostOf(u))
			} else {
				listed.voters = with(listed.voters, e.hostOf(u))
			}
		}
	}
	return listed
}

func (e Evidence) hostOf(peerURL string) string {
	u, err := url.Parse(peerURL)
	if err != nil {
		return peerURL
	}
	return cmp.Or(e.Addresses[u.Hostname()], u.Hostname())
}
