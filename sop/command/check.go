package command

import (
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/target"
)

// Check returns the error of ReadTyped.
func Check(args []string, targets []target.Target) error {
	_, err := ReadTyped(args, targets)
	return err
}

// ForMage returns a command line in canonical form. A line that Read refuses stays as it is.
func ForMage(args []string, targets []target.Target) []string {
	r, err := Read(args, targets)
	if err != nil {
		return slices.Clone(args)
	}
	return r.Words
}

// Line returns a command line in canonical form, without the options before the target and
// with the names of flags in lower case. It returns nil for an empty line, -l or -h.
func Line(args []string, targets []target.Target) []string {
	p := reader{rest: ForMage(args, targets), targets: targets, isTyped: true}
	given, err := p.leadingOptions()
	if err != nil || given["l"] || given["h"] || len(p.rest) == 0 {
		return nil
	}
	t, err := p.target()
	if err != nil {
		return nil
	}
	line := []string{t.Name}
	for _, word := range p.rest {
		if name, _, _ := strings.Cut(word, "="); strings.HasPrefix(name, "-") {
			word = strings.ToLower(name) + word[len(name):]
		}
		line = append(line, word)
	}
	return line
}

// Set reports whether a command line turns a boolean flag on.
func Set(args []string, flag string) bool {
	for _, word := range ForMage(args, target.All()) {
		if name, value, hasValue := strings.Cut(word, "="); strings.EqualFold(name, "-"+flag) {
			on, _ := strconv.ParseBool(value)
			return on || !hasValue
		}
	}
	return false
}
