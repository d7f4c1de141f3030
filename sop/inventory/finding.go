package inventory

import (
	"cmp"
	"fmt"
)

// Level is the severity of a Finding.
type Level int

// A Fault is an error: the inventory cannot be used to create or change a cluster. A Warning
// is probably a mistake. A Note is informational.
const (
	Fault Level = iota
	Warning
	Note
)

func (l Level) String() string {
	switch l {
	case Fault:
		return "error"
	case Warning:
		return "warning"
	}
	return "note"
}

// A Finding is one error, warning or note about an inventory.
type Finding struct {
	Line  int // starts at 1; 0 for the file as a whole
	Level Level
	Text  string
	Fix   string // suggested fix; may be empty
	// File is the file that the finding is about. It is "" for the file at Inventory.Path.
	File string
	// Unresolved is set where a file could not be read or a value could not be
	// resolved, so that something is unknown.
	Unresolved bool
	// Clients is set on a Warning if the set of etcd's clients, or the way to reach one, is
	// unknown. Changes that update clients are then refused.
	Clients bool
	// Password is set on a Warning if a password of etcd cannot be resolved. Most commands can do without it.
	Password bool
}

func compareFindings(a, b Finding) int {
	return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Level, b.Level), cmp.Compare(a.Text, b.Text), cmp.Compare(a.Fix, b.Fix))
}

func (f Finding) String() string {
	s := f.Level.String() + ": " + f.Text
	if f.Line > 0 || f.File != "" {
		s = fmt.Sprintf("%s: %s", place{f.File, f.Line}, s)
	}
	if f.Fix != "" {
		s += " (" + f.Fix + ")"
	}
	return s
}
