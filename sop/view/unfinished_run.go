package view

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
)

// An UnfinishedRun is a command that has made changes from this admin host, in one run or in several,
// and has not reached its goal.
type UnfinishedRun struct {
	Procedure string
	GiveUp    string   // Plan.GiveUp of its first run; empty if the journal does not have it
	Removed   []string // the hosts whose members it began to remove
	Added     []string // the hosts that it began to add as learners
	Listed    []string // the hosts that it began to write into the inventory
	// Previous is the command that was unfinished when this one began; nil if there was none.
	Previous *UnfinishedRun
}

// GiveUpCommand returns the call that GiveUp stores.
func (r UnfinishedRun) GiveUpCommand() advice.Command { return advice.ParseStored(r.GiveUp) }

// A FailedRun is a command that has ended with an error.
type FailedRun struct {
	Procedure, Error string
	RefusedBy        string // the safeguard; empty for any other error
}

// EndedWith reports whether the run has failed with an error. Its journal has that only as text.
func (r FailedRun) EndedWith(text string) bool { return text != "" && strings.Contains(r.Error, text) }
