package advice

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A wording is the prose of a note, with blanks for its host and for a quoted name, such as that of its certificate.
// It is derived from the prose, because much of that is an error of another program or a user's own refusal.
// Filling the blanks gives the same prose again.
type wording struct {
	// parts are the texts around the host. One of them may be split at the name.
	parts     [][]string
	takesList bool // several hosts can stand in the place of one
}

var quotedName = regexp.MustCompile(`"[\w.-]+"`)

// wordingOf takes the host out of some prose, and its first quoted name if there is room for a list of them.
func wordingOf(prose, host string) (w wording, name string) {
	parts := []string{prose}
	if !textfmt.HasCommand(prose) { // a list of hosts must never get into a command
		parts = textfmt.SplitAtHost(prose, host)
	}
	w.takesList = len(parts) == 2 && isPlace(parts[0], parts[1])
	for _, part := range parts {
		aroundName := []string{part}
		if found := quotedName.FindString(part); w.takesList && name == "" && found != "" {
			name = found
			aroundName = strings.SplitN(part, name, 2)
		}
		w.parts = append(w.parts, aroundName)
	}
	return w, name
}

// isPlace reports whether the host between two texts is a label, or follows a preposition. No verb depends on it then.
func isPlace(before, after string) bool {
	punctuation, _, _ := strings.Cut(after, " ")
	if before == "" {
		return punctuation == ":"
	}
	precedes := func(preposition string) bool { return strings.HasSuffix(before, " "+preposition+" ") }
	return slices.ContainsFunc([]string{"on", "of", "from"}, precedes) && strings.Trim(punctuation, ".,:;)") == ""
}

func (w wording) namesHost() bool { return len(w.parts) > 1 }

func (w wording) equals(other wording) bool {
	return slices.EqualFunc(w.parts, other.parts, slices.Equal)
}

func (w wording) fill(hosts, names string) string {
	var parts []string
	for _, aroundName := range w.parts {
		parts = append(parts, strings.Join(aroundName, names))
	}
	return strings.Join(parts, hosts)
}
