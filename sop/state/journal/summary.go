package journal

import (
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// An Invocation says who has started a run, and how. It is in the first record of a journal.
type Invocation struct {
	User      string   `json:"user,omitempty"`
	AdminHost string   `json:"admin_host,omitempty"`
	Command   string   `json:"command,omitempty"`
	Reason    string   `json:"reason,omitempty"`
	Waivers   []string `json:"waivers,omitempty"`
	Reviewed  string   `json:"reviewed,omitempty"` // the hash that was given as -expect
}

// A Result says how a run has ended.
type Result string

// The results of a run.
const (
	ResultDone    Result = "done"
	ResultRefused Result = "refused"
	ResultFailed  Result = "failed"
	// ResultUnfinished is for a run that was killed, or is still running.
	ResultUnfinished Result = "unfinished"
)

// A Summary is what history shows of a run.
type Summary struct {
	Time  time.Time `json:"time"`
	Run   string    `json:"run"`
	Group string    `json:"group,omitempty"`
	Invocation
	Plan    string   `json:"plan,omitempty"` // the hash of its first plan
	Changed bool     `json:"changed"`        // it has begun an action
	Hosts   []string `json:"hosts,omitempty"`
	Result  Result   `json:"result"`
	Error   string   `json:"error,omitempty"`
}

// Summarize describes the run of a journal that has a record. A journal without an Invocation names no user.
func Summarize(records []Record) Summary {
	first := records[0]
	s := Summary{Time: first.Time, Run: first.Run, Group: first.Group, Changed: HasActed(records), Result: ResultUnfinished}
	for _, r := range records {
		if r.State == Began && r.Step == 0 && s.Plan == "" {
			var detail string
			detail, s.Reason, _ = strings.Cut(r.Detail, ", reason: ")
			_, s.Plan, _ = strings.Cut(detail, "plan ")
		}
		if r.State == Warned && r.Safeguard != "" {
			s.Waivers = textfmt.AppendNew(s.Waivers, r.Safeguard)
		}
		if r.State == Recorded && r.ActHost != "" {
			s.Hosts = textfmt.AppendNew(s.Hosts, r.ActHost)
		}
	}
	if first.Invocation != nil {
		s.Invocation = *first.Invocation
	}
	if s.Command == "" {
		s.Command = first.Procedure
	}
	switch last := records[len(records)-1]; {
	case last.Procedure != first.Procedure: // only a part has ended
	case last.State == Finished:
		s.Result = ResultDone
	case last.State == Refused:
		s.Result, s.Error = ResultRefused, last.Detail
	case last.State == Failed:
		s.Result, s.Error = ResultFailed, last.Detail
	}
	return s
}
