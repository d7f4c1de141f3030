package journal

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
)

// A State is the state of a step or a run in a Record.
type State string

// The states of a step. Recorded, Sent and Answered are kill points: if the etcdrill process
// is killed there, the step stays in that state.
const (
	Began    State = "began"    // a run or a stage has started
	Skipped  State = "skipped"  // the step's condition already holds
	Waiting  State = "waiting"  // Detail is the reason
	Recorded State = "recorded" // the action is about to be sent
	Sent     State = "sent"     // sent; the response has not been examined yet
	Answered State = "answered" // Detail is the response
	Done     State = "done"     // the step's condition holds now
	Warned   State = "warned"
	Refused  State = "refused"
	Failed   State = "failed"
	Finished State = "finished" // the run has reached its goal
)

// A Record is one line of a journal.
type Record struct {
	Time      time.Time   `json:"time"`
	Run       string      `json:"run"`
	Group     string      `json:"group,omitempty"` // the inventory group; earlier versions did not record it
	Procedure string      `json:"procedure"`
	Seq       int         `json:"seq"`            // the record's position in the run
	Step      int         `json:"step,omitempty"` // 1 to Of; 0 for the run as a whole
	Of        int         `json:"of,omitempty"`
	Stage     string      `json:"stage,omitempty"`
	StepID    plan.StepID `json:"step_id,omitempty"`
	Title     string      `json:"title,omitempty"`
	Host      string      `json:"host,omitempty"`
	State     State       `json:"state"`
	Detail    string      `json:"detail,omitempty"`
	Act       string      `json:"act,omitempty"`
	// Invocation is in the first record of a run.
	Invocation *Invocation `json:"invocation,omitempty"`
	// ActKind and ActHost are set wherever Act is: see KindOf and HostOfAct.
	ActKind plan.ActKind `json:"act_kind,omitempty"`
	ActHost string       `json:"act_host,omitempty"`
	// Safeguard names the safeguard that is waited for (state Waiting), was waived
	// (Warned) or refused the run (Refused).
	Safeguard string `json:"safeguard,omitempty"`
	// FollowUp is set on a warning about what to do after the run. An Ending prints it.
	FollowUp bool `json:"follow_up,omitempty"`
	// Note is set if a record with the state Warned only informs, such as of the PostgreSQL instances.
	Note bool `json:"note,omitempty"`
	// Routine is set on a note about one of many healthy PostgreSQL clusters. Another record sums those up.
	Routine bool `json:"routine,omitempty"`
	// Cluster is the cluster ID in hexadecimal, and Term the raft term of its leader, in the
	// records that begin and finish a run.
	Cluster string `json:"cluster,omitempty"`
	Term    uint64 `json:"term,omitempty"`
	// Token is the initial-cluster-token of the cluster that a run creates or restores, in
	// the record that begins the run.
	Token string `json:"token,omitempty"`
	// GiveUp is Plan.GiveUp, in the record that begins a run.
	GiveUp string `json:"give_up,omitempty"`
	// Member and MemberName are the ID in hexadecimal and the name of the member that an
	// action removes.
	Member     string        `json:"member,omitempty"`
	MemberName string        `json:"member_name,omitempty"`
	Took       time.Duration `json:"took_ns,omitempty"`
	Etcd       bool          `json:"etcd,omitempty"` // the time was spent waiting for etcd
	// Called is how much of the time since the previous record was spent waiting for
	// members to respond.
	Called time.Duration `json:"called_ns,omitempty"`
}

// A Journal records what a run is about to do, and the result. The run waits for Append
// and stops if it fails, so no change goes unrecorded.
type Journal interface {
	Append(r Record) error
}

// Tee appends to several journals. The first is authoritative: it is written first, and
// the others do not get a record that it failed to store.
func Tee(first Journal, others ...Journal) Journal { return tee(append([]Journal{first}, others...)) }

type tee []Journal

func (t tee) Append(r Record) error {
	for _, j := range t {
		if err := j.Append(r); err != nil {
			return err
		}
	}
	return nil
}

// JournalFunc adapts a function to the Journal interface.
type JournalFunc func(Record) error

// Append calls f.
func (f JournalFunc) Append(r Record) error { return f(r) }

// A FileJournal stores records as JSON lines. Actions that are about to run, and the end
// of a run, are synced to disk before Append returns. A machine crash may lose the other
// lines, which only describe what can be observed again.
type FileJournal struct {
	mu   sync.Mutex
	file *os.File
}

// OpenJournal opens a journal for appending, or creates it. Only the owner can read the
// file.
func OpenJournal(path string) (*FileJournal, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open journal: %w", err)
	}
	return &FileJournal{file: f}, nil
}

// Append implements Journal.
func (j *FileJournal) Append(r Record) error {
	line, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if _, err := j.file.Write(append(line, '\n')); err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	switch r.State {
	case Recorded, Refused, Failed, Finished:
		if err := j.file.Sync(); err != nil {
			return fmt.Errorf("write journal: %w", err)
		}
	}
	return nil
}

// Close closes the file.
func (j *FileJournal) Close() error { return j.file.Close() }

// ReadJournal reads the records of a journal. It ignores a last line that a crash has
// truncated, because that action never ran. If another line is damaged, it returns all other
// records and an error. Records of the first release get the step IDs, action kinds and other
// fields that their text implies.
func ReadJournal(r io.Reader) (all []Record, damage error) {
	lines := bufio.NewReader(r)
	for n := 1; ; n++ {
		line, err := lines.ReadBytes('\n')
		isLast := errors.Is(err, io.EOF)
		if err != nil && !isLast {
			return all, fmt.Errorf("read journal: %w", err)
		}
		var rec Record
		switch err := json.Unmarshal(line, &rec); {
		case err == nil:
			all = append(all, rec.upgraded())
		case !isLast && len(bytes.TrimSpace(line)) > 0:
			damage = cmp.Or(damage, fmt.Errorf("line %d of the journal is damaged: %w", n, err))
		}
		if isLast {
			return all, damage
		}
	}
}

// A PlanJournal is a Journal that wants to know the steps in advance, to show progress.
type PlanJournal interface {
	Journal
	// Planned is called after the preflight checks, before the first step. Record.Step
	// counts through the steps of this plan.
	Planned(plan.Plan)
}

// Planned passes the plan on to the journals that want it.
func (t tee) Planned(plan plan.Plan) {
	for _, j := range t {
		AnnouncePlan(j, plan)
	}
}

// AnnouncePlan passes a plan to j if j is a PlanJournal.
func AnnouncePlan(j Journal, plan plan.Plan) {
	if p, ok := j.(PlanJournal); ok {
		p.Planned(plan)
	}
}

// Subject names the step of a record and the host that it acts on.
func (rec Record) Subject() string {
	if rec.Host == "" || strings.Contains(rec.Title, rec.Host) {
		return rec.Title
	}
	return rec.Host + ": " + rec.Title
}

// Brief is the Detail of a record with each raw gRPC error reduced to its cause, such as
// "connection refused". etcd's own error texts are kept.
func (rec Record) Brief() string { return plan.ShortenRPCErrors(rec.Detail) }

// RecordWithAction returns the record with the fields that describe an action.
func RecordWithAction(rec Record, a plan.Act) Record {
	rec.Act, rec.ActKind, rec.ActHost = a.String(), plan.KindOf(a), plan.HostOfAct(a)
	return rec
}

// RecordWithState returns a copy of rec with the given state, detail and duration.
func RecordWithState(rec Record, state State, detail string, took time.Duration) Record {
	rec.State, rec.Detail, rec.Took = state, detail, took
	return rec
}
