package manual

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/target"
)

// Cobra supplies the completion scripts and the protocol by which they ask the program
// for candidates. It does not parse etcdrill's command lines.
func completer(targets []target.Target) *cobra.Command {
	return &cobra.Command{
		Use: "etcdrill", DisableFlagParsing: true, Args: cobra.ArbitraryArgs,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		ValidArgsFunction: func(_ *cobra.Command, before []string, word string) ([]string, cobra.ShellCompDirective) {
			found, files := candidates(targets, before, word)
			if files {
				return found, cobra.ShellCompDirectiveDefault
			}
			return found, cobra.ShellCompDirectiveNoFileComp
		},
	}
}

// Script writes the completion script for a shell.
func Script(w io.Writer, shell string) error {
	switch c := completer(nil); shell {
	case "bash":
		return c.GenBashCompletionV2(w, true)
	case "zsh":
		return c.GenZshCompletion(w)
	case "fish":
		return c.GenFishCompletion(w, true)
	}
	return fmt.Errorf("%w: there is no completion script for %q: use bash, zsh or fish", command.ErrUsage, shell)
}

// Complete answers if args is the question of a completion script, and reports whether it is.
func Complete(w io.Writer, args []string, targets []target.Target) (asked bool, err error) {
	if len(args) == 0 || args[0] != cobra.ShellCompRequestCmd && args[0] != cobra.ShellCompNoDescRequestCmd {
		return false, nil
	}
	c := completer(targets)
	c.SetArgs(args)
	c.SetOut(w)
	c.SetErr(io.Discard)
	return true, c.Execute()
}

// candidates returns what a word may become, each with its description after a tab, and
// whether it may be the name of a file.
func candidates(targets []target.Target, before []string, word string) (found []string, files bool) {
	if len(before) > 0 && before[len(before)-1] == "-i" {
		return nil, true
	}
	line := command.Line(before, targets)
	if line == nil {
		return targetNames(targets, word), false
	}
	t, _ := command.Find(line[0], targets) // Line has found it
	if f, ok := command.FindFlag(t, word); ok && strings.HasPrefix(word, "-") && strings.Contains(word, "=") {
		_, value, _ := strings.Cut(word, "=")
		return values(t, f, value)
	}
	if strings.HasPrefix(word, "-") {
		dashes := "-"
		if strings.HasPrefix(word, "--") {
			dashes = "--"
		}
		for _, f := range t.Flags {
			found = offer(found, word, f.Help, dashes+f.Name, dashes+kebab(f.Name))
			if f.Name == "plan" && dashes == "--" {
				found = offer(found, word, f.Help, "--dry-run")
			}
		}
		return offer(found, word, "describe this target", dashes+"help"), false
	}
	last := before[len(before)-1]
	if f, ok := command.FindFlag(t, last); ok && strings.HasPrefix(last, "-") && !strings.Contains(last, "=") && f.Type != "bool" {
		return values(t, f, word)
	}
	switch t.Name {
	case "help":
		return append(targetNames(targets, word), withPrefix(word, "targets", "options", "environment", "exit-status")...), false
	case "completion":
		return withPrefix(word, "bash", "zsh", "fish"), false
	}
	return nil, slices.ContainsFunc(strings.Fields(signature(t))[1:], namesFile)
}

func targetNames(targets []target.Target, word string) (found []string) {
	for _, t := range targets {
		found = offer(found, word, t.Summary, t.Name, kebab(t.Name))
	}
	return found
}

func values(t target.Target, f target.Flag, word string) (found []string, files bool) {
	switch {
	case f.Type == "bool":
		return withPrefix(word, "true", "false"), false
	case f.Name == "waive":
		earlier := word[:strings.LastIndex(word, ",")+1]
		for _, name := range target.Waivable() {
			found = append(found, withPrefix(word, earlier+name)...)
		}
		return found, false
	}
	return withPrefix(word, f.Choices...), namesFile(placeholder(t, f))
}

func namesFile(placeholder string) bool {
	return slices.Contains([]string{"FILE", "DIR", "PATTERN"}, strings.Trim(placeholder, "[]"))
}

// offer adds the first spelling that begins with word.
func offer(found []string, word, description string, spellings ...string) []string {
	if fits := withPrefix(word, spellings...); len(fits) > 0 {
		return append(found, cobra.CompletionWithDesc(fits[0], description))
	}
	return found
}

func withPrefix(prefix string, words ...string) []string {
	return slices.DeleteFunc(slices.Clone(words), func(w string) bool { return !strings.HasPrefix(w, prefix) })
}

// kebab turns addMember into add-member.
func kebab(name string) string {
	var b strings.Builder
	for _, r := range name {
		if unicode.IsUpper(r) {
			b.WriteByte('-')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
