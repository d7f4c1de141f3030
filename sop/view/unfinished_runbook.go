package view

import "time"

// MaxRunbookBreak is how long the record of a runbook is trusted without a question. The backup that it has as
// done gets old, and so do its answers.
const MaxRunbookBreak = 24 * time.Hour

// An UnfinishedRunbook is the record of a runbook that has begun on this admin host, and has not ended.
type UnfinishedRunbook struct {
	Call    string // its name and its arguments
	Command string // the command line that continues it
	Updated time.Time
	Next    string // the title of its first unfinished step; empty if only its end remains
	Stopped string // the host whose member it has stopped
	Problem string // why the record cannot be read; Call is only the name then

	Cluster string // the ID of the one that it can continue on; empty for any
	// Hosts are those that it needs in the inventory, and Members those that it needs a member on.
	Hosts, Members []string
	NeedsDecision  bool // a step was under way that must not run twice
}
