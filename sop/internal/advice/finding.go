package advice

import "strings"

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
	Cause         string   // likewise
	Evidence      []string
	Advice        Steps

	Client Client // zero unless it is about one Patroni or vip-manager
	// PostgresClusters are those that it is about, if it is about no single host.
	PostgresClusters []string
	// CausedBy has the programs whose failures together lead to it, if those are known.
	CausedBy []Program
}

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

// UnknownCause is the cause of a finding that has no evidence for one.
const UnknownCause = "The cause is not known."

// UnknownCauseWith adds what is known, or what the cause may be.
func UnknownCauseWith(text string) string {
	return strings.TrimSuffix(UnknownCause, ".") + ": " + text + "."
}

// IsUnknownCause reports whether a cause is UnknownCause, or comes from UnknownCauseWith.
func IsUnknownCause(cause string) bool {
	return strings.HasPrefix(cause, strings.TrimSuffix(UnknownCause, "."))
}
