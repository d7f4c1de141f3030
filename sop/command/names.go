package command

import (
	"slices"
	"strings"
	"unicode"
)

// Find returns the target with a name, in any spelling that Read accepts.
func Find(name string, targets []Target) (Target, error) {
	for _, t := range targets {
		if fold(t.Name) == fold(name) && !strings.HasPrefix(name, "-") {
			return t, nil
		}
	}
	return Target{}, unknownTarget(name, targets)
}

// Flag returns the flag that a word such as --not-after or -notAfter=17:00 names.
func (t Target) Flag(word string) (Flag, bool) {
	name, _, _ := cutFlag(word)
	if strings.HasPrefix(name, "-") {
		return Flag{}, false
	}
	if fold(name) == "dryrun" {
		name = "plan"
	}
	i := slices.IndexFunc(t.Flags, func(f Flag) bool { return fold(f.Name) == fold(name) })
	if i < 0 {
		return Flag{}, false
	}
	return t.Flags[i], true
}

// cutFlag splits -name=value or --name=value.
func cutFlag(word string) (name, value string, hasValue bool) {
	return strings.Cut(strings.TrimPrefix(strings.TrimPrefix(word, "-"), "-"), "=")
}

// fold removes what the spellings of one name differ in: addMember, add-member, add_member.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '-' || r == '_' || r == ':' {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}
