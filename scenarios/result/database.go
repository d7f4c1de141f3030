package result

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/result/report"
)

// A Database holds the results of a PostgreSQL cluster while procedures ran on its etcd.
type Database struct {
	Primary       string           `json:"primary"` // the primary instance at the end
	Timeline      int              `json:"timeline"`
	AckedRows     int              `json:"acked_rows"`
	LostRows      int              `json:"lost_rows"` // missing on the primary
	MaxWriteGapMS float64          `json:"max_write_gap_ms"`
	VIPGoneMS     float64          `json:"vip_gone_ms"` // total time on no host
	VIPGoneTimes  int              `json:"vip_gone_times"`
	VIPTwiceMS    float64          `json:"vip_twice_ms"`     // total time on two hosts
	NoVIP         bool             `json:"no_vip,omitempty"` // the layout has no virtual IP
	Procedures    []DatabaseImpact `json:"procedures"`

	Settings  string `json:"settings,omitempty"` // of Patroni
	Failovers int    `json:"failovers"`          // times that another instance became the primary
	Demotions int    `json:"demotions"`          // times that the primary stopped accepting writes without a failover
	// Events describes each failover and demotion.
	Events []string `json:"events,omitempty"`
	// Observed is the time under SQL load. The lists say who was the primary, who had the
	// virtual IP, and when no row was acknowledged for more than half a second.
	Observed  Period   `json:"observed,omitzero"`
	Primaries []Period `json:"primaries,omitempty"`
	VIPs      []Period `json:"vips,omitempty"`
	Pauses    []Period `json:"pauses,omitempty"`
}

// A Period is a span of time in a Database.
type Period struct {
	From     time.Time `json:"from"`
	To       time.Time `json:"to"`
	Instance string    `json:"instance,omitempty"`
}

// A DatabaseImpact is the effect of one procedure on PostgreSQL's clients.
type DatabaseImpact struct {
	Name          string  `json:"name"`
	MaxWriteGapMS float64 `json:"max_write_gap_ms"`
	QuietGapMS    float64 `json:"quiet_gap_ms"`
	AckedRows     int     `json:"acked_rows"`
	VIPGoneMS     float64 `json:"vip_gone_ms"`
}

// DatabaseCounts formats the failovers, the demotions and the longest gap.
func DatabaseCounts(d *Database) string {
	return fmt.Sprintf("%s, %s, longest gap %.0f ms", textfmt.Pluralize(d.Failovers, "failover"), textfmt.Pluralize(d.Demotions, "demotion"), d.MaxWriteGapMS)
}

// DatabaseSentence says what happened to PostgreSQL.
func DatabaseSentence(d *Database) string {
	head := fmt.Sprintf("PostgreSQL: %s, %d rows committed, %d lost", DatabaseCounts(d), d.AckedRows, d.LostRows)
	return strings.Join(append([]string{head}, d.Events...), "; ")
}

// ReportedDatabase returns what the report shows. It is nil if there is nothing to draw.
func ReportedDatabase(d *Database) *report.Database {
	if d == nil || d.Observed.From.IsZero() {
		return nil
	}
	span := func(p Period) report.Span { return report.Span{From: p.From, To: p.To} }
	r := &report.Database{Span: span(d.Observed), Sentence: DatabaseSentence(d), NoVIP: d.NoVIP}
	for _, p := range d.Primaries {
		r.Primaries = append(r.Primaries, report.Tenure{Span: span(p), Instance: p.Instance})
	}
	for _, p := range d.VIPs {
		r.VIPs = append(r.VIPs, report.Tenure{Span: span(p), Instance: p.Instance})
	}
	for _, p := range d.Pauses {
		r.Pauses = append(r.Pauses, span(p))
	}
	return r
}
