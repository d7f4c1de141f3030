package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
)

// A Safeguard describes a check that can refuse a procedure.
type Safeguard struct {
	Name   string // as refusals and -waive spell it
	Topic  string // the group that the manual lists it in
	Checks string // what it does, in Markdown
	Risk   string // what waiving it risks; empty if it cannot be waived
}

// Safeguards lists every safeguard, by topic. docs/reference/safeguards.md is generated from it.
func Safeguards() []Safeguard {
	var all []Safeguard
	for _, s := range safeguard.All() {
		all = append(all, Safeguard{Name: s.Name, Topic: s.Topic, Checks: s.Checks, Risk: s.Risk})
	}
	return all
}

// Waivable returns the sorted names of the safeguards that -waive can skip.
func Waivable() []string {
	var names []string
	for _, s := range Safeguards() {
		if s.Risk != "" {
			names = append(names, s.Name)
		}
	}
	slices.Sort(names)
	return names
}

// waivable accepts the name of a safeguard, alone or with the one host that it is waived for:
// references-reachable:10.10.10.9.
func waivable(element string) error {
	name, host, forHost := strings.Cut(element, ":")
	if slices.Contains(Waivable(), name) {
		if forHost && host == "" {
			return fmt.Errorf("%s needs a host after the colon", element)
		}
		return nil
	}
	if name == "all" {
		return errors.New("you cannot waive all safeguards; name each one")
	}
	if slices.ContainsFunc(Safeguards(), func(s Safeguard) bool { return s.Name == name }) {
		return fmt.Errorf("safeguard %s cannot be waived; run the command without it to see what to do instead", name)
	}
	hint := ""
	if near, ok := Nearest(name, Waivable()); ok {
		hint = fmt.Sprintf("; did you mean %s?", near)
	}
	return fmt.Errorf("%s is not a safeguard that can be waived%s", name, hint)
}
