package command

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/etcdrill/etcdrill/sop/target"
)

// ErrUsage matches every error about a command line. Its exit status is 2.
var ErrUsage = errors.New("wrong usage")

type usageError string

func (e usageError) Error() string        { return string(e) }
func (e usageError) Is(target error) bool { return target == ErrUsage }

func wrong(format string, args ...any) error { return usageError(fmt.Sprintf(format, args...)) }

// A callError is a mistake in the arguments or the options of a known target.
type callError struct {
	error
	target string
}

func (e callError) Unwrap() error { return e.error }

// WithHelp ends an error of Read with the command that explains its target, if it has one. called is
// what the user types before a target.
func WithHelp(err error, called string) error {
	if call, isCall := errors.AsType[callError](err); isCall {
		return fmt.Errorf("%w\nDetails and examples: %s%s --help", err, called, call.target)
	}
	return err
}

// A Request is what a command line asks for.
type Request struct {
	// Calls are to be run in order. There is at least one: an empty line, -l, -h and
	// --help are calls of help, and --version is a call of version.
	Calls []Call
	// Words is the line in canonical form, which Mage reads with the same meaning.
	Words   []string
	Timeout time.Duration // of -t; 0 is none
	Verbose bool          // -v
	// Inventory is the value of -i, which only ReadTyped accepts. It is not in Words.
	Inventory string

	mageHelp bool // Mage has an answer of its own to the line: it is empty, or has -l or -h
}

// Read parses a command line, without the program's name. Its errors are ErrUsage.
func Read(args []string, targets []target.Target) (Request, error) {
	return (&reader{rest: args, targets: targets}).request()
}

// A reader moves the words of a line from rest into a Request.
type reader struct {
	Request
	rest    []string
	targets []target.Target
	isTyped bool // see ReadTyped
}

func (p *reader) request() (Request, error) {
	if err := p.line(); err != nil {
		return Request{}, err
	}
	return p.Request, nil
}

func (p *reader) next() string {
	word := p.rest[0]
	p.rest = p.rest[1:]
	return word
}

func (p *reader) atFlag() bool { return len(p.rest) > 0 && strings.HasPrefix(p.rest[0], "-") }

func (p *reader) line() error {
	all := p.rest
	given, err := p.leadingOptions()
	if err != nil {
		return err
	}
	if given["version"] {
		if len(p.rest) > 0 {
			return wrong("--version takes no target and no argument: remove %q", p.rest[0])
		}
		p.Request = Request{Calls: []Call{{Target: "version", Flags: map[string]string{}}}, Words: []string{"version"}}
		return nil
	}
	if given["l"] || given["h"] || len(p.rest) == 0 {
		var t target.Target
		if !given["l"] && len(p.rest) > 0 {
			if t, err = p.target(); err != nil {
				return err
			}
			p.Words = append(p.Words, t.Name)
		}
		topic := t.Name
		if given["l"] {
			topic = "targets"
		}
		p.Calls, p.mageHelp = []Call{helpCall(topic)}, true
		return nil
	}
	var previous target.Target
	var start int // where the previous call begins
	for len(p.rest) > 0 {
		words := p.rest
		t, err := p.target()
		switch {
		case err != nil:
			return orForeignCommand(words, err)
		case asksForHelp(p.rest):
			p.Request = Request{Calls: []Call{helpCall(t.Name)}, Words: []string{"help", "-topic=" + t.Name}}
			return nil
		case len(p.Calls) > 0 && previous.Name == "rehearse" && has(t, "rehearse"):
			return misplacedRehearsal(words)
		case len(p.Calls) > 0 && t.Name == "rehearse" && has(previous, "rehearse"):
			return misplacedRehearsal(slices.Concat(all[start:len(all)-len(words)], p.rest))
		case len(p.Calls) > 0 && (t.Alone || previous.Alone):
			return wrong("%s and %s cannot be on one command line: run them one after the other", previous.Name, t.Name)
		}
		switch err := p.call(t); {
		case errors.As(err, new(mistypedError)):
			return orForeignCommand(words, wrong("%s: %v", t.Name, err))
		case err != nil:
			return orForeignCommand(words, callError{wrong("%s: %v\n%s", t.Name, err, usage(t)), t.Name})
		}
		previous, start = t, len(all)-len(words)
	}
	return nil
}

func helpCall(topic string) Call {
	c := Call{Target: "help", Flags: map[string]string{}}
	if topic != "" {
		c.Flags["topic"] = topic
	}
	return c
}

func asksForHelp(words []string) bool {
	if i := slices.Index(words, "--"); i >= 0 {
		words = words[:i]
	}
	return slices.ContainsFunc(words, func(w string) bool { return w == "-h" || w == "-help" || w == "--help" })
}

// leadingOptions reads the options before the first target, and returns the switches that are
// on. They are Mage's own, and -i. The flags of a target cannot be there, because Mage would take them.
func (p *reader) leadingOptions() (map[string]bool, error) {
	given := map[string]bool{}
	for p.atFlag() {
		words := p.rest
		word := p.next()
		name, value, hasValue := cutFlag(word)
		switch name {
		case "i":
			if err := p.inventoryOption(word); err != nil {
				return nil, wrong("%v", err)
			}
			continue
		case "help", "version":
			if hasValue {
				return nil, wrong("--%s takes no value", name)
			}
			given[strings.Replace(name, "help", "h", 1)] = true
		case "l", "h", "v":
			on, err := strconv.ParseBool(value)
			if hasValue && err != nil {
				return nil, wrong("-%s takes no value", name)
			}
			given[name] = given[name] || on || !hasValue
		case "t":
			if !hasValue && len(p.rest) > 0 {
				value = p.next()
			}
			var err error
			if p.Timeout, err = time.ParseDuration(value); err != nil {
				return nil, wrong("-t needs a duration, such as 5m")
			}
		default:
			return nil, misplacedFlag(word, p.rest, p.targets)
		}
		p.Words = append(p.Words, words[:len(words)-len(p.rest)]...)
	}
	p.Verbose = given["v"]
	return given, nil
}

// target reads the name of a target: one word, or two as in "lab up".
func (p *reader) target() (target.Target, error) {
	name := p.next()
	if len(p.rest) > 0 {
		if i := slices.IndexFunc(p.targets, func(t target.Target) bool { return strings.EqualFold(t.Name, name+":"+p.rest[0]) }); i >= 0 {
			if _, err := Find(name, p.targets); err != nil {
				p.next()
				return p.targets[i], nil
			}
		}
	}
	return Find(name, p.targets)
}

// call reads the arguments and flags of t, up to the next target.
func (p *reader) call(t target.Target) error {
	c := Call{Target: t.Name, Flags: map[string]string{}}
	var flags []string // in canonical form, in the order in which they were typed
	set := func(f target.Flag, value string, hasValue bool) error {
		if c.Has(f.Name) {
			return fmt.Errorf("-%s is given twice; give it once, with commas if it takes a list", f.Name)
		}
		if !hasValue {
			c.Flags[f.Name], flags = "true", append(flags, "-"+f.Name)
			return nil
		}
		c.Flags[f.Name], flags = value, append(flags, "-"+f.Name+"="+value)
		return checkValue(f, value)
	}
	optional := slices.IndexFunc(t.Flags, func(f target.Flag) bool { return f.Bare })
	onlyArguments := false
words:
	for len(p.rest) > 0 {
		var err error
		switch word := p.rest[0]; {
		case word == "--" && !onlyArguments:
			p.next()
			onlyArguments = true
			if slices.Equal(t.ArgNames()[len(c.Args):], []string{"COMMAND"}) && len(p.rest) > 1 {
				p.rest = []string{Quoted(p.rest...)} // as in "lab:exec -- etcdctl get a --prefix"
			}
		case p.atFlag() && !onlyArguments:
			err = p.flag(t, set)
		case p.atFlag():
			err = fmt.Errorf("an argument cannot begin with a dash: put options before --, and write a file as %q", "./"+word)
		case len(c.Args) < len(t.Args):
			err = checkArgument(t, len(c.Args), word)
			c.Args = append(c.Args, p.next())
		case takesPatterns(t) && word != "":
			last := len(c.Args) - 1
			err = checkArgument(t, last, word)
			c.Args[last] += "," + p.next()
		case optional >= 0 && !c.Has(t.Flags[optional].Name) && (t.Alone || !p.canFollow(word)):
			err = set(t.Flags[optional], p.next(), true)
		default:
			if _, err := Find(word, p.targets); err != nil || onlyArguments {
				return unexpected(t, word)
			}
			break words
		}
		if err != nil {
			return err
		}
	}
	if len(c.Args) < len(t.Args) {
		return fmt.Errorf("%s is missing", t.Args[len(c.Args)].Name)
	}
	if err := p.placeInventory(t, set); err != nil {
		return err
	}
	for _, f := range t.Flags {
		switch {
		case f.Beside == "" || !c.Has(f.Name) || c.Has(f.Beside):
		case f.Beside == "reason":
			return fmt.Errorf("-%s requires -reason=TEXT: a ticket or a sentence, which is recorded in the journals", f.Name)
		default:
			return fmt.Errorf("-%s requires -%s", f.Name, f.Beside)
		}
	}
	p.Calls = append(p.Calls, c)
	p.Words = slices.Concat(p.Words, []string{t.Name}, c.Args, flags)
	return nil
}

// canFollow reports whether a word is the exact name of a target that may share a command
// line. Such a word starts the next call; it is not an optional argument.
func (p *reader) canFollow(word string) bool {
	return slices.ContainsFunc(p.targets, func(t target.Target) bool { return !t.Alone && strings.EqualFold(t.Name, word) })
}

// A flagSetter checks a flag, and adds it to the call that is being read.
type flagSetter func(f target.Flag, value string, hasValue bool) error

// flag reads one flag with its value, and passes them to set.
func (p *reader) flag(t target.Target, set flagSetter) error {
	word := p.next()
	if name, _, _ := cutFlag(word); name == "i" {
		return p.inventoryOption(word)
	}
	f, ok := FindFlag(t, word)
	if !ok {
		return unknownFlag(t, word, p.targets)
	}
	_, value, hasValue := cutFlag(word)
	switch {
	case hasValue:
	case f.Type == "bool":
		if len(p.rest) == 0 {
			break
		}
		if on, ok := truthOf(p.rest[0]); ok {
			return fmt.Errorf("\"%s %s\" is ambiguous: write -%s=%t, as one word", word, p.rest[0], f.Name, on)
		}
	case len(p.rest) == 0, p.atFlag() && f.Type != "int": // the next flag is never taken for a value
		return fmt.Errorf("-%s needs a value: write -%[1]s=VALUE", f.Name)
	default:
		value, hasValue = p.next(), true
	}
	return set(f, value, hasValue)
}

// truthOf reads the words that people use for true and false.
func truthOf(word string) (on, ok bool) {
	switch strings.ToLower(word) {
	case "true", "t", "yes", "y", "on", "1":
		return true, true
	case "false", "f", "no", "n", "off", "0":
		return false, true
	}
	return false, false
}

func checkValue(f target.Flag, value string) error {
	switch {
	case value == "":
		return fmt.Errorf("the value of -%s is empty", f.Name)
	case strings.ContainsFunc(value, unicode.IsControl):
		return fmt.Errorf("-%s=%q contains a control character", f.Name, value)
	}
	if err := checkAddresses("-"+f.Name, value); err != nil || f.Check == nil {
		return err
	}
	if err := f.Check(value); err != nil {
		return fmt.Errorf("-%s=%s: %w", f.Name, value, err)
	}
	return nil
}

func checkArgument(t target.Target, i int, value string) error {
	switch {
	case value == "" && !t.TakesList():
		return fmt.Errorf("%s is empty", t.Args[i].Name)
	case strings.ContainsFunc(value, unicode.IsControl):
		return fmt.Errorf("%s %q contains a control character", t.Args[i].Name, value)
	case t.Args[i].Name == "FILE" && isSubcommand(t, value):
		return mistypedError{fmt.Errorf("%q reads as a subcommand, and %s has none: for a file of that name, write ./%[1]s", value, t.Name)}
	}
	return checkAddresses(t.Args[i].Name, value)
}

// takesPatterns reports whether the last argument may be several words, as a shell expands
// *.yml. They are joined with commas.
func takesPatterns(t target.Target) bool {
	return len(t.Args) > 0 && t.Args[len(t.Args)-1].Name == "PATTERN"
}

func unexpected(t target.Target, word string) error {
	if has(t, word) {
		return fmt.Errorf("unexpected argument %q: did you mean -%s?", word, word)
	}
	if slices.Contains(t.ArgNames(), "COMMAND") {
		return fmt.Errorf("unexpected argument %q: put the command in quotes, or after --", word)
	}
	if t.TakesList() {
		return fmt.Errorf("unexpected argument %q: separate %s with commas, without spaces", word, t.Args[len(t.Args)-1].Name)
	}
	if t.ReadsInventory() && slices.Contains([]string{".yml", ".yaml", ".ini"}, path.Ext(word)) {
		return fmt.Errorf("unexpected argument %q: %s", word, target.InventoryAdvice)
	}
	return fmt.Errorf("unexpected argument %q", word)
}

// usage is the synopsis that follows an error.
func usage(t target.Target) string {
	const width = 80
	words := t.ArgNames()
	for _, f := range t.Flags {
		switch f.Type {
		case "bool":
			words = append(words, "[-"+f.Name+"]")
		case "time.Duration":
			words = append(words, "[-"+f.Name+"=DURATION]")
		default:
			words = append(words, "[-"+f.Name+"=VALUE]")
		}
	}
	var b strings.Builder
	line := "usage: " + t.Name
	for _, word := range words {
		if len(line)+1+len(word) > width {
			b.WriteString(line + "\n")
			line = "      "
		}
		line += " " + word
	}
	return b.String() + line
}
