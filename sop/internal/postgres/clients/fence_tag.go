package clients

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/host"
)

// The tag of a fence is "nofailover: true" in Patroni's file. Each line that etcdrill adds or changes for it ends with
// a comment that says how to undo that. So the file needs no backup, and the user can go on editing it:
//
//	tags:
//	  nofailover: true # etcdrill fence, was: nofailover: false

const (
	fenceComment = " # etcdrill fence"
	formerLine   = ", was: "
)

var tagPath = []string{"tags", "nofailover"}

// WithFenceTag returns the write that gives Patroni's last file the tag. It fails if that could change anything else.
func (c Client) WithFenceTag(facts host.Facts) (host.WriteFile, error) {
	files := c.Files(facts)
	name := files[len(files)-1] // in a directory, the last file wins
	file := facts.Files[name]
	if !file.Exists || file.Problem != "" {
		return host.WriteFile{}, fmt.Errorf("%s is missing, or cannot be read", name)
	}
	tagged, err := addFenceTag(string(file.Content))
	if err != nil {
		return host.WriteFile{}, fmt.Errorf("%s: %w", name, err)
	}
	return rewritten(name, file, tagged), nil
}

// WithoutFenceTag returns the writes that take the tag out of Patroni's files again.
func (c Client) WithoutFenceTag(facts host.Facts) (writes []host.WriteFile, err error) {
	for _, name := range c.Files(facts) {
		file := facts.Files[name]
		if file.Problem != "" {
			return nil, fmt.Errorf("%s cannot be read: %s", name, file.Problem)
		}
		if !hasFenceComment(file.Content) {
			continue
		}
		untagged, err := removeFenceTag(string(file.Content))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		writes = append(writes, rewritten(name, file, untagged))
	}
	return writes, nil
}

func rewritten(name string, file host.File, content string) host.WriteFile {
	return host.WriteFile{
		Path: name, Content: []byte(content), Secret: true,
		Owner: file.Owner, Group: file.Group, Mode: file.Mode,
	}
}

func hasFenceComment(content []byte) bool { return strings.Contains(string(content), fenceComment) }

func addFenceTag(content string) (string, error) {
	if hasFenceComment([]byte(content)) { // somebody has changed the value
		var err error
		if content, err = removeFenceTag(content); err != nil {
			return "", err
		}
	}
	edited, err := setTag(content)
	if err != nil {
		return "", err
	}
	tagged := markChanges(content, edited)
	settings, err := settingsIn(tagged)
	undone, _ := removeFenceTag(tagged) // the comparison fails then
	keepsOtherKeys := differOnlyIn([]byte(content), []byte(tagged), [][]string{tagPath[:1]})
	if err != nil || !settings.forbidsFailover() || !keepsOtherKeys || undone != content {
		return "", errors.New("the tag cannot be added in a way that can be undone")
	}
	return tagged, nil
}

// setTag changes one line, or inserts lines. A new key comes before an old one, because the last line may lack
// its line break.
func setTag(content string) (string, error) {
	top, err := yamlOf(content)
	if err != nil || len(top.Content) != 1 || len(top.Content[0].Content) == 0 {
		return "", errNotYAML
	}
	root := top.Content[0]
	lines := strings.SplitAfter(content, "\n")
	insert := func(at, column int, added ...string) string {
		for n := range added {
			added[n] = strings.Repeat(" ", column-1) + added[n] + cmp.Or(lineBreakOf(lines[0]), "\n")
		}
		return strings.Join(slices.Insert(lines, min(at, len(lines)), added...), "")
	}
	tags := entries(root, map[*yaml.Node]bool{})[tagPath[0]]
	if tags == nil {
		lastKey := root.Content[max(0, len(root.Content)-2)]
		return insert(lastKey.Line-1, root.Column, "tags:", "  nofailover: true"), nil
	}
	isInBrackets := tags.Style&yaml.FlowStyle != 0
	switch hasTag := entries(tags, map[*yaml.Node]bool{})[tagPath[1]] != nil; {
	case tags.ShortTag() == "!!null":
		return insert(tags.Line, root.Column, "  nofailover: true"), nil
	case isInBrackets && len(tags.Content) == 0:
		lines[tags.Line-1] = strings.Replace(lines[tags.Line-1], "{}", "{nofailover: true}", 1)
		return strings.Join(lines, ""), nil
	case !isInBrackets && !hasTag:
		return insert(tags.Line-1, tags.Column, "nofailover: true"), nil
	}
	edited, err := setKey([]byte(content), tagPath, "true")
	return string(edited), err
}

// markChanges adds the comment to each line of edited that content lacks.
func markChanges(content, edited string) string {
	before, after := strings.SplitAfter(content, "\n"), strings.SplitAfter(edited, "\n")
	first := 0
	for first < min(len(before), len(after)) && before[first] == after[first] {
		first++
	}
	mark := func(n int, comment string) {
		lineBreak := lineBreakOf(after[n])
		after[n] = strings.TrimSuffix(after[n], lineBreak) + comment + lineBreak
	}
	added := len(after) - len(before)
	if added == 0 && first < len(after) {
		old := strings.TrimSuffix(before[first], lineBreakOf(before[first]))
		mark(first, fenceComment+formerLine+strings.TrimLeft(old, " "))
	}
	for n := range added {
		mark(first+n, fenceComment)
	}
	return strings.Join(after, "")
}

func lineBreakOf(line string) string { return line[len(strings.TrimRight(line, "\r\n")):] }

// removeFenceTag undoes as much as it can without undoing an edit of the user.
func removeFenceTag(content string) (string, error) {
	all := func(string) bool { return true }
	hasTag := func(line string) bool { return strings.Contains(line, tagPath[1]) }
	none := func(string) bool { return false }
	turnedOff, _ := setKey([]byte(undoLines(content, none)), tagPath, "false") // it is no valid file then
	for _, candidate := range []string{undoLines(content, all), undoLines(content, hasTag), string(turnedOff)} {
		if differOnlyInTag(content, candidate) {
			return candidate, nil
		}
	}
	return "", errors.New("the file is not valid YAML, or the lines with the comment" + fenceComment +
		" cannot be undone; correct it")
}

// undoLines gives some of the marked lines their former text, and removes the comment from the others.
func undoLines(content string, isUndone func(line string) bool) string {
	var b strings.Builder
	for line := range strings.Lines(content) {
		text, rest, isMarked := strings.Cut(line, fenceComment)
		former, wasChanged := strings.CutPrefix(rest, formerLine)
		switch {
		case !isMarked:
			b.WriteString(line)
		case !isUndone(text):
			b.WriteString(text + lineBreakOf(line))
		case wasChanged:
			indentation := text[:len(text)-len(strings.TrimLeft(text, " "))]
			b.WriteString(indentation + former)
		}
	}
	return b.String()
}

func differOnlyInTag(a, b string) bool {
	ofA, invalidA := settingsIn(a)
	ofB, invalidB := settingsIn(b)
	for _, s := range []patroniSettings{ofA, ofB} {
		delete(s, "tags.nofailover")
		delete(s, "tags.")
	}
	return invalidA == nil && invalidB == nil && maps.Equal(ofA, ofB)
}

func settingsIn(content string) (patroniSettings, error) {
	s := patroniSettings{}
	return s, s.mergeFile([]byte(content))
}
