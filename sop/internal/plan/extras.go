package plan

// The types below have aliases in package sop, so each of their exported fields is public and must be
// kept. What only the layers need is in one private struct for each type, its extras.

// StepExtras are the fields of a Step that are not public.
type StepExtras struct {
	// PostgresCluster names the PostgreSQL cluster that the step belongs to; see runByCluster in package engine.
	PostgresCluster string
	// Prefix is that of the one Patroni scope whose keys the step reads; see ForScope.
	Prefix string
	// Independent is set if the failure of another PostgreSQL cluster does not stop it; see Independently.
	Independent bool
	// IsPlaceholder is set if it stands for steps that cannot be planned without root; see UnknownWithoutRoot.
	IsPlaceholder bool
	// HasGeneratedContent is set if the file that it writes does not count for the digest; see WithGeneratedContent.
	HasGeneratedContent bool
	// OnlyIf says when the restart that a placeholder stands for is needed, if that is the exception.
	OnlyIf string
	// IsPrecaution is set if it only prepares Patroni for the changes of the procedure; see FirstChange.
	IsPrecaution bool
	// WasStopped is set on the stop of a Patroni that did not run when the plan was made.
	WasStopped bool
	// IfItFails is set if the run goes on after a failure of the step. It is the warning about that.
	IfItFails string
	// HasAlternative is set if the run plans again after a failure of the step; see HasFailed.
	HasAlternative bool
	// Activates is what it brings into effect besides its action; the engine sets it.
	Activates Activation
}

// StepExtrasOf returns the extras of s, to read or to change them.
func StepExtrasOf(s *Step) *StepExtras { return &s.extras }

// RefusalExtras are the fields of a Refusal that are not public.
type RefusalExtras struct {
	Permanent       bool             // waiting will not fix it
	SigningRequests []SigningRequest // certificates that an external CA has to sign
	IsFailedStep    bool             // a step has failed, and the member that the run had stopped was started again
	HintCommands    []string         // for Text: they carry out the Hint
}

// RefusalExtrasOf returns the extras of r, to read or to change them.
func RefusalExtrasOf(r *Refusal) *RefusalExtras { return &r.extras }
