package check

import (
	"slices"
	"time"
)

// An Operator is one run of a procedure: its command, its exit status and its journal.
type Operator struct {
	Name  string    `json:"name"`
	Args  []string  `json:"args"` // the command line, starting with the verb
	Began time.Time `json:"began"`
	Ended time.Time `json:"ended"`
	// Status is the run's exit status, and Wanted is the expected one. A refusal before any
	// change has status 3.
	Status int  `json:"status"`
	Wanted int  `json:"wanted"`
	Killed bool `json:"killed,omitempty"`
	// WholeCluster is set if the procedure creates or wipes members without regard to the quorum.
	WholeCluster bool `json:"whole_cluster,omitempty"`
	// Script is set for a user's own program, which keeps no journal.
	Script bool `json:"script,omitempty"`
	// Before and After are the hosts that should be members at the start and at the end of the
	// run. They are empty if there is no cluster.
	Before []string `json:"before,omitempty"`
	After  []string `json:"after,omitempty"`
	// Audit is the result of a byte-for-byte comparison of the hosts' files just before and
	// just after the run. It is nil if they were not compared.
	Audit *Audit `json:"audit,omitempty"`
	// Budget limits how long the run may keep clients waiting. It is nil if no limit was set.
	Budget *Budget `json:"budget,omitempty"`
	// Records are the run's journal, which is stored separately.
	Records []Record `json:"-"`
}

// The exit statuses of etcdrill that the checkers distinguish.
const (
	exitRefused        = 3
	exitUndecided      = 4
	exitInfrastructure = 5
	exitInterrupted    = 130
)

func (o *Operator) verb() string {
	if len(o.Args) == 0 {
		return ""
	}
	return o.Args[0]
}

// replacesCluster reports whether the procedure creates or destroys a whole cluster, which requires
// confirmation but no quorum. The list of names is frozen: it exists for evidence from the
// first release, which had no WholeCluster.
func (o *Operator) replacesCluster() bool {
	verbs := []string{"createCluster", "destroyCluster", "purgeCluster", "purgeHost", "restore"}
	return o.WholeCluster || slices.Contains(verbs, o.verb())
}

// isInconclusive reports whether the exit status is inconclusive: the outcome of a change was
// unknown, there was an infrastructure error, or the run was interrupted.
func (o *Operator) isInconclusive() bool {
	return slices.Contains([]int{exitUndecided, exitInfrastructure, exitInterrupted}, o.Status)
}

// waives reports whether the run waived the named safeguard.
func (o *Operator) waives(name string) bool {
	return slices.ContainsFunc(o.Records, func(r Record) bool { return r.State == Warned && r.Waived == name })
}

// A RecordState is the state of a step in a record.
type RecordState string

// The states that the checkers use, spelled as in journals.
const (
	Recorded RecordState = "recorded"
	Sent     RecordState = "sent"
	Answered RecordState = "answered"
	Done     RecordState = "done"
	Skipped  RecordState = "skipped"
	Warned   RecordState = "warned"
	Refused  RecordState = "refused"
	Finished RecordState = "finished"
)

// An Effect classifies what a step does to a cluster, in the detail that the checkers need.
type Effect string

// The effects. Any other action is Other. A step without an action has no effect.
const (
	AddsLearner    Effect = "add learner"
	Promotes       Effect = "promote"
	RemovesMember  Effect = "remove member"
	StopsMember    Effect = "stop member"
	StartsMember   Effect = "start member"
	RestartsMember Effect = "restart member"
	TakesData      Effect = "take data"     // sets aside or deletes the contents of a data directory
	TurnsVersion   Effect = "turn version"  // enables or cancels a downgrade
	NamesMembers   Effect = "name members"  // writes the endpoint list to a file
	MovesLeader    Effect = "move leader"   // transfers the leadership
	DropsUser      Effect = "drop user"     // deletes a user, with its password and roles
	MakesUser      Effect = "make user"     // adds a user or grants it a role
	SavesSnapshot  Effect = "save snapshot" // only reads the cluster
	CallsFunction  Effect = "call function" // of a runbook, on the admin host
	Other          Effect = "other"
)

// changesMembers reports whether the effect changes the member list.
func (e Effect) changesMembers() bool { return e == AddsLearner || e == Promotes || e == RemovesMember }

// A Record is one line of a journal.
type Record struct {
	At     time.Time   `json:"at"`
	Seq    int         `json:"seq"`            // position in the journal, from 1
	Step   int         `json:"step,omitempty"` // 0 for the run as a whole
	Title  string      `json:"title,omitempty"`
	Host   string      `json:"host,omitempty"` // the affected host; empty for the cluster
	State  RecordState `json:"state"`
	Effect Effect      `json:"effect,omitempty"` // of the step's action
	Act    string      `json:"act,omitempty"`
	Detail string      `json:"detail,omitempty"`
	Waived string      `json:"waived,omitempty"` // the waived safeguard, if State is Warned
}

func (r Record) String() string {
	s := r.Title
	if r.Act != "" {
		s = r.Act
	} else if r.Host != "" {
		s += " on " + r.Host
	}
	return s
}

// A step is one action of a run and its outcome.
type step struct {
	Record              // the action's first record
	from, to  time.Time // from that record to the response, or to the end of the run
	confirmed bool      // if false, the outcome is unknown
}

// steps returns the actions that the run began, in order.
func (o *Operator) steps() []step {
	var all []step
	at := map[int]int{} // step number to the index in all of its last action
	for _, r := range o.Records {
		if r.Step == 0 {
			continue
		}
		i, begun := at[r.Step]
		switch r.State {
		case Recorded:
			if r.Effect == "" {
				continue
			}
			at[r.Step] = len(all)
			all = append(all, step{Record: r, from: r.At, to: o.Ended})
		case Answered:
			// The response may be an error. Only a Done record confirms the action.
			if begun && all[i].to == o.Ended {
				all[i].to = r.At
			}
		case Done:
			if begun {
				all[i].confirmed = true
			}
		}
	}
	return all
}

// restarting returns the hosts whose members the run had restarted by the given time and had
// not yet seen respond. The run waits for the response in its next step on that host, which
// makes no change.
func (o *Operator) restarting(at time.Time) (hosts []string) {
	began := map[string]int{} // host to the step that restarts its member
	for _, r := range o.Records {
		switch {
		case r.At.After(at):
			return hosts
		case r.Effect == RestartsMember:
			began[r.Host] = r.Step
			hosts = with(hosts, r.Host)
		case r.Effect == "" && (r.State == Done || r.State == Skipped) && r.Step != began[r.Host]:
			hosts = without(hosts, r.Host)
		}
	}
	return hosts
}
