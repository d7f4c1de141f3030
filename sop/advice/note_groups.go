package advice

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A NoteGroup is the text of one note, or of several that differ only in their host.
type NoteGroup struct {
	Kind NoteKind
	Text string
}

// GroupNotes turns notes into text. It drops those that are repeated, and gives one text to those that differ
// only in their host, its commands, and a quoted name such as that of its certificate. The order stays, and no fact
// is lost. Notes with commands must have passed WriteNotes.
func GroupNotes(notes []Note) (all []NoteGroup) {
	var groups []*hostGroup
	isPrinted := map[string]bool{}
	for _, n := range notes {
		text := n.String()
		if text == "" || isPrinted[text] {
			continue
		}
		isPrinted[text] = true
		own := groupOfOne(n)
		if at := slices.IndexFunc(groups, own.belongsTo); at >= 0 {
			groups[at].add(own)
		} else {
			groups = append(groups, own)
		}
	}
	for _, g := range groups {
		all = append(all, NoteGroup{g.kind, g.text()})
	}
	return all
}

// NoteTexts is GroupNotes for a place that prints all kinds alike.
func NoteTexts(notes []Note) (texts []string) {
	for _, g := range GroupNotes(notes) {
		texts = append(texts, g.Text)
	}
	return texts
}

// sharedParts are what the notes of a hostGroup have in common, apart from their wording.
type sharedParts struct {
	kind                    NoteKind
	postgresCluster, client string
}

// A hostGroup is one note with a list of subjects.
type hostGroup struct {
	sharedParts
	wording      wording
	hosts, names []string
	commands     []string // the lines that end each note
}

func groupOfOne(n Note) *hostGroup {
	var commands []Command
	n.Advice, commands = n.Advice.cutLastCommands()
	var lines string
	for _, c := range commands {
		lines += "\n" + textfmt.CommandIndent + c.String()
	}
	w, name := wordingOf(n.String(), n.Host)
	return &hostGroup{
		sharedParts: sharedParts{kind: n.Kind, postgresCluster: n.PostgresCluster, client: n.Client},
		wording:     w,
		hosts:       []string{n.Host},
		names:       []string{name},
		commands:    textfmt.AppendNew(nil, lines),
	}
}

func (g *hostGroup) belongsTo(other *hostGroup) bool {
	isAlike := g.sharedParts == other.sharedParts && g.wording.equals(other.wording)
	return g.wording.namesHost() && isAlike && !slices.Contains(other.hosts, g.hosts[0])
}

func (g *hostGroup) add(other *hostGroup) {
	g.hosts = append(g.hosts, other.hosts...)
	g.names = append(g.names, other.names...)
	g.commands = textfmt.AppendNew(g.commands, other.commands...)
}

// text lists the names in the order of the hosts, unless all are the same.
func (g *hostGroup) text() string {
	names := g.names
	if len(slices.Compact(slices.Clone(names))) == 1 {
		names = names[:1]
	}
	hosts, commands := strings.Join(g.hosts, ", "), strings.Join(g.commands, "")
	if len(g.hosts) == 1 || g.wording.takesList {
		return g.wording.fill(hosts, strings.Join(names, ", ")) + commands
	}
	return "for each HOST of " + hosts + ": " + g.wording.fill("HOST", "") + commands
}

// Summaries has the PostgreSQL clusters of some routine notes, for each summary.
type Summaries map[string]map[string]bool

// SummariesOf returns the Summaries of the routine ones among some notes.
func SummariesOf(notes []Note) Summaries {
	s := Summaries{}
	for _, n := range notes {
		if !n.IsRoutine() {
			continue
		}
		if s[n.summary] == nil {
			s[n.summary] = map[string]bool{}
		}
		s[n.summary][n.PostgresCluster] = true
	}
	return s
}

// Clusters returns the number of PostgreSQL clusters that have a routine note.
func (s Summaries) Clusters() int {
	all := map[string]bool{}
	for _, clusters := range s {
		maps.Copy(all, clusters)
	}
	return len(all)
}

// Replace puts each summary in the place of its first routine note, and drops the other routine notes.
func (s Summaries) Replace(notes []Note) (short []Note) {
	isSaid := map[string]bool{}
	for _, n := range notes {
		switch {
		case !n.IsRoutine():
			short = append(short, n)
		case !isSaid[n.summary]:
			isSaid[n.summary] = true
			count := textfmt.Pluralize(len(s[n.summary]), "PostgreSQL cluster")
			short = append(short, Notef("%s: %s; -verbose lists them", count, n.summary).As(n.Kind))
		}
	}
	return short
}
