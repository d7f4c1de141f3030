package advice

import (
	"cmp"
	"fmt"
)

// A Note is a warning, a remark or a problem. It stays a value until GroupNotes prints it, so code reads its
// kind and its subjects, and never its words.
type Note struct {
	Kind NoteKind
	// The subjects. Each is empty unless the note is about a single one.
	Host, PostgresCluster, Client string

	Details string
	Advice  Text // continues the details

	// Quoted is the line of another program that the details end with, if any. Brief stands for the details
	// where that line is printed already; if it is empty, the note is left out there.
	Quoted, Brief string

	// Voters is set for a follow-up that applies only while the cluster has that many voters.
	Voters int

	summary string // see Routine
}

// A NoteKind says what a Note is for.
type NoteKind int

// The kinds of notes.
const (
	Warning     NoteKind = iota
	FollowUp             // a warning that leaves work for after a run, whose last lines have it
	Loss                 // a warning that a plan gives up the writes that only the Host has
	Information          // it is printed among the warnings, but is not called one
	Seen                 // evidence for a finding
	Quote                // evidence that is a line of a program's log
)

// NewNote returns a Warning that is about no single host.
func NewNote(details string) Note { return Note{Details: details} }

// Notef is NewNote with a format.
func Notef(format string, args ...any) Note { return NewNote(fmt.Sprintf(format, args...)) }

// NoteOn is Notef for a note about one host.
func NoteOn(host, format string, args ...any) Note {
	return Note{Host: host, Details: fmt.Sprintf(format, args...)}
}

// NewNotes calls NewNote for each of some details.
func NewNotes(details ...string) (all []Note) {
	for _, d := range details {
		all = append(all, NewNote(d))
	}
	return all
}

// SeenOn returns evidence about a host, with a note for each line. The host may be empty.
func SeenOn(host string, lines ...string) (all []Note) {
	for _, line := range lines {
		all = append(all, Note{Kind: Seen, Host: host, Details: line})
	}
	return all
}

// As returns n with another kind.
func (n Note) As(kind NoteKind) Note {
	n.Kind = kind
	return n
}

// In returns n as a note about a PostgreSQL cluster.
func (n Note) In(postgresCluster string) Note {
	n.PostgresCluster = postgresCluster
	return n
}

// OfClient returns n as a note about a program that uses etcd.
func (n Note) OfClient(name string) Note {
	n.Client = name
	return n
}

// Advise returns n with more advice. The arguments are those of Say.
func (n Note) Advise(prose string, commands ...Command) Note {
	n.Advice = n.Advice.Add(prose, commands...)
	return n
}

// Routine returns n as a note that each healthy PostgreSQL cluster gets. The summary says the same of any
// such cluster, and takes the place of those notes if they are many; see Summaries.
func (n Note) Routine(summary string) Note {
	n.summary = summary
	return n
}

// WithAdvice returns n with more advice.
func (n Note) WithAdvice(t Text) Note {
	n.Advice = n.Advice.Join(t)
	return n
}

// IsRoutine reports whether Routine was called.
func (n Note) IsRoutine() bool { return n.summary != "" }

// IsEmpty reports whether n says nothing.
func (n Note) IsEmpty() bool { return n.Details == "" && n.Advice.IsEmpty() }

// String returns n alone, with each command on a line of its own. Only WriteNotes makes those commands complete.
func (n Note) String() string {
	if n.Advice.IsEmpty() {
		return n.Details
	}
	return Say(n.Details).Join(n.Advice).Lines(Command.String)
}

// SaysTheSame reports whether two notes have the same details.
func (n Note) SaysTheSame(other Note) bool { return n.Details == other.Details }

// HasTextOf reports whether two notes are printed alike.
func (n Note) HasTextOf(other Note) bool { return n.SaysTheSame(other) && n.String() == other.String() }

// CompareNotes orders notes by their details, for those that are found in no fixed order.
func CompareNotes(a, b Note) int { return cmp.Compare(a.Details, b.Details) }

// WriteNotes makes notes ready to be printed: it replaces each command with the line that format writes for it.
func WriteNotes(notes []Note, format func(Command) string) (written []Note) {
	for _, n := range notes {
		n.Advice = n.Advice.withCommandLines(format)
		written = append(written, n)
	}
	return written
}

// MarshalText stores a note as its text.
func (n Note) MarshalText() ([]byte, error) { return []byte(n.String()), nil }

// UnmarshalText reads a stored note, whose kind and subjects are not known any more.
func (n *Note) UnmarshalText(text []byte) error {
	*n = NewNote(string(text))
	return nil
}
