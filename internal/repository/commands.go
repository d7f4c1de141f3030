package repository

import (
	"regexp"
	"strings"
	"testing"
)

// A ShownCommand is a command line of etcdrill in a code block of a page.
type ShownCommand struct {
	Page    string
	Program string   // etcdrill, mage or go tool mage
	Words   []string // after the program, with their quotes
}

var (
	shownCall = regexp.MustCompile(`(?m)^ *(?:\$ )?(?:[A-Z_]+=\S+ )*(?:(?:export \w+=|eval ")\$\()?` +
		`(go tool mage|mage|etcdrill) ([a-z](?:'[^'\n]*'|[^#)|>\n])*)`)
	shellWord     = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|\S)+`)
	shellVariable = regexp.MustCompile(`"\$\w+"`)
)

// ShownCommands returns the command lines of all Pages. A variable of the shell is replaced by 1.
func ShownCommands(t *testing.T) (all []ShownCommand) {
	for _, page := range Pages(t) {
		for _, line := range shownCall.FindAllStringSubmatch(codeBlocks(ReadFile(t, page)), -1) {
			words := shellWord.FindAllString(shellVariable.ReplaceAllString(line[2], "1"), -1)
			all = append(all, ShownCommand{Page: page, Program: line[1], Words: words})
		}
	}
	return all
}

// codeBlocks returns the lines of a page that are indented, or fenced as sh, and the commands in its transcripts.
func codeBlocks(page string) string {
	var b strings.Builder
	fenced := false
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "```") {
			fenced = line == "```sh\n"
		} else if fenced || strings.HasPrefix(line, "    ") || strings.HasPrefix(line, "$ ") {
			b.WriteString(line)
		}
	}
	return b.String()
}
