package scenarios

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
)

// The first release named steps by their titles. This file keeps such names working.

// legacyIDs returns the IDs of the steps that a title of the first release, or its first
// words, stood for.
func legacyIDs(title string) []sop.StepID {
	if id := sop.StepID(title); id == sop.StepCompact {
		return []sop.StepID{id, sop.StepCompactAgain} // both titles began with this word
	} else if id.Known() {
		return []sop.StepID{id}
	}
	return sop.StepIDsOfTitlePrefix(title)
}

// hasDetailsOf reports whether a step's title has the paths, versions and other values
// of the title that a scenario names. "set aside /wal" does not match "set aside /data".
func hasDetailsOf(named, title string) bool {
	words := strings.Fields(named)
	id, _ := sop.StepIDOfTitle(named)
	for fixed := 1; fixed < len(words); fixed++ {
		if open, ok := sop.StepIDOfTitle(strings.Join(words[:fixed], " ") + " *"); !ok || open != id {
			continue
		}
		have := strings.Fields(strings.ReplaceAll(unstamped(title), ",", " "))
		return !slices.ContainsFunc(words[fixed:], func(w string) bool {
			w = strings.TrimSuffix(w, ",")
			plain := strings.Trim(w, "abcdefghijklmnopqrstuvwxyz") == ""
			return !plain && !slices.Contains(have, w)
		})
	}
	return true
}

// trailingID is the ID that the title of a removal ends in.
var trailingID = regexp.MustCompile(` [0-9a-f]{8,16}$`)

// legacyPointStep is the part of a kill point's name that the first release made from
// the step's title.
func legacyPointStep(m Moment) string {
	return slug(trailingID.ReplaceAllString(unstamped(m.Title), ""))
}

var anyStamp = regexp.MustCompile(stampForm)

// unstamped is a title as a scenario names it.
func unstamped(title string) string { return anyStamp.ReplaceAllString(title, "STAMP") }
