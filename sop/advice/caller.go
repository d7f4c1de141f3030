package advice

import (
	"cmp"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
)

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

// FormatCall returns a call as a caller has to type it.
func FormatCall(c Caller, a Command) string {
	words := a.Words()
	if c.Tunnel && !a.Has(FlagTunnel) {
		words = append(words, FlagTunnel.String())
	}
	if c.Sudo && !a.Has(FlagSudo) && a.Calls(TargetStatus) {
		words = append(words, FlagSudo.String())
	}
	readsAsLogin := a.Calls(TargetInventoryCheck) || a.Calls(TargetStatus) && !c.Sudo && !a.Has(FlagSudo)
	if c.AskBecomePass && !readsAsLogin {
		words = append(words, flagAskBecomePass.String())
	}
	return cmp.Or(c.Prefix, "etcdrill ") + QuoteWords(words)
}

// QuoteWords joins words into a command line, and quotes those that a shell would interpret.
func QuoteWords(words []string) string {
	quoted := make([]string, len(words))
	for i, w := range words {
		quoted[i] = QuoteArgument(w)
	}
	return strings.Join(quoted, " ")
}

// QuoteArgument quotes a word for the shell, or the value of a flag.
func QuoteArgument(word string) string {
	if name, value, ok := strings.Cut(word, "="); ok && strings.HasPrefix(name, "-") {
		return name + "=" + QuoteArgument(value)
	}
	return shell.Quote(word)
}
