package result

import (
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// A Summary is the result of a run. Durations are in seconds, gaps in milliseconds.
type Summary struct {
	Verdict       Verdict     `json:"verdict"`
	Seed          int64       `json:"seed"`
	EtcdVersion   string      `json:"etcd_version"`
	AckedWrites   int         `json:"acked_writes"`
	LostWrites    int         `json:"lost_writes"`
	MaxWriteGapMS float64     `json:"max_write_gap_ms"`
	Procedures    []Procedure `json:"procedures"`

	Name    string    `json:"name"`
	Began   time.Time `json:"began"`
	Seconds float64   `json:"seconds"`
	Time    Spent     `json:"time"` // for the whole run
	Checks  []Finding `json:"checks"`
	// Invariants are those of a scenario's procedure. One that was never evaluated proves nothing.
	Invariants []InvariantUse `json:"invariants,omitempty"`
	// Reasons say why the run did not pass. Blamed holds the same reasons, each with its
	// verdict and, if a checker found it, that checker.
	Reasons []string  `json:"reasons,omitempty"`
	Blamed  []Finding `json:"blamed,omitempty"`
	// Expect is what the run predicts for production.
	Expect []string `json:"expect,omitempty"`
	// Unknown lists the aspects of production that this lab does not test.
	Unknown []string `json:"unknown"`
	Dir     string   `json:"dir"`
	// Database holds the results of the PostgreSQL cluster. It is nil if there was none.
	Database *Database `json:"database,omitempty"`

	Description string        `json:"description,omitempty"` // what a scenario does
	Rerun       string        `json:"rerun,omitempty"`       // the command that reproduces the run
	Faults      []check.Fault `json:"faults,omitempty"`      // in the order of injection
	// ExpectedViolations are the checks that must fail. Their violations are in Checks, and
	// do not count against the verdict.
	ExpectedViolations []string `json:"expected_violations,omitempty"`
	// ViolatedAt is the moment that went wrong. It is zero if there is no violation, or if only the
	// final state shows it.
	ViolatedAt time.Time `json:"violated_at,omitzero"`

	// Twin says what the twin of a rehearsal was built from: "capture" or "inventory".
	Twin string `json:"twin,omitempty"`
	// Refused is the safeguard with which production would refuse a rehearsed procedure.
	Refused string `json:"refused,omitempty"`
	// NotRehearsed lists the steps of production's plan that the lab of a rehearsal cannot run, each
	// as its ID and its host: "reload-patroni 10.10.10.21".
	NotRehearsed []string `json:"not_rehearsed,omitempty"`
	// Next says what to do after a rehearsal.
	Next []NextStep `json:"next,omitempty"`

	// WorkloadOutput is the end of what the user's own client printed.
	WorkloadOutput string `json:"workload_output,omitempty"`

	// Outages are the periods without a quorum, in order.
	Outages []Outage `json:"outages,omitempty"`
	// Changes compare the end of the run with the start of the command under test.
	Changes []Change `json:"changes,omitempty"`
	// Warnings do not change the verdict, except under -strict. Their Verdict is Warning.
	Warnings []Finding `json:"warnings,omitempty"`

	// Restarts are those of the check survives-restart, in order. Their State is done or failed.
	Restarts []Step `json:"restarts,omitempty"`
	// StarvedSeconds is for how long the lab was ready to run, and its machine did not run it.
	StarvedSeconds float64 `json:"starved_seconds,omitempty"`
}

// A NextStep is a command that a result calls for.
type NextStep struct {
	Purpose string `json:"purpose"`
	Command string `json:"command"` // for a shell
}

// An Outage is a period without a quorum.
type Outage struct {
	Began   time.Time `json:"began"`
	Seconds float64   `json:"seconds"`
	Cause   string    `json:"cause"`
	// Excuse says why the command is not responsible. If it is empty, the outage violates
	// the check quorum-kept.
	Excuse string `json:"excuse,omitempty"`
}

// String gives the length and the cause.
func (o Outage) String() string {
	if o.Seconds < 10 {
		return fmt.Sprintf("no quorum for %.1f s: %s", o.Seconds, o.Cause)
	}
	return fmt.Sprintf("no quorum for %.0f s: %s", o.Seconds, o.Cause)
}

// A Change is one difference that a run made.
type Change struct {
	// Kind is members, peer-urls, keys, authentication, alarms, versions, files, endpoints or units.
	Kind string `json:"kind"`
	Text string `json:"text"`
}

// An InvariantUse says how often an invariant was evaluated.
type InvariantUse struct {
	Name      string `json:"name"`
	Step      string `json:"step_id"`
	Evaluated int    `json:"evaluated"`
	// Suspended counts how often its step was reached while a fault was active, or while the
	// members did not answer. Most invariants are not evaluated then.
	Suspended int `json:"suspended"`
}

// WhyNotEvaluated explains an invariant that was never evaluated.
func WhyNotEvaluated(u InvariantUse) string {
	if u.Suspended > 0 {
		return fmt.Sprintf("%s (a fault was active at step %s, or no member answered)", u.Name, u.Step)
	}
	return fmt.Sprintf("%s (step %s was not reached)", u.Name, u.Step)
}

// A Procedure is one command in a Summary.
type Procedure struct {
	Name          string  `json:"name"`
	Main          bool    `json:"main,omitempty"` // the command under test
	Verdict       Verdict `json:"verdict"`
	Seconds       float64 `json:"seconds"`
	Steps         []Step  `json:"steps"` // without the skipped steps
	Command       string  `json:"command"`
	Reason        string  `json:"reason,omitempty"`
	Status        int     `json:"status"` // exit status
	Killed        bool    `json:"killed,omitempty"`
	Output        string  `json:"output,omitempty"` // base name of its output files, Output.out and Output.err
	UnderLoad     bool    `json:"under_load"`       // gaps are measured only under load
	MaxWriteGapMS float64 `json:"max_write_gap_ms"`
	// QuietGapMS is the longest write gap in a quiet window just before the command.
	QuietGapMS   float64 `json:"quiet_gap_ms"`
	QuietSeconds float64 `json:"quiet_seconds"`
	// SlowestClientGapMS is the longest write gap of any single client.
	SlowestClientGapMS float64 `json:"slowest_client_gap_ms"`
	AckedWrites        int     `json:"acked_writes"`
	LostWrites         int     `json:"lost_writes"`
	FirstWriteSeconds  float64 `json:"first_write_seconds,omitempty"` // from the command's start to the load's first write
	// ImposedSeconds is the minimum time that the steps can take in their order. It is the sum
	// of the waits for etcd. Each HealthInterval counts in full, even if other work was done
	// during it.
	ImposedSeconds float64 `json:"imposed_seconds"`
	Spent

	Began time.Time `json:"began,omitzero"`
}

// A Step is one step of a Procedure.
type Step struct {
	Title         string  `json:"title"`
	Host          string  `json:"host"`
	Seconds       float64 `json:"seconds"`
	MaxWriteGapMS float64 `json:"max_write_gap_ms"`
	AckedWrites   int     `json:"acked_writes"`
	LostWrites    int     `json:"lost_writes"`
	State         string  `json:"state"` // its last state in the journal

	ID    plan.StepID `json:"step_id,omitempty"`
	Began time.Time   `json:"began,omitzero"`
}

// Spent is a breakdown of elapsed time.
type Spent struct {
	// Etcd is the time spent waiting for members to start, stop, elect a leader or catch up.
	Etcd float64 `json:"etcd_wait_seconds"`
	// Health is the time spent waiting for etcd's HealthInterval to pass.
	Health float64 `json:"health_wait_seconds"`
	// Watch is the time between the repeated observations that show whether the cluster is
	// stable and which clients it has.
	Watch float64 `json:"watch_seconds"`
	// Quiet is the time in which the load ran alone, as a baseline.
	Quiet float64 `json:"quiet_wait_seconds"`
	// Own is the remaining time, which is attributed to etcdrill.
	Own float64 `json:"own_seconds"`
	// CPU is the CPU time of the etcdrill processes, most of it within Own. For the rest of
	// Own, they waited for a disk or for CPUs that the load and the members were using.
	CPU float64 `json:"cpu_seconds"`
}

// TotalTime returns the elapsed seconds.
func TotalTime(s Spent) float64 { return s.Etcd + s.Health + s.Watch + s.Quiet + s.Own }

// AddTime adds two breakdowns.
func AddTime(s Spent, o Spent) Spent {
	return Spent{s.Etcd + o.Etcd, s.Health + o.Health, s.Watch + o.Watch, s.Quiet + o.Quiet, s.Own + o.Own, s.CPU + o.CPU}
}
