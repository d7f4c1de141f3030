package cli

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A mageFunction is what Mage knows of a target: the parameters of its function.
type mageFunction struct {
	comment string
	args    int
	options []string
}

// mageFunctions are the targets of a magefile, by their names in lower case.
type mageFunctions map[string]mageFunction

func readMageFunctions(t *testing.T, file, namespace string) mageFunctions {
	source, err := parser.ParseFile(token.NewFileSet(), file, repository.ReadFile(t, file), parser.ParseComments)
	require.NoError(t, err)
	all := mageFunctions{}
	for _, declaration := range source.Decls {
		f, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction || !f.Name.IsExported() {
			continue
		}
		name := f.Name.Name
		if f.Recv != nil {
			name = types.ExprString(f.Recv.List[0].Type) + ":" + name
		}
		function := mageFunction{comment: f.Doc.Text()}
		for _, parameter := range f.Type.Params.List[1:] {
			if _, isOptional := parameter.Type.(*ast.StarExpr); isOptional {
				function.options = append(function.options, "-"+parameter.Names[0].Name)
			} else {
				function.args++
			}
		}
		all[strings.ToLower(namespace+name)] = function
	}
	return all
}

func (m mageFunctions) help(word string) string { return m[strings.ToLower(word)].comment }

// requireAccepted requires that Mage reads all words as one call.
func (m mageFunctions) requireAccepted(t *testing.T, words []string) {
	t.Helper()
	function, exists := m[strings.ToLower(words[0])]
	require.True(t, exists, "no function for %q", words)
	require.GreaterOrEqual(t, len(words)-1, function.args, "%q", words)
	for _, word := range words[1+function.args:] {
		option, _, _ := strings.Cut(word, "=")
		require.Contains(t, function.options, option, "%q", words)
	}
}

// printableCommands has every option of every target, and the command for its help. The tests of the advice check
// that the parser accepts each printed command, so these stand for all of them.
func printableCommands(t *testing.T) (all [][]string) {
	for _, declared := range target.All() {
		call := []string{declared.Name}
		for range declared.Args {
			call = append(call, "x")
		}
		all = append(all, call, []string{declared.Name, "--help"}, []string{"help", declared.Name})
		if declared.ReadsInventory() {
			all = append(all, slices.Concat(call, []string{"-i", "site.yml"}))
		}
		for _, f := range declared.Flags {
			words := slices.Concat(call, []string{validOption(t, f)})
			if needed, ok := command.FindFlag(declared, f.Beside); ok {
				words = append(words, validOption(t, needed))
			}
			all = append(all, words)
		}
	}
	return all
}

func validOption(t *testing.T, f target.Flag) string {
	if f.Type == "bool" {
		return "-" + f.Name
	}
	samples := []string{"x", "1", "1s", "1GiB", "10.10.10.10", "23:00", "0123456789ab", "spare", "LabUp"}
	for _, value := range slices.Concat(f.Choices, samples) {
		if f.Check == nil || f.Check(value) == nil {
			return "-" + f.Name + "=" + value
		}
	}
	t.Fatalf("add a valid value of -%s to the samples", f.Name)
	return ""
}

func TestEveryCommandIsAcceptedOnEveryRoute(t *testing.T) {
	testenv.Slow(t)
	clone := readMageFunctions(t, "magefile.go", "")
	imported := readMageFunctions(t, "cmd/targets/targets.go", "")
	namespaced := readMageFunctions(t, "cmd/targets/targets.go", "etcd:")
	commands := printableCommands(t)
	for _, shown := range repository.ShownCommands(t) {
		if command.Line(shown.Words, target.All()) != nil { // the others are runbooks of the tutorial
			commands = append(commands, shown.Words)
		}
	}
	for _, words := range commands {
		request, err := command.ReadTyped(words, target.All())
		require.NoError(t, err, "etcdrill %q", words)
		clone.requireAccepted(t, request.Words)

		line, isOurs := customLine(slices.Concat([]string{programWord}, words))
		require.True(t, isOurs, "mage etcdrill %q", words)
		require.Equal(t, words, line)

		call := request.Calls[0]
		if target.Named(call.Target).IsForDevelopers() {
			continue
		}
		require.True(t, isBuiltInLine(words, imported.help), "mage %q", words)
		requireAcceptedInNamespace(t, namespaced, words, call)
	}
}

func requireAcceptedInNamespace(t *testing.T, functions mageFunctions, words []string, call command.Call) {
	t.Helper()
	typed := slices.Concat([]string{"etcd:" + words[0]}, words[1:])
	line, found := cutNamespace(typed, functions.help)
	require.True(t, found)
	request, needsAdapting := line.read()
	if !target.Named(call.Target).IsImportable() {
		require.True(t, needsAdapting, "nothing runs mage %q", typed)
		return
	}
	if needsAdapting {
		typed = line.forMage(request)
	}
	functions.requireAccepted(t, typed)
	_, err := checkTyped(call, typed)
	require.NoError(t, err, "%q", typed)
	require.NoError(t, checkOptionsPassed(request, typed), "%q", typed)
}

func TestTheTeamKeepsItsOwnFunctions(t *testing.T) {
	functions := readMageFunctions(t, "cmd/targets/targets.go", "etcd:")
	for _, own := range []string{"version", "labup", "deploy", "etcd:version", "k8s:status"} {
		functions[own] = mageFunction{comment: "is the team's"}
	}
	for _, typed := range []string{"", "version", "labUp", "deploy status", "test", "lint", "alias -plan"} {
		require.False(t, isBuiltInLine(strings.Fields(typed), functions.help), typed)
	}
	for _, typed := range []string{"etcd:version", "k8s:status -i x", "k8s:help", "etcd:scenario:list deploy", "etcd:test"} {
		line, _ := cutNamespace(strings.Fields(typed), functions.help)
		_, needsAdapting := line.read()
		require.False(t, needsAdapting, typed)
	}
}
