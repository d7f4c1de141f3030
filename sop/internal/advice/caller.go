package advice

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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

// FormatCommands writes advice as command lines. The result is never nil.
func FormatCommands(c Caller, v view.View, all []Command) []string {
	lines := []string{}
	for _, a := range all {
		lines = append(lines, FormatCommand(c, v, a))
	}
	return lines
}

// FormatCommand returns a command as a line that the caller can paste into a shell.
func FormatCommand(c Caller, v view.View, a Command) string {
	switch {
	case a.Copy != nil:
		return a.Copy.command(v, c)
	case a.Connects && c.Embedded:
		return "# with lab:exec: " + a.Shell
	case a.Shell != "" && a.Host == "":
		return a.Shell
	case a.Shell != "" && !c.Embedded:
		return plan.CommandOnHost(v, a.Host, a.Shell)
	case a.Shell != "":
		return fmt.Sprintf("# on %s: %s", a.Host, a.Shell)
	}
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
		quoted[i] = plan.QuoteArgument(w)
	}
	return strings.Join(quoted, " ")
}
