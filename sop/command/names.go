package command

import (
	"slices"
	"strings"
	"unicode"

	"github.com/etcdrill/etcdrill/sop/target"
)

// Find returns the target with a name, in any spelling that Read accepts.
func Find(name string, targets []target.Target) (target.Target, error) {
	for _, t := range targets {
		if fold(t.Name) == fold(name) && !strings.HasPrefix(name, "-") {
			return t, nil
		}
	}
	return target.Target{}, unknownTarget(name, targets)
}

// FindFlag returns the flag that a word such as --not-after or -notAfter=17:00 names.
func FindFlag(t target.Target, word string) (target.Flag, bool) {
	name, _, _ := cutFlag(word)
	if strings.HasPrefix(name, "-") {
		return target.Flag{}, false
	}
	if fold(name) == "dryrun" {
		name = "plan"
	}
	i := slices.IndexFunc(t.Flags, func(f target.Flag) bool { return fold(f.Name) == fold(name) })
	if i < 0 {
		return target.Flag{}, false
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
