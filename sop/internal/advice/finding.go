package advice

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
	Manual, Loses string
	Remedy        []Command
	Choices       []Choice
	Severity      Severity // overrides the rule's, if set
	Cause         string   // likewise
	Evidence      []string
	When          When // the Remedy applies
	Depends       Dependence
}

// A Dependence names the diagnosis that has to be repaired before a finding gets a remedy of its own.
type Dependence struct {
	On        string // the ID of that diagnosis; empty if there is none
	OwnManual string // the finding's Manual, without the advice to wait
}

// A Choice is one way to resolve a finding. See Choice for the fields.
type Choice struct {
	Keeps, Loses string
	Commands     []Command
	OnlyIf       string
}
