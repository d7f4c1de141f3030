package plan

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/text/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// hostMark stands for the host in a note that is the same for several hosts.
const hostMark = "\x00"

// nameMark stands for the quoted name that belongs to that host, such as the subject of its certificate.
const nameMark = "\x01"

var (
	// listableHost matches a note in which a list can take the place of its one host.
	listableHost = regexp.MustCompile(`^(?:\x00:|[^\x00]* (?:on|of|from) \x00[.,:;)]*)(?: [^\x00]*)?$`)
	quotedName   = regexp.MustCompile(`"[\w.-]+"`)
	lastCommands = regexp.MustCompile(`(?:\n` + textfmt.CommandIndent + `.*)+\n?$`)
	// address matches a word that is HOST:PORT or a URL. Its group is the host.
	address = regexp.MustCompile(`^["(]*(?:\w+://)?\[?([^\[\]/]+?)\]?:\d+(?:[/".,:;)]\S*)?$`)
)

// A mergedNote is a note that is the same for several hosts.
type mergedNote struct {
	pattern      string // with hostMark, and perhaps nameMark
	hosts, names []string
	commands     []string // those that end the notes, which differ by host
}

// A Note is a text about one host, or about none.
type Note struct{ Host, Text string }

// MergeNotes merges the notes that differ only in their host and in a quoted name, and drops repeated
// ones. The order stays, and no fact is lost.
func MergeNotes(notes []Note) []string {
	var all []*mergedNote
	var seen []string
	for _, note := range notes {
		if slices.Contains(seen, note.Text) {
			continue
		}
		seen = append(seen, note.Text)
		pattern, commands := cutLastCommands(note.Text)
		if !strings.Contains(pattern, "\n"+textfmt.CommandIndent) { // a list of hosts must never get into a command
			pattern = markHost(pattern, note.Host)
		}
		pattern, name := markName(pattern)
		at := slices.IndexFunc(all, func(m *mergedNote) bool {
			return m.pattern == pattern && strings.Contains(pattern, hostMark) && !slices.Contains(m.hosts, note.Host)
		})
		if at < 0 {
			at = len(all)
			all = append(all, &mergedNote{pattern: pattern})
		}
		all[at].hosts = append(all[at].hosts, note.Host)
		all[at].names = append(all[at].names, name)
		all[at].commands = textfmt.AppendNew(all[at].commands, commands)
	}
	var merged []string
	for _, m := range all {
		merged = append(merged, m.String()+strings.Join(m.commands, ""))
	}
	return merged
}

// MergeTexts is MergeNotes for what the public API has as plain strings, such as Plan.Warnings, which a
// user's own procedure fills too.
func MergeTexts(texts, hosts []string) []string {
	var notes []Note
	for _, text := range texts {
		notes = append(notes, NoteOf(text, hosts))
	}
	return MergeNotes(notes)
}

// NoteOf takes a plain string to be about the first of some hosts that it names.
func NoteOf(text string, hosts []string) Note {
	prose, _ := cutLastCommands(text)
	return Note{Host: firstHostIn(prose, hosts), Text: text}
}

// cutLastCommands separates a note from the commands that end it.
func cutLastCommands(note string) (prose, commands string) {
	commands = lastCommands.FindString(note)
	return strings.TrimSuffix(note, commands), commands
}

// String lists the names in the order of the hosts, unless all are the same.
func (m *mergedNote) String() string {
	names := m.names
	if len(slices.Compact(slices.Clone(names))) == 1 {
		names = names[:1]
	}
	text := strings.Replace(m.pattern, nameMark, strings.Join(names, ", "), 1)
	list := strings.Join(m.hosts, ", ")
	if len(m.hosts) == 1 || listableHost.MatchString(text) {
		return strings.ReplaceAll(text, hostMark, list)
	}
	return "for each HOST of " + list + ": " + strings.ReplaceAll(text, hostMark, "HOST")
}

// firstHostIn returns the first host that is a whole word, or else the first in an address.
func firstHostIn(text string, hosts []string) string {
	for _, hostIn := range []func(string) (string, int){wholeWord, hostOfAddress} {
		for word := range strings.SplitSeq(text, " ") {
			if name, _ := hostIn(word); name != "" && slices.Contains(hosts, name) {
				return name
			}
		}
	}
	return ""
}

// markHost replaces a host with hostMark, wherever it is a whole word or the host of an address.
func markHost(note, host string) string {
	if host == "" {
		return note
	}
	words := strings.Split(note, " ")
	for i, word := range words {
		name, at := wholeWord(word)
		if name != host {
			name, at = hostOfAddress(word)
		}
		if name == host {
			words[i] = word[:at] + hostMark + word[at+len(host):]
		}
	}
	return strings.Join(words, " ")
}

func wholeWord(word string) (name string, at int) { return strings.TrimRight(word, ".,:;)"), 0 }

func hostOfAddress(word string) (name string, at int) {
	match := address.FindStringSubmatchIndex(word)
	if match == nil {
		return "", 0
	}
	return word[match[2]:match[3]], match[2]
}

// markName replaces the first quoted name with nameMark, if the note can have a list of hosts.
func markName(pattern string) (marked, name string) {
	name = quotedName.FindString(pattern)
	if name == "" || !listableHost.MatchString(pattern) {
		return pattern, ""
	}
	return strings.Replace(pattern, name, nameMark, 1), name
}

// HostNames lists the hosts that a note about this View can name.
func HostNames(v view.View) (names []string) {
	for _, h := range v.Hosts {
		names = append(names, h.Name)
	}
	for _, m := range v.Members {
		names = append(names, v.HostOf(m))
	}
	return names
}

// WarnOfFollowUp adds a warning that names a command for after the run. A run prints it in its
// last lines.
func WarnOfFollowUp(p *Plan, text string) {
	p.Warnings, p.followUps = append(p.Warnings, text), append(p.followUps, text)
}

// WarnOfLoss adds a warning that the plan gives up the writes that only one host has.
func WarnOfLoss(p *Plan, host, loss string) {
	if warning := "this loses " + loss; !slices.Contains(p.Warnings, warning) {
		p.Warnings = append(slices.Clip(p.Warnings), warning)
	}
	p.losesOn = append(slices.Clip(p.losesOn), host)
}

// WarnsOfLoss reports whether WarnOfLoss was called for a host.
func WarnsOfLoss(p Plan, host string) bool { return slices.Contains(p.losesOn, host) }

// FollowUpWarnings returns the warnings that WarnOfFollowUp has added.
func FollowUpWarnings(p Plan) []string { return p.followUps }

// Inform adds a line that is printed among the warnings, but is not called one.
func Inform(p *Plan, text string) {
	p.Warnings = append(p.Warnings, text)
	p.information = append(p.information, text)
}

// InformationOf returns the lines that Inform has added, merged as MergeTexts does.
func InformationOf(p Plan, hosts []string) []string { return MergeTexts(p.information, hosts) }
