package plan

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// hostMark stands for the host in a note that is the same for several hosts.
const hostMark = "\x00"

// listableHost matches a note in which a list can take the place of its one host.
var listableHost = regexp.MustCompile(`^(?:\x00: |[^\x00]* (?:on|of|from) \x00)[^\x00]*$`)

// OncePerNote merges the notes that differ only in their host, and drops repeated ones. The
// order stays, and no fact is lost. All output that lists notes passes through it.
func OncePerNote(notes, hosts []string) []string {
	isHost := hostSet(hosts)
	var patterns []string
	hostsOf := map[string][]string{}
	for _, note := range notes {
		pattern, host := markHost(note, isHost)
		if _, seen := hostsOf[pattern]; !seen {
			patterns = append(patterns, pattern)
		}
		if !slices.Contains(hostsOf[pattern], host) {
			hostsOf[pattern] = append(hostsOf[pattern], host)
		}
	}
	var merged []string
	for _, pattern := range patterns {
		list := strings.Join(hostsOf[pattern], ", ")
		if len(hostsOf[pattern]) == 1 || listableHost.MatchString(pattern) {
			merged = append(merged, strings.ReplaceAll(pattern, hostMark, list))
		} else {
			merged = append(merged, "for each HOST of "+list+": "+strings.ReplaceAll(pattern, hostMark, "HOST"))
		}
	}
	return merged
}

func hostSet(hosts []string) map[string]bool {
	isHost := map[string]bool{}
	for _, h := range hosts {
		isHost[h] = true
	}
	return isHost
}

// DifferOnlyInHost reports whether OncePerNote would merge two notes.
func DifferOnlyInHost(a, b string, hosts []string) bool {
	return len(OncePerNote([]string{a, b}, hosts)) == 1
}

// markHost replaces the first host that a note names with hostMark, wherever it is a whole word.
func markHost(note string, isHost map[string]bool) (pattern, host string) {
	words := strings.Split(note, " ")
	for i, word := range words {
		name := strings.TrimRight(word, ".,:;)")
		if isHost[name] && (host == "" || host == name) {
			host, words[i] = name, hostMark+word[len(name):]
		}
	}
	return strings.Join(words, " "), host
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
