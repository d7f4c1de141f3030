package view

import "time"

// An UnfinishedRunbook is the record of a runbook that has begun on this admin host, and has not ended.
type UnfinishedRunbook struct {
	Call    string // its name and its arguments
	Command string // the command line that continues it
	Updated time.Time
	Next    string // the title of its first unfinished step; empty if only its end remains
	Stopped string // the host whose member it has stopped
	Problem string // why the record cannot be read; Call is only the name then
}
