package sop

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

// An advice is one command of a remedy: a call of etcdrill, or a shell command on a host
// or on the admin host.
type advice struct {
	// These describe a call of etcdrill. Caller.command turns them into text.
	target   targetName // empty if the advice is no call
	operands []string
	flags    []callFlag
	waived   []string // safeguards
	reason   string   // for the waivers

	host, shell string
	copy        *remoteFile // instead of those: a file to fetch
	connects    bool        // the command on the admin host connects to a member
}

// runOnHost advises a shell command that root runs on a host. Prefer runTarget: it has
// safeguards, and it works in an embedded lab, whose hosts have no shell.
func runOnHost(name, line string) advice { return advice{host: name, shell: line} }

// runHere advises a command on the admin host. The words are quoted when they are printed.
func runHere(words ...string) advice { return advice{shell: quoteWords(words)} }

// perHost returns the waiver of a safeguard for each host.
func perHost(safeguard string, names []string) []string {
	all := make([]string, len(names))
	for i, h := range names {
		all[i] = safeguard + ":" + h
	}
	return all
}

// A Caller describes how the user reaches a cluster, so that advice can be pasted into
// the same shell.
type Caller struct {
	// Prefix is what stands before a target: "INVENTORY=x.yml go tool mage ". The default
	// is "etcdrill ".
	Prefix string
	// Tunnel is set if the members are reached with -tunnel.
	Tunnel bool
	// Sudo is set if the hosts were read as root.
	Sudo bool
	// AskBecomePass is set if sudo needs a password that the user types.
	AskBecomePass bool
	// Embedded is set in an embedded lab. Commands for its hosts are printed as comments: they
	// have no shell, and ssh to their addresses would reach production.
	Embedded bool
	// LabHosts is the directory that has the files of that lab's hosts.
	LabHosts string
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
	case a.copy != nil:
		return a.copy.command(v, c)
	case a.connects && c.Embedded:
		return "# with lab:exec: " + a.shell
	case a.shell != "" && a.host == "":
		return a.shell
	case a.shell != "" && !c.Embedded:
		return v.onHost(a.host, a.shell)
	case a.shell != "":
		return fmt.Sprintf("# on %s: %s", a.host, a.shell)
	}
	words := a.words()
	if c.Tunnel && !a.has(flagTunnel) {
		words = append(words, flagTunnel.String())
	}
	if c.Sudo && !a.has(flagSudo) && a.calls(targetStatus) {
		words = append(words, flagSudo.String())
	}
	readsAsLogin := a.calls(targetInventoryCheck) || a.calls(targetStatus) && !c.Sudo && !a.has(flagSudo)
	if c.AskBecomePass && !readsAsLogin {
		words = append(words, flagAskBecomePass.String())
	}
	return cmp.Or(c.Prefix, "etcdrill ") + quoteWords(words)
}

func quoteWords(words []string) string {
	quoted := make([]string, len(words))
	for i, w := range words {
		quoted[i] = quoteArgument(w)
	}
	return strings.Join(quoted, " ")
}

// quoteArgument quotes a word for the shell, or the value of a flag.
func quoteArgument(word string) string {
	if name, value, ok := strings.Cut(word, "="); ok && strings.HasPrefix(name, "-") {
		return name + "=" + quoteArgument(value)
	}
	return shell.Quote(word)
}
