package sop

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// An advice is one command of a remedy: a call of etcdrill, or a shell command on a host.
type advice struct {
	args        []string // target, arguments and flags
	host, shell string
}

// runTarget advises a call of etcdrill. The words are quoted when they are printed.
func runTarget(args ...string) advice { return advice{args: args} }

// runOnHost advises a shell command that root runs on a host. Prefer runTarget: it has
// safeguards, and it works in an embedded lab, whose hosts have no shell.
func runOnHost(name, shell string) advice { return advice{host: name, shell: shell} }

// A Caller describes how the user reaches a cluster, so that advice can be pasted into
// the same shell.
type Caller struct {
	// Prefix is what stands before a target: "INVENTORY=x.yml go tool mage ". The default
	// is "etcdrill ".
	Prefix string
	// Tunnel is set if the members are reached with -tunnel.
	Tunnel bool
	// OnHost returns the command line that runs a shell command as root on a host. If it
	// is nil, such commands are printed as comments.
	OnHost func(h inventory.Host, shell string) string
}

// commands writes advice as command lines. The result is never nil.
func (c Caller) commands(v View, all []advice) []string {
	lines := []string{}
	for _, a := range all {
		lines = append(lines, c.command(v, a))
	}
	return lines
}

func (c Caller) command(v View, a advice) string {
	switch {
	case a.shell != "" && c.OnHost != nil:
		return c.OnHost(v.Spec(a.host), a.shell)
	case a.shell != "":
		return fmt.Sprintf("# on %s: %s", a.host, a.shell)
	}
	words := make([]string, len(a.args))
	for i, w := range a.args {
		words[i] = quoteArgument(w)
	}
	if c.Tunnel {
		words = append(words, "-tunnel")
	}
	return cmp.Or(c.Prefix, "etcdrill ") + strings.Join(words, " ")
}

// quoteArgument quotes a word for the shell, or the value of a flag.
func quoteArgument(word string) string {
	if name, value, ok := strings.Cut(word, "="); ok && strings.HasPrefix(name, "-") {
		return name + "=" + quoteArgument(value)
	}
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+./:,@%"
	if word != "" && strings.Trim(word, plain) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
