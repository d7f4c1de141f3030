package advice

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A Text is advice in prose with commands in it, such as the hint of a refusal. The commands stay values
// until the Text is printed. The zero Text is empty.
type Text struct{ parts []textPart }

// A textPart is a command, or else prose.
type textPart struct {
	prose   string
	command *Command
}

// Say returns prose with a command in the place of each %s. Without commands, the prose is taken
// literally, so give a user's text to a Say or an Add of its own.
//
// Each command is printed on a line of its own. Do not put it in parentheses.
func Say(prose string, commands ...Command) Text {
	var t Text
	for _, c := range commands {
		before, after, _ := strings.Cut(prose, "%s")
		t.parts = append(t.parts, textPart{prose: before}, textPart{command: &c})
		prose = after
	}
	if prose != "" {
		t.parts = append(t.parts, textPart{prose: prose})
	}
	return t
}

// Add returns t followed by what Say returns.
func (t Text) Add(prose string, commands ...Command) Text { return t.Join(Say(prose, commands...)) }

// Join returns t followed by another Text.
func (t Text) Join(next Text) Text { return Text{slices.Concat(t.parts, next.parts)} }

// JoinTexts puts a separator between texts.
func JoinTexts(texts []Text, separator string) (all Text) {
	for i, t := range texts {
		if i > 0 {
			all = all.Add(separator)
		}
		all = all.Join(t)
	}
	return all
}

// FirstOf returns the first Text that is not empty.
func FirstOf(texts ...Text) Text {
	for _, t := range texts {
		if !t.IsEmpty() {
			return t
		}
	}
	return Text{}
}

// Continuing returns t in the middle of a sentence that begins with some prose.
func (t Text) Continuing(prose string) Text {
	parts := slices.Clone(t.parts)
	if len(parts) > 0 {
		if first, size := utf8.DecodeRuneInString(parts[0].prose); size > 0 {
			parts[0].prose = string(unicode.ToLower(first)) + parts[0].prose[size:]
		}
	}
	return Say(prose).Join(Text{parts})
}

// AsSentence returns t with a capital letter and a full stop.
func (t Text) AsSentence() Text {
	if t.IsEmpty() {
		return t
	}
	parts := slices.Clone(t.parts)
	if first, size := utf8.DecodeRuneInString(parts[0].prose); size > 0 {
		parts[0].prose = string(unicode.ToUpper(first)) + parts[0].prose[size:]
	}
	return Text{parts}.Add(".")
}

// IsEmpty reports whether t says nothing.
func (t Text) IsEmpty() bool { return len(t.parts) == 0 }

// Commands returns the commands in t.
func (t Text) Commands() (all []Command) {
	for _, p := range t.parts {
		if p.command != nil {
			all = append(all, *p.command)
		}
	}
	return all
}

// Mentions reports whether the prose of t has a word, such as an option.
func (t Text) Mentions(word string) bool {
	prose := t.Inline(func(Command) string { return " " })
	return slices.ContainsFunc(strings.Fields(prose), func(w string) bool { return strings.TrimRight(w, ".,;)") == word })
}

// Inline returns t on one line, with each command as format writes it.
func (t Text) Inline(format func(Command) string) string {
	var b strings.Builder
	for _, p := range t.parts {
		if p.command != nil {
			b.WriteString(format(*p.command))
		}
		b.WriteString(p.prose)
	}
	return b.String()
}

// String returns t on one line, for a place that names its commands and does not offer them.
func (t Text) String() string { return t.Inline(Command.String) }

// afterCommand are the characters that are dropped after a command.
const afterCommand = ".,;: "

// Lines returns t with each command on an indented line of its own, as format writes it. Punctuation after a
// command is dropped: it would be copied with the command, or begin the next line.
func (t Text) Lines(format func(Command) string) string {
	var lines []string
	var prose string
	endProse := func() {
		if len(lines) > 0 {
			prose = strings.TrimLeft(prose, afterCommand)
		}
		if prose = strings.TrimSpace(prose); prose != "" {
			lines = append(lines, prose)
		}
		prose = ""
	}
	for _, p := range t.parts {
		prose += p.prose
		if p.command != nil {
			endProse()
			lines = append(lines, textfmt.CommandIndent+format(*p.command))
		}
	}
	endProse()
	return strings.Join(lines, "\n")
}

// cutLastCommands separates t from the commands that end it.
func (t Text) cutLastCommands() (before Text, commands []Command) {
	before = t
	for i, p := range slices.Backward(t.parts) {
		if p.command != nil {
			before = Text{t.parts[:i]}
			commands = slices.Insert(commands, 0, *p.command)
		} else if strings.Trim(p.prose, afterCommand) != "" {
			break
		}
	}
	return before, commands
}

// withCommandLines replaces each command with the line that format writes for it.
func (t Text) withCommandLines(format func(Command) string) Text {
	parts := slices.Clone(t.parts)
	for i, p := range parts {
		if p.command != nil {
			parts[i].command = new(Shell(format(*p.command)))
		}
	}
	return Text{parts}
}
