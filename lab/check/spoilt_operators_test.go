package check_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// A clerk generates the journals of simulated runs, with timestamps in the time range of a
// history.
type clerk struct {
	now time.Time
	all []check.Operator
}

// An act is one action of a run: its effect and its host.
type act struct {
	effect check.Effect
	host   string
}

// run appends a run that performs acts. If the run is killed, the last action gets no
// response.
func (c *clerk) run(args []string, before, after []string, killed bool, acts ...act) *check.Operator {
	tick := func() time.Time { c.now = c.now.Add(50 * time.Microsecond); return c.now }
	o := check.Operator{Name: fmt.Sprintf("%d: %v", len(c.all)+1, args), Args: args, Began: tick(), Before: before, After: after, Killed: killed}
	for i, a := range acts {
		r := check.Record{Step: i + 1, Title: string(a.effect), Host: a.host, Effect: a.effect, Act: string(a.effect) + " on " + a.host}
		states := []check.RecordState{check.Recorded, check.Answered, check.Done}
		if killed && i == len(acts)-1 {
			states = states[:1]
		}
		for _, s := range states {
			r.At, r.State = tick(), s
			o.Records = append(o.Records, r)
		}
	}
	if killed {
		o.Status = 137
	} else {
		o.Records = append(o.Records, check.Record{At: tick(), State: check.Finished})
	}
	o.Ended = tick()
	c.all = append(c.all, o)
	return &c.all[len(c.all)-1]
}

// refuse appends a run that a safeguard refuses.
func (c *clerk) refuse(args []string, members []string) *check.Operator {
	o := c.run(args, members, members, false)
	o.Status, o.Wanted = 3, 3
	o.Records = []check.Record{{At: o.Began, State: check.Refused, Detail: "refused by safeguard etcd_safeguard"}}
	o.Audit = &check.Audit{}
	return o
}

// operated returns a plain history with five runs: an addMember of m2 that is killed, its
// rerun, the removal of m9, a restart, and a destroyCluster that is refused.
func operated() (*workload.History, check.Evidence) {
	s := small
	s.step = time.Millisecond
	h, e := s.run()
	now := []string{"m0", "m1", "m2"}
	three, four := []string{"m0", "m1", "m9"}, []string{"m0", "m1", "m9", "m2"}
	c := &clerk{now: h.Base.Add(10 * time.Millisecond)}
	add, remove := []string{"addMember", "m2"}, []string{"removeMember", "m9"}
	c.run(add, three, three, true, act{check.NamesMembers, "m0"}, act{check.NamesMembers, "m1"}, act{check.Other, "m2"}, act{check.AddsLearner, "m2"}, act{check.StartsMember, "m2"})
	c.run(add, three, four, false, act{check.StartsMember, "m2"}, act{check.Promotes, "m2"}, act{check.NamesMembers, "m0"}, act{check.NamesMembers, "m1"}, act{check.Other, "m0"})
	c.run(remove, four, now, false, act{check.Other, "m0"}, act{check.RemovesMember, "m9"}, act{check.StopsMember, "m9"}, act{check.TakesData, "m9"}).
		Audit = &check.Audit{Changes: []check.FileChange{
		{Host: "m9", Path: "/data/etcd/member/snap/db", What: check.Gone},
		{Host: "m0", Path: "/etc/etcd/etcd.conf", What: check.Changed},
		{Host: "m1", Path: "/data/etcd/member/wal/1.wal", What: check.Changed},
		{Path: "inventory", What: check.Changed},
	}}
	restart := c.run([]string{"restart"}, now, now, false, act{check.RestartsMember, "m1"}, act{host: "m1"}, act{check.RestartsMember, "m0"}, act{host: "m0"})
	restart.Budget = &check.Budget{WriteGap: time.Second, ReadGap: time.Second, QuietFrom: h.Base, QuietTo: h.Base.Add(10 * time.Millisecond)}
	c.refuse([]string{"destroyCluster", "-safeguard=true"}, now)
	e.Operators, e.Taken = c.all, c.now
	renumber(&e)
	e.Faults = []check.Fault{{Name: "pause m1", Hosts: []string{"m1"}, Injected: h.Base, Healed: h.Base.Add(time.Millisecond), RecoverWithin: time.Second}}
	return h, e
}

// renumber reassigns the sequence numbers of the records.
func renumber(e *check.Evidence) {
	for i := range e.Operators {
		for j := range e.Operators[i].Records {
			e.Operators[i].Records[j].Seq = j + 1
		}
	}
}

// insert inserts records into a run's journal before index n.
func insert(o *check.Operator, n int, records ...check.Record) {
	for i := range records {
		records[i].At = o.Records[n].At
	}
	o.Records = slices.Insert(o.Records, n, records...)
}

// whole returns the records of a completed action, as step n.
func whole(n int, a act) []check.Record {
	var all []check.Record
	for _, s := range []check.RecordState{check.Recorded, check.Answered, check.Done} {
		all = append(all, check.Record{Step: n, Title: string(a.effect), Host: a.host, Effect: a.effect, Act: string(a.effect) + " on " + a.host, State: s})
	}
	return all
}

// Indexes of the runs that operated returns.
const (
	adding = iota
	addingAgain
	removing
	restarting
	refusing
)

// spoiltOperators are the invalid histories that are derived from operated.
var spoiltOperators = []spoiltRow{
	{"removed-to-two", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// The old member was removed before the new one was added, and no safeguard was
		// waived.
		slices.Reverse(e.Operators[:3])
		slices.Reverse(e.Operators[1:3])
		e.Operators[0].Before = []string{"m0", "m1", "m9"}
	}, map[string]string{"votes-kept": "after \"remove member on m9\" there are 2 voters, 0 of them dead"}},
	{"stopped-two", func(t *testing.T, h *workload.History, e *check.Evidence) {
		insert(&e.Operators[restarting], 0, append(whole(8, act{check.StopsMember, "m1"}), whole(9, act{check.StopsMember, "m2"})...)...)
	}, map[string]string{"votes-kept": "2 of 3 voters are down"}},
	{"restarted-two", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// The second member was restarted before the first was confirmed to respond.
		o := &e.Operators[restarting]
		o.Records = slices.Delete(o.Records, 3, 6)
	}, map[string]string{"votes-kept": "after \"restart member on m0\" 2 of 3 voters are down"}},
	{"restarted-with-one-dead", func(t *testing.T, h *workload.History, e *check.Evidence) {
		e.Faults = append(e.Faults, check.Fault{Name: "kill m2", Hosts: []string{"m2"}, Injected: e.Operators[restarting].Began, Kills: true})
	}, map[string]string{"votes-kept": "after \"restart member on m1\" 2 of 3 voters are down"}},
	{"promoted-with-one-dead", func(t *testing.T, h *workload.History, e *check.Evidence) {
		e.Operators[adding].Before = []string{"m0", "m1"}
		e.Operators = e.Operators[:2]
		e.Faults = append(e.Faults, check.Fault{Name: "kill m1", Hosts: []string{"m1"}, Injected: h.Base, Kills: true})
	}, map[string]string{"votes-kept": "there are 3 voters, 1 of them dead"}},
	{"two-learners", func(t *testing.T, h *workload.History, e *check.Evidence) {
		o := &e.Operators[addingAgain]
		insert(o, 0, append(whole(8, act{check.AddsLearner, "m8"}), whole(9, act{check.RemovesMember, "m8"})...)...)
	}, map[string]string{"one-change-at-a-time": "while the learner on m2 was pending"}},
	{"two-operators-at-once", func(t *testing.T, h *workload.History, e *check.Evidence) {
		o, other := &e.Operators[removing], &e.Operators[addingAgain]
		for i := range o.Records {
			o.Records[i].At = other.Records[i%3+3].At
		}
		slices.SortFunc(o.Records, func(a, b check.Record) int { return a.At.Compare(b.At) })
		o.Records = append(whole(1, act{check.RemovesMember, "m9"}), whole(2, act{check.TakesData, "m9"})...)
		for i := range o.Records {
			o.Records[i].At = other.Records[3+min(i, 2)].At
		}
	}, map[string]string{"one-change-at-a-time": "changed the membership concurrently", "safeguards": "recorded no action on that host"}},
	{"wiped-before-removed", func(t *testing.T, h *workload.History, e *check.Evidence) {
		o := &e.Operators[removing]
		insert(o, 0, whole(9, act{check.TakesData, "m9"})...)
		o.Records = slices.DeleteFunc(o.Records, func(r check.Record) bool { return r.Effect == check.TakesData && r.Step != 9 })
	}, map[string]string{"safeguards": "no record that the member was removed"}},
	{"wiped-another", func(t *testing.T, h *workload.History, e *check.Evidence) {
		a := e.Operators[removing].Audit
		a.Changes = append(a.Changes, check.FileChange{Host: "m0", Path: "/data/etcd/member/snap/db", What: check.Gone})
	}, map[string]string{"safeguards": "did not record moving or deleting data"}},
	{"touched-elsewhere", func(t *testing.T, h *workload.History, e *check.Evidence) {
		a := e.Operators[removing].Audit
		a.Changes = append(a.Changes, check.FileChange{Host: "m1", Path: "/etc/etcd/etcd.conf", What: check.Changed})
	}, map[string]string{"safeguards": "recorded no action on that host, but /etc/etcd/etcd.conf on m1 is changed"}},
	{"refused-and-touched", func(t *testing.T, h *workload.History, e *check.Evidence) {
		a := e.Operators[refusing].Audit
		a.Changes = append(a.Changes, check.FileChange{Host: "m1", Path: "/etc/etcd/etcd.conf", What: check.New})
	}, map[string]string{"safeguards": "refused, but /etc/etcd/etcd.conf on m1 is new"}},
	{"refused-after-a-change", func(t *testing.T, h *workload.History, e *check.Evidence) {
		insert(&e.Operators[refusing], 0, whole(1, act{check.StopsMember, "m1"})...)
	}, map[string]string{"refusals-harmless": "refusal with nothing changed"}},
	{"refused-without-a-reason", func(t *testing.T, h *workload.History, e *check.Evidence) {
		e.Operators[refusing].Records[0].Detail = ""
	}, map[string]string{"refusals-harmless": "refused without a reason"}},
	{"did-not-refuse", func(t *testing.T, h *workload.History, e *check.Evidence) {
		e.Operators[removing].Wanted = 3
	}, map[string]string{"refusals-harmless": "should have refused, but exited with status 0"}},
	{"added-twice", func(t *testing.T, h *workload.History, e *check.Evidence) {
		insert(&e.Operators[addingAgain], 0, whole(9, act{check.AddsLearner, "m2"})...)
	}, map[string]string{"resumed": "repeated that step"}},
	{"did-all-again", func(t *testing.T, h *workload.History, e *check.Evidence) {
		killed := &e.Operators[adding]
		insert(killed, 0, whole(8, act{check.Other, "m0"})...)
		insert(&e.Operators[addingAgain], 0, whole(9, act{check.Other, "m2"})...)
	}, map[string]string{"resumed": "repeated finished steps"}},
	{"made-users-again-for-nothing", func(t *testing.T, h *workload.History, e *check.Evidence) {
		for _, host := range []string{"m0", "m1"} {
			insert(&e.Operators[adding], 0, whole(8, act{check.MakesUser, host})...)
			insert(&e.Operators[addingAgain], 0, whole(9, act{check.MakesUser, host})...) // before the rerun has deleted any user
		}
	}, map[string]string{"resumed": "repeated finished steps"}},
	{"named-them-again-for-nothing", func(t *testing.T, h *workload.History, e *check.Evidence) {
		for _, host := range []string{"m0", "m1"} {
			insert(&e.Operators[adding], 0, whole(8, act{check.NamesMembers, host})...)
			insert(&e.Operators[addingAgain], 0, whole(9, act{check.NamesMembers, host})...) // before the rerun has promoted any member
		}
	}, map[string]string{"resumed": "repeated finished steps"}},
	{"never-got-there", func(t *testing.T, h *workload.History, e *check.Evidence) {
		o := &e.Operators[addingAgain]
		o.Status = 1
		o.Records = o.Records[:len(o.Records)-1]
	}, map[string]string{"resumed": "status 1 without reaching the goal"}},
	{"journal-lies", func(t *testing.T, h *workload.History, e *check.Evidence) {
		// The journal says that m2 was promoted, but it is still a learner.
		e.Views[0].Members[2].IsLearner = true
	}, map[string]string{"journal-truthful": "the journals imply voters", "membership-agrees": "is a learner in the member list of"}},
	{"made-before-taken-down", func(t *testing.T, h *workload.History, e *check.Evidence) {
		o := &e.Operators[restarting]
		o.Records = slices.Delete(o.Records, 6, 7)
	}, map[string]string{"journal-truthful": "was executed before it was written to the journal"}},
	{"journal-has-a-hole", func(t *testing.T, h *workload.History, e *check.Evidence) {
		o := &e.Operators[restarting]
		o.Records = slices.Delete(o.Records, 2, 3)
	}, map[string]string{"journal-truthful": "record 3 of its journal has sequence number 4"}},
	{"writes-kept-waiting", func(t *testing.T, h *workload.History, e *check.Evidence) {
		e.Operators[restarting].Ended = h.Base.Add(h.End())
		e.Operators[restarting].Budget.WriteGap = time.Nanosecond
		for i := range h.Ops {
			if at := h.Base.Add(h.Ops[i].Return); at.After(e.Operators[restarting].Began) && h.Ops[i].Kind == workload.Put {
				h.Ops[i].Return = h.End() // all return at once, after a long gap
			}
		}
	}, map[string]string{"available": "no write succeeded"}},
	{"reads-kept-waiting", func(t *testing.T, h *workload.History, e *check.Evidence) {
		e.Operators[restarting].Ended = h.Base.Add(h.End())
		e.Operators[restarting].Budget.ReadGap = time.Nanosecond
		for i := range h.Ops {
			if at := h.Base.Add(h.Ops[i].Return); at.After(e.Operators[restarting].Began) && h.Ops[i].Kind == workload.Get {
				h.Ops[i].Return = h.End()
			}
		}
	}, map[string]string{"available": "no linearizable read succeeded"}},
	{"never-recovered", func(t *testing.T, h *workload.History, e *check.Evidence) {
		e.Faults[0].Healed, e.Faults[0].RecoverWithin = h.Base.Add(10*time.Millisecond), time.Nanosecond
	}, map[string]string{"available": "no write was acknowledged within 1ns"}},
	{"never-healed", func(t *testing.T, h *workload.History, e *check.Evidence) {
		e.Faults[0].Healed = time.Time{}
	}, map[string]string{"available": "pause m1 was never removed"}},
}

// A run is not at fault if a member dies while a change is in flight, because it checked the
// member just before.
func TestDeathOnTheWay(t *testing.T) {
	h, e := operated()
	e.History = h
	e.Operators[adding].Before = []string{"m0", "m1"}
	e.Operators = e.Operators[:2]
	o := &e.Operators[addingAgain]
	i := slices.IndexFunc(o.Records, func(r check.Record) bool { return r.Effect == check.Promotes && r.State == check.Recorded })
	e.Faults = append(e.Faults, check.Fault{Name: "kill m1", Hosts: []string{"m1"}, Injected: o.Records[i].At.Add(time.Microsecond), Kills: true})
	require.NoError(t, check.VotesKept().Check(t.Context(), e))
	e.Faults[len(e.Faults)-1].Injected = o.Records[i].At.Add(-time.Microsecond)
	require.ErrorIs(t, check.VotesKept().Check(t.Context(), e), check.ErrViolation)
	// The run cannot detect a fault that is injected after its check and before its journal
	// record.
	e.Faults[len(e.Faults)-1].Visible = o.Records[i].At.Add(time.Microsecond)
	require.NoError(t, check.VotesKept().Check(t.Context(), e))
}

// A rerun may repeat a leadership transfer, because the former leader may have been elected
// again.
func TestHandedOverAgain(t *testing.T) {
	for effect, want := range map[check.Effect]error{check.MovesLeader: nil, check.Other: check.ErrViolation} {
		_, e := operated()
		for _, o := range []int{adding, addingAgain} {
			insert(&e.Operators[o], 0, slices.Concat(whole(8, act{effect, "m0"}), whole(9, act{effect, "m1"}))...)
		}
		require.ErrorIs(t, check.Resumed().Check(t.Context(), e), want, effect)
	}
}

// A file change is not attributed to a run if another run or a fault may have written to the
// host at the same time.
func TestTouchedMeanwhile(t *testing.T) {
	three, at := []string{"m0", "m1", "m2"}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	c := &clerk{now: at}
	c.run([]string{"removeMember", "m2"}, three, three[:2], false, act{check.RemovesMember, "m2"}).
		Audit = &check.Audit{Changes: []check.FileChange{{Host: "m1", Path: "/etc/etcd/server.crt", What: check.Changed}}}
	other := (&clerk{now: at}).run([]string{"reloadConfig"}, three, three, false, act{check.NamesMembers, "m1"})
	expired := check.Fault{Name: "expired certificate", Hosts: three[1:2], Injected: c.now.Add(-time.Microsecond), Writes: true}
	killed := check.Fault{Name: "kill", Hosts: three[1:2], Injected: expired.Injected, Kills: true}
	for name, row := range map[string]struct {
		also   []check.Operator
		faults []check.Fault
		blamed bool
	}{
		"alone":            {nil, nil, true},
		"another operator": {[]check.Operator{*other}, nil, false},
		"a fault":          {nil, []check.Fault{expired}, false},
		"a killed member":  {nil, []check.Fault{killed}, true},
	} {
		e := check.Evidence{Operators: append(slices.Clone(c.all), row.also...), Faults: row.faults}
		err := check.Safeguards().Check(t.Context(), e)
		require.Equal(t, row.blamed, errors.Is(err, check.ErrViolation), "%s: %v", name, err)
	}
}

// A crashed member that one run has started again counts as up for the next run, even if the
// fault is not healed.
func TestStartedAgain(t *testing.T) {
	three := []string{"m0", "m1", "m2"}
	c := &clerk{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	crash := check.Fault{Name: "crash voters", Hosts: three, Injected: c.now, Kills: true}
	c.run([]string{"restore"}, three, three, false, act{check.StartsMember, "m0"}, act{check.StartsMember, "m1"}, act{check.StartsMember, "m2"})
	c.run([]string{"restart"}, three, three, false, act{check.RestartsMember, "m0"}, act{host: "m0"}, act{check.RestartsMember, "m1"})
	e := check.Evidence{Operators: c.all, Faults: []check.Fault{crash}}
	require.NoError(t, check.VotesKept().Check(t.Context(), e))
	e.Faults[0].Lasts = true
	require.ErrorIs(t, check.VotesKept().Check(t.Context(), e), check.ErrViolation, "as where they are cut off")
	e.Faults[0].Lasts = false
	e.Operators = c.all[1:]
	require.ErrorIs(t, check.VotesKept().Check(t.Context(), e), check.ErrViolation)
}

// A run that ends with an unknown outcome, an infrastructure error or an interrupt is
// inconclusive. The actions that it recorded are still checked.
func TestUnclearEnds(t *testing.T) {
	for _, status := range []int{4, 5, 130} {
		_, e := operated()
		again, refused := &e.Operators[addingAgain], &e.Operators[refusing]
		again.Status, refused.Status = status, status
		again.Records = again.Records[:len(again.Records)-1]
		err := check.Resumed().Check(t.Context(), e)
		require.ErrorIs(t, err, check.ErrUnknown)
		require.NotErrorIs(t, err, check.ErrViolation)
		require.NoError(t, check.RefusalsHarmless().Check(t.Context(), e))

		insert(again, 0, whole(9, act{check.AddsLearner, "m2"})...)
		insert(refused, 0, whole(1, act{check.StopsMember, "m1"})...)
		require.ErrorIs(t, check.Resumed().Check(t.Context(), e), check.ErrViolation)
		require.ErrorIs(t, check.RefusalsHarmless().Check(t.Context(), e), check.ErrViolation)
	}
}

// A migration of a single-member cluster temporarily has two voters and needs no waiver,
// because it ends with as many voters as before. Removing one of two voters otherwise requires
// a waiver.
func TestMovesFromOneToOne(t *testing.T) {
	h, e := operated()
	c := &clerk{now: h.Base}
	c.run([]string{"migrate", "m1"}, []string{"m0"}, []string{"m1"}, false,
		act{check.AddsLearner, "m1"}, act{check.Promotes, "m1"}, act{check.RemovesMember, "m0"})
	e.History, e.Faults, e.Operators = h, nil, c.all
	require.NoError(t, check.VotesKept().Check(t.Context(), e))

	c = &clerk{now: h.Base}
	c.run([]string{"removeMember", "m0"}, []string{"m0", "m1"}, []string{"m1"}, false, act{check.RemovesMember, "m0"})
	e.Operators = c.all
	require.ErrorIs(t, check.VotesKept().Check(t.Context(), e), check.ErrViolation)
}

// A stalled run is overtaken by another one. If its late change has no effect, only one change
// was made. If it takes effect, two changes were concurrent.
func TestOvertaken(t *testing.T) {
	three := []string{"m0", "m1", "m2"}
	c := &clerk{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	c.run([]string{"addMember", "m3"}, three, three, false, act{check.AddsLearner, "m3"}, act{check.Promotes, "m3"})
	c.run([]string{"removeMember", "m3"}, three, three, false, act{check.RemovesMember, "m3"})
	held, other := &c.all[0], c.all[1]
	promoted := held.Records[len(held.Records)-2]
	require.Equal(t, check.Done, promoted.State)
	held.Ended = other.Ended.Add(time.Second)
	held.Records[len(held.Records)-3].At = other.Ended // the time of the response
	e := check.Evidence{Operators: c.all}
	require.ErrorIs(t, check.OneChangeAtATime().Check(t.Context(), e), check.ErrViolation)
	held.Records = slices.Delete(held.Records, len(held.Records)-2, len(held.Records))
	require.NoError(t, check.OneChangeAtATime().Check(t.Context(), e))
	held.Killed = true
	require.ErrorIs(t, check.OneChangeAtATime().Check(t.Context(), e), check.ErrViolation, "nobody looked what came of it")
}

// A dead member may be removed while a learner is pending, because the learner cannot be
// promoted before that. A live member may not.
func TestDeadGoesBesideLearner(t *testing.T) {
	three := []string{"m0", "m1", "m2"}
	c := &clerk{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	died := check.Fault{Name: "kill m1", Hosts: []string{"m1"}, Injected: c.now, Kills: true}
	c.run([]string{"addMember", "m3"}, three, three, false, act{check.AddsLearner, "m3"})
	c.run([]string{"removeMember", "m1"}, three, three, false, act{check.RemovesMember, "m1"})
	require.NoError(t, check.OneChangeAtATime().Check(t.Context(), check.Evidence{Operators: c.all, Faults: []check.Fault{died}}))
	require.ErrorIs(t, check.OneChangeAtATime().Check(t.Context(), check.Evidence{Operators: c.all}), check.ErrViolation)
}

// Two steps of a runbook may have the same text. A rerun that repeats the first, which it may,
// and goes on to the second has repeated one step, not two.
func TestStepsWithTheSameText(t *testing.T) {
	three, args := []string{"m0", "m1", "m2"}, []string{"maintain"}
	compact, last := act{check.Other, "m0"}, act{check.Other, "m1"}
	for name, row := range map[string]struct {
		killed []act
		want   error
	}{
		"one was finished":   {[]act{compact, last}, nil},
		"both were finished": {[]act{compact, compact, last}, check.ErrViolation},
	} {
		c := &clerk{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
		c.run(args, three, three, true, row.killed...)
		c.run(args, three, three, false, compact, compact, last)
		require.ErrorIs(t, check.Resumed().Check(t.Context(), check.Evidence{Operators: c.all}), row.want, name)
	}
}
