package advice

// A Severity says how urgent a Diagnosis is.
type Severity string

// The severities. All but SeverityInfo need action, and make `status -check` fail.
const (
	SeverityCritical Severity = "critical" // the cluster does not serve, or data is at risk
	SeverityError    Severity = "error"    // a member or a client is broken, or procedures refuse to run
	SeverityWarning  Severity = "warning"  // everything serves, and something has to be updated
	SeverityInfo     Severity = "info"     // nothing has to be done
)

// A Finding is one occurrence of a rule's failure. See Diagnosis for the fields.
type Finding struct {
	Host, Message string
	Manual, Loses string
	Remedy        []Command
	Choices       []Choice
	Severity      Severity // overrides the rule's, if set
}

// A Choice is one way to resolve a finding. See Choice for the fields.
type Choice struct {
	Keeps, Loses string
	Commands     []Command
}
