package advice

import (
	"maps"
	"regexp"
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

// nameMark stands for the quoted name that belongs to a host.
const nameMark = "\x01"

var (
	// listableHost matches prose that is still English with a list in the place of its one host.
	listableHost = regexp.MustCompile(`^(?:\x00:|[^\x00]* (?:on|of|from) \x00[.,:;)]*)(?: [^\x00]*)?$`)
	quotedName   = regexp.MustCompile(`"[\w.-]+"`)
)

// sharedParts are what the notes of a hostGroup have in common.
type sharedParts struct {
	kind                    NoteKind
	postgresCluster, client string
	prose                   string // with textfmt.HostMark, and perhaps nameMark
}

// A hostGroup has the notes that are the same for several hosts.
type hostGroup struct {
	sharedParts
	hosts, names []string
	commands     []string // the lines that end each note
}

func groupOfOne(n Note) *hostGroup {
	g := &hostGroup{hosts: []string{n.Host}}
	g.sharedParts = sharedParts{kind: n.Kind, postgresCluster: n.PostgresCluster, client: n.Client}

	var commands []Command
	n.Advice, commands = n.Advice.cutLastCommands()
	var lines string
	for _, c := range commands {
		lines += "\n" + textfmt.CommandIndent + c.String()
	}
	g.commands = textfmt.AppendNew(nil, lines)

	g.prose = n.String()
	if !textfmt.HasCommand(g.prose) { // a list of hosts must never get into a command
		g.prose = textfmt.MarkHost(g.prose, n.Host)
	}
	var name string
	if n.Host != "" && listableHost.MatchString(g.prose) {
		name = quotedName.FindString(g.prose)
	}
	if name != "" {
		g.prose = strings.Replace(g.prose, name, nameMark, 1)
	}
	g.names = []string{name}
	return g
}

func (g *hostGroup) belongsTo(other *hostGroup) bool {
	namesHost := strings.Contains(g.prose, textfmt.HostMark)
	return namesHost && g.sharedParts == other.sharedParts && !slices.Contains(other.hosts, g.hosts[0])
}

func (g *hostGroup) add(other *hostGroup) {
	g.hosts = append(g.hosts, other.hosts...)
	g.names = append(g.names, other.names...)
	g.commands = textfmt.AppendNew(g.commands, other.commands...)
}

// text lists the names in the order of the hosts, unless all are the same.
func (g *hostGroup) text() string {
	if g.hosts[0] == "" {
		return g.prose + strings.Join(g.commands, "")
	}
	names := g.names
	if len(slices.Compact(slices.Clone(names))) == 1 {
		names = names[:1]
	}
	prose := strings.Replace(g.prose, nameMark, strings.Join(names, ", "), 1)
	hosts := strings.Join(g.hosts, ", ")
	if len(g.hosts) == 1 || listableHost.MatchString(prose) {
		prose = strings.ReplaceAll(prose, textfmt.HostMark, hosts)
	} else {
		prose = "for each HOST of " + hosts + ": " + strings.ReplaceAll(prose, textfmt.HostMark, "HOST")
	}
	return prose + strings.Join(g.commands, "")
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
