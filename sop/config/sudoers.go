package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A SudoRule lets one user run one command as another, without a password.
type SudoRule struct {
	User    string // login user
	As      string // user that the command runs as; empty means root
	Command string // path of the command; any arguments are allowed
}

// Sudoers returns a file for /etc/sudoers.d with exactly these rules, without duplicates.
// Permission to run a shell gives full root access, however narrow the rule looks, and the
// file's header says so. The rules list no arguments, because sudo and sudo-rs interpret them
// differently.
func Sudoers(rules []SudoRule) ([]byte, error) {
	rules = slices.Clone(rules)
	for i, r := range rules {
		rules[i].As = cmp.Or(r.As, "root")
		if !strings.HasPrefix(r.Command, "/") || strings.ContainsAny(r.Command, " \t\n\r\x00\"\\,:=#*?[]!") {
			return nil, fmt.Errorf("sudoers: %q is not a command with a plain absolute path", r.Command)
		}
		for _, name := range []string{r.User, rules[i].As} {
			if !sudoUser(name) {
				return nil, fmt.Errorf("sudoers: %q is not a valid user name", name)
			}
		}
	}
	slices.SortFunc(rules, func(a, b SudoRule) int {
		return cmp.Or(strings.Compare(a.User, b.User), strings.Compare(a.As, b.As), strings.Compare(a.Command, b.Command))
	})
	rules = slices.Compact(rules)
	var b strings.Builder
	b.WriteString(`# The commands that etcdrill runs with sudo. Install this file as
# /etc/sudoers.d/etcdrill, and check it with: visudo -c -f FILE
#
# THIS MEANS ROOT. The command is a shell, so the user can do anything as the
# user after ALL=. A narrower list would not be safer: a user who can write
# units and root's files can become root. The rule does name the user, keeps
# passwords off command lines, and has sudo log each use.
#
# status and -plan do not need this rule: by default they do not call sudo.
# If sudo requires a terminal, add: Defaults:USER !requiretty
`)
	for _, r := range rules {
		fmt.Fprintf(&b, "%s ALL=(%s) NOPASSWD: %s\n", r.User, r.As, r.Command)
	}
	return []byte(b.String()), nil
}

func sudoUser(name string) bool {
	return name != "" && name != "ALL" && strings.IndexFunc(name, func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune("_.-@", c) // user@domain comes from a directory service
	}) < 0 && !strings.HasPrefix(name, "-") && !strings.HasPrefix(name, "@")
}
