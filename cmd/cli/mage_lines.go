package cli

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/target"
)

// In a team's magefile, a command line may be for etcdrill or for one of the team's functions. This file decides that,
// before Mage reads the line.

// A mageHelp returns what "mage -h WORD" prints, or "" if the magefile has no such function.
type mageHelp func(word string) string

// askMage is the mageHelp of this program. Mage has no API for its list of targets, so it starts the program again.
func askMage(word string) string {
	self, err := os.Executable()
	if err != nil || strings.HasPrefix(word, "-") {
		return ""
	}
	help := exec.Command(self, word)
	help.Env = append(os.Environ(), "MAGEFILE_HELP=true", envCalled+"=")
	text, err := help.Output()
	if err != nil {
		return ""
	}
	return string(text)
}

// mageOnlyDescribes reports whether Mage runs nothing in this process. That includes the process of askMage.
func mageOnlyDescribes() bool { return len(mageOptions()) > 0 }

// hasFunction reports whether a word is the name of a function in cmd/targets, or of a custom target.
func hasFunction(word string) bool {
	return slices.ContainsFunc(target.All(), func(t target.Target) bool {
		return t.IsImportable() && strings.EqualFold(t.Name, word)
	})
}

// isBuiltInLine reports whether a command line is for etcdrill, in a magefile that imports the targets without a namespace.
func isBuiltInLine(args []string, help mageHelp) bool {
	words := args[firstTarget(args):]
	switch {
	case len(words) == 0:
		return false
	case hasFunction(words[0]): // Mage allows no second function with that name
		return true
	case mageOnlyDescribes():
		return false
	}
	line := command.Line(words, target.All())
	return line != nil && !target.Named(line[0]).IsForDevelopers() && help(words[0]) == ""
}

// printHint says what to type instead of a word such as "plan", before Mage rejects it. The word may be an alias, which
// only Mage can know, so the line stays Mage's.
func printHint(args []string, namespace string, help mageHelp) {
	words := args[firstTarget(args):]
	if len(words) == 0 || mageOnlyDescribes() {
		return
	}
	if hint := command.Hint(words, target.All()); hint != nil && help(namespace+words[0]) == "" {
		fmt.Fprintln(os.Stderr, hint)
	}
}

// A namespacedLine is a command line that begins with a word such as etcd:addMember.
type namespacedLine struct {
	namespace string   // with its colon
	args      []string // the line without the namespace
	help      mageHelp
}

func cutNamespace(args []string, help mageHelp) (line namespacedLine, found bool) {
	i := firstTarget(args)
	if i == len(args) || strings.HasPrefix(args[i], "-") {
		return line, false
	}
	namespace, name, found := strings.Cut(args[i], ":")
	return namespacedLine{namespace + ":", slices.Concat(args[:i], []string{name}, args[i+1:]), help}, found
}

// hasOurTargets reports whether cmd/targets was imported into the namespace.
func (l namespacedLine) hasOurTargets() bool {
	sample := target.Named("addMember")
	return strings.Contains(l.help(l.namespace+sample.Name), sample.Summary)
}

// read returns the request of a line that is for etcdrill, and that Mage would not read as etcdrill does.
func (l namespacedLine) read() (request command.Request, needsAdapting bool) {
	request, err := command.ReadTyped(l.args, target.All())
	if err != nil || len(request.Calls) > 1 {
		return request, false
	}
	t := target.Named(request.Calls[0].Target)
	inMagesForm := t.IsImportable() && slices.EqualFunc(l.args, request.Words, strings.EqualFold)
	if inMagesForm || t.IsForDevelopers() {
		return request, false
	}
	return request, l.hasOurTargets() && !l.namesTeamsFunction()
}

// namesTeamsFunction reports whether the line begins or ends with a function of the magefile's own.
func (l namespacedLine) namesTeamsFunction() bool {
	words := l.args[firstTarget(l.args):]
	if !hasFunction(words[0]) && l.help(l.namespace+words[0]) != "" {
		return true
	}
	return len(words) > 1 && !slices.Contains(words, "--") && l.help(words[len(words)-1]) != ""
}

// forMage returns the canonical form of a request, with the namespace.
func (l namespacedLine) forMage(request command.Request) []string {
	words := slices.Clone(request.Words)
	i := firstTarget(words)
	words[i] = l.namespace + words[i]
	return words
}

// adaptNamespacedLine lets "mage etcd:TARGET" take what "etcdrill TARGET" takes. It rewrites os.Args for Mage. For a
// target that has no function, such as help, it runs the line and exits.
func adaptNamespacedLine() {
	line, found := cutNamespace(os.Args[1:], askMage)
	if !found || mageOnlyDescribes() {
		return
	}
	if command.Hint(line.args[firstTarget(line.args):], target.All()) != nil && line.hasOurTargets() {
		printHint(line.args, line.namespace, askMage)
	}
	request, needsAdapting := line.read()
	if !needsAdapting {
		return
	}
	if !target.Named(request.Calls[0].Target).IsImportable() {
		os.Setenv(envCalled, mageCommand()+" "+line.namespace)
		os.Args = append(os.Args[:1:1], line.args...)
		Main()
	}
	selectInventory(request)
	os.Args = append(os.Args[:1:1], line.forMage(request)...)
}
