package advice

import (
	"slices"
	"strings"
	"unicode"
)

// A flagName is a flag of a target, without its dash.
type flagName string

// The flags that advice passes to targets.
const (
	flagAskBecomePass flagName = "askBecomePass"

	FlagAuth      flagName = "auth"
	FlagCA        flagName = "ca"
	FlagClean     flagName = "clean"
	FlagClients   flagName = "clients"
	FlagDowngrade flagName = "downgrade"
	FlagFrom      flagName = "from"
	FlagInstall   flagName = "install"
	FlagInventory flagName = "inventory"
	FlagKeep      flagName = "keep"
	FlagLeast     flagName = "least"
	FlagPlan      flagName = "plan"
	FlagOnly      flagName = "only"
	flagReason    flagName = "reason"
	FlagRestart   flagName = "restart"
	FlagSettings  flagName = "settings"
	FlagSudo      flagName = "sudo"
	FlagSurvivors flagName = "survivors"
	FlagTunnel    flagName = "tunnel"
	FlagVIPs      flagName = "vips"
	flagWaive     flagName = "waive"
)

// String returns the flag as it is typed.
func (f flagName) String() string { return "-" + string(f) }

// A callFlag is a flag as it is given in a call.
type callFlag struct {
	name     flagName // empty for a further word after a flag, which only ParseStored makes
	value    string
	hasValue bool
}

// ParseStored reads a call as a journal has it; see Stored.
func ParseStored(line string) (a Command) {
	words := strings.Fields(line)
	for i, word := range words {
		text, isFlag := strings.CutPrefix(word, "-")
		name, value, hasValue := strings.Cut(text, "=")
		switch name := flagName(name); {
		case i == 0:
			a.Target = TargetName(word)
		case !isFlag && len(a.flags) == 0:
			a.Operands = append(a.Operands, word)
		case !isFlag:
			a.flags = append(a.flags, callFlag{value: word})
		case name == flagWaive && hasValue:
			a.WaiversOf = append(a.WaiversOf, strings.Split(value, ",")...)
		case name == flagReason && hasValue && len(a.WaiversOf) > 0 && i == len(words)-1:
			a.reason = value
		default:
			a.flags = append(a.flags, callFlag{name, value, hasValue})
		}
	}
	return a
}

// With adds a flag that has no value to a call.
func (a Command) With(name flagName) Command {
	a.flags = append(slices.Clip(a.flags), callFlag{name: name})
	return a
}

// WithValue adds a flag and its value to a call.
func (a Command) WithValue(name flagName, value string) Command {
	a.flags = append(slices.Clip(a.flags), callFlag{name, value, true})
	return a
}

// ForGroup makes a call act on another etcd group of the same inventory.
func (a Command) ForGroup(name string) Command {
	a.Group = name
	return a
}

// IsCall reports whether the command runs a target of etcdrill, and is not a shell command or a copy.
func (a Command) IsCall() bool { return a.Target != "" }

// Operand returns the first operand of a call, or "" if it has none.
func (a Command) Operand() string {
	if len(a.Operands) == 0 {
		return ""
	}
	return a.Operands[0]
}

// HasArguments reports whether a call is more than its target.
func (a Command) HasArguments() bool { return len(a.Operands)+len(a.flags)+len(a.WaiversOf) > 0 }

// Has reports whether the command was given a flag, with any value.
func (a Command) Has(name flagName) bool {
	_, given := a.Flag(name)
	return given
}

// FlagValues returns the flags of a call as the parser does: a flag without a value is "true".
func (a Command) FlagValues() map[string]string {
	values := map[string]string{}
	for _, f := range a.flags {
		values[string(f.name)] = f.value
		if !f.hasValue {
			values[string(f.name)] = "true"
		}
	}
	if len(a.WaiversOf) > 0 {
		values[string(flagWaive)] = strings.Join(a.WaiversOf, ",")
	}
	return values
}

// Title names a call in a sentence: its target and operands.
func (a Command) Title() string {
	return strings.Join(append([]string{string(a.Target)}, a.Operands...), " ")
}

// String returns a call without the program, "removeMember 10.10.10.11", or a shell command without its host.
func (a Command) String() string {
	if !a.IsCall() {
		return a.Shell
	}
	return QuoteWords(a.Words())
}

// NeedsUsersChoice reports whether a call has a word in capitals, such as FILE, that only the user can fill in.
func (a Command) NeedsUsersChoice() bool {
	isPlaceholder := func(word string) bool { return word != "" && strings.TrimFunc(word, unicode.IsUpper) == "" }
	hasPlaceholder := func(f callFlag) bool { return isPlaceholder(f.value) }
	return slices.ContainsFunc(a.Operands, isPlaceholder) || slices.ContainsFunc(a.flags, hasPlaceholder)
}

// Stored returns a call as a journal has it: words without quotes.
func (a Command) Stored() string { return strings.Join(a.Words(), " ") }

// Words returns the command line of a call, without quotes.
func (a Command) Words() []string {
	if len(a.WaiversOf) > 0 {
		a = a.WithValue(flagWaive, strings.Join(a.WaiversOf, ","))
	}
	if a.reason != "" {
		a = a.WithValue(flagReason, a.reason)
	}
	words := append([]string{string(a.Target)}, a.Operands...)
	for _, f := range a.flags {
		switch {
		case f.name == "":
			words = append(words, f.value)
		case f.hasValue:
			words = append(words, f.name.String()+"="+f.value)
		default:
			words = append(words, f.name.String())
		}
	}
	return words
}
