package advice

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A Severity says how urgent a Diagnosis is.
type Severity string

// The severities. All but SeverityInfo need action, and make `status -check` fail.
const (
	SeverityCritical Severity = "critical" // the cluster does not serve, or data is at risk
	SeverityError    Severity = "error"    // a member or a client is broken, or cannot be checked
	SeverityWarning  Severity = "warning"  // everything serves, but the data, the quorum or a client is at risk
	SeverityInfo     Severity = "info"     // nothing threatens the data, the quorum or a client
)

// A Finding is one occurrence of a rule's failure. See Diagnosis for the fields.
type Finding struct {
	Host, Message string
	Severity      Severity // overrides the rule's, if set
	Cause         Cause    // likewise
	Evidence      []Note
	Advice        Steps

	// Parts are the notes that the Message is made of, if it has several or is about a host without being that
	// host's finding; see FindingOf.
	Parts []Note

	// Errors are those that it reports, if a run can end with them.
	Errors []error

	Client Client // zero unless it is about one Patroni or vip-manager
	// PostgresClusters are those that it is about, if it is about no single host.
	PostgresClusters []string
	// CausedBy has the programs whose failures together lead to it, if those are known.
	CausedBy []Program
}

// FindingOf returns a finding whose message is made of some written notes.
func FindingOf(parts ...Note) Finding { return Finding{Message: JoinParts(parts), Parts: parts} }

// EvidenceBesideMessage returns the evidence without what the message says already.
func (f Finding) EvidenceBesideMessage() (shown []Note) {
	for _, n := range f.Evidence {
		if n.Quoted != "" && strings.Contains(f.Message, n.Quoted) {
			n.Details = n.Brief
		}
		if !strings.Contains(f.Message, n.Details) && !slices.ContainsFunc(shown, n.SaysTheSame) {
			shown = append(shown, n)
		}
	}
	return shown
}

// JoinParts returns the message that is made of some written notes.
func JoinParts(parts []Note) string { return strings.Join(textfmt.Strings(parts), "; ") }

// A Program is etcd or one of its clients, on a host.
type Program struct {
	Host   string
	Client string // the Name of a Client; empty for etcd
}

// A Client is a program that uses etcd, and its configuration file.
type Client struct {
	Name, File     string
	HasOldSettings bool // the file was corrected, and the program has not loaded it
}

// A Cause explains a finding in one sentence. The zero Cause says nothing.
type Cause struct {
	Text      string
	IsUnknown bool // the Text only says so, and perhaps what the cause may be
}

// KnownCause returns a cause for which there is evidence.
func KnownCause(text string) Cause { return Cause{Text: text} }

// IsKnown reports whether c states a cause.
func (c Cause) IsKnown() bool { return c.Text != "" && !c.IsUnknown }

// UnknownCause is the cause of a finding that has no evidence for one.
func UnknownCause() Cause { return Cause{Text: "The cause is not known.", IsUnknown: true} }

// UnknownCauseWith adds what is known, or what the cause may be.
func UnknownCauseWith(text string) Cause {
	return Cause{Text: "The cause is not known: " + text + ".", IsUnknown: true}
}
