package dcs

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/memo"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// A Report is the whole reply to GET /patroni. The zero value stands for a Patroni that does not answer.
type Report struct {
	Member
	SystemID string
	// Senders are the connections over which other instances get WAL from this one.
	Senders []Sender
	Tags    Tags
	// Replication is "streaming" or "in archive recovery". It is "" for a primary, and for a replica that
	// gets no WAL. See ReportsReplication.
	Replication string
	// Replayed is how far a replica has replayed its WAL.
	Replayed pgdata.LSN
	// Received is how far it has received WAL by streaming since its start; zero if it has received none.
	Received pgdata.LSN
	Restart  ScheduledRestart
}

// A Sender is a connection over which another instance streams.
type Sender struct {
	Name    string `json:"application_name"`
	Address string `json:"client_addr"`
	State   string `json:"state"`
	Sync    string `json:"sync_state"`
}

// Streams reports whether the other instance has caught up, and gets each new record.
func (s Sender) Streams() bool { return s.State == StateStreaming }

// IsSynchronous reports whether commits may wait for the other instance.
func (s Sender) IsSynchronous() bool { return s.Sync == "sync" || s.Sync == "quorum" }

// The Tags of an instance have the types that its file gives them, so a value in quotes is a string.
type Tags struct {
	NoFailover json.RawMessage `json:"nofailover"`
	Priority   json.RawMessage `json:"failover_priority"`
}

// ForbidPromotion reads the tags as Patroni does: nofailover wins, and any text in it counts as true.
func (t Tags) ForbidPromotion() bool {
	switch string(t.NoFailover) {
	case "", "null":
		priority, err := strconv.Atoi(t.PriorityText())
		return err == nil && priority <= 0
	case "false", "0", `""`:
		return false
	}
	return true
}

// PriorityText returns the tag failover_priority without quotes.
func (t Tags) PriorityText() string { return strings.Trim(string(t.Priority), `"`) }

// Answers reports whether this is a reply, and not the zero value.
func (r Report) Answers() bool { return r.State != "" }

// Streams reports whether the instance receives WAL from another one.
func (r Report) Streams() bool { return r.Replication == StateStreaming }

var beforeReplicationState = regexp.MustCompile(`^([12]\.|3\.0\.[0-3]$|$)`)

// ReportsReplication reports whether this version of Patroni fills Replication. The first is 3.0.4.
func (r Report) ReportsReplication() bool { return !beforeReplicationState.MatchString(r.Version) }

// statusPage has the fields of GET /patroni.
type statusPage struct {
	State       string                     `json:"state"`
	Role        string                     `json:"role"`
	Timeline    int                        `json:"timeline"`
	Log         json.RawMessage            `json:"xlog"`
	LastSeen    float64                    `json:"dcs_last_seen"`
	Started     string                     `json:"postmaster_start_time"`
	Pause       bool                       `json:"pause"`
	Unlocked    bool                       `json:"cluster_unlocked"`
	Failsafe    bool                       `json:"failsafe_mode_is_active"`
	Pending     bool                       `json:"pending_restart"`
	Reasons     map[string]json.RawMessage `json:"pending_restart_reason"`
	SystemID    string                     `json:"database_system_identifier"`
	Senders     []Sender                   `json:"replication"`
	Tags        Tags                       `json:"tags"`
	Replication string                     `json:"replication_state"`
	Restart     ScheduledRestart           `json:"scheduled_restart"`
	Patroni     struct {
		Version string `json:"version"`
		Scope   string `json:"scope"`
		Name    string `json:"name"`
	} `json:"patroni"`
}

// ParseReport parses the response to GET /patroni. Many conditions ask for the same response, so callers
// share the result, and must not change its slices.
func ParseReport(body []byte) (Report, error) { return reportOf(body) }

var reportOf = memo.ByKey(func(body []byte) string { return string(body) }, parseReport)

func parseReport(body []byte) (Report, error) {
	var page statusPage
	if err := json.Unmarshal(body, &page); err != nil {
		return Report{}, fmt.Errorf("%w: %w", ErrReply, err)
	}
	if err := page.check(); err != nil {
		return Report{}, err
	}
	r := Report{
		Member:      page.member(),
		SystemID:    page.SystemID,
		Senders:     page.Senders,
		Tags:        page.Tags,
		Replication: page.Replication,
		Restart:     page.Restart,
	}
	var log struct {
		Location int64 `json:"location"` // reported by a primary
		Received int64 `json:"received_location"`
		Replayed int64 `json:"replayed_location"`
	}
	// Old versions have positions as text. Those count as not reported.
	if json.Unmarshal(page.Log, &log) == nil {
		r.Written = max(log.Location, log.Received, log.Replayed)
		r.Replayed = pgdata.LSN(max(log.Replayed, 0))
		r.Received = pgdata.LSN(max(log.Received, 0))
	}
	return r, nil
}

func (p statusPage) check() error {
	const latest = 1 << 40
	switch {
	case p.State == "" || p.Role == "" || p.Patroni.Scope == "":
		return fmt.Errorf("%w: it lacks one of state, role, patroni.scope", ErrReply)
	case p.Timeline < 0:
		return fmt.Errorf("%w: timeline %d", ErrReply, p.Timeline)
	case p.LastSeen < 0 || p.LastSeen > latest:
		return fmt.Errorf("%w: dcs_last_seen %v", ErrReply, p.LastSeen)
	}
	return nil
}

func (p statusPage) member() Member {
	m := Member{
		State:    p.State,
		Role:     role(p.Role),
		Timeline: p.Timeline,
		Version:  p.Patroni.Version,
		Scope:    p.Patroni.Scope,
		Name:     p.Patroni.Name,
		Paused:   p.Pause,
		Unlocked: p.Unlocked,
		Failsafe: p.Failsafe,
		Pending:  slices.Sorted(maps.Keys(p.Reasons)),
	}
	started, _ := time.Parse("2006-01-02 15:04:05.999999Z07:00", p.Started) // it is zero then
	m.Started = started.UTC()
	if p.LastSeen > 0 {
		m.LastSeen = time.Unix(int64(p.LastSeen), 0)
	}
	if p.Pending && len(m.Pending) == 0 {
		m.Pending = []string{"unknown"}
	}
	return m
}
