package command

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/target"
)

// Mage runs a function that has no optional parameter before it reads the options after it. So it would run
// "mage grow HOST -plan" for real, and reject -plan afterwards. The function may also take an option and
// not pass it on. Both are found by comparing each call with the line that the user has typed.

// LostOption returns the first option among the typed words that a call must not run without, or "" if there is
// none. inventory is the one that the call would use, or empty for the default.
func LostOption(c Call, inventory string, typed []string) string {
	t := target.Named(c.Target)
	_, isCustom := target.CustomNamed(c.Target)
	followsCustom := false // the function of a custom target takes no option
	for i, word := range typed {
		if !strings.HasPrefix(word, "-") {
			followsCustom = followsCustom || (isCustom && strings.EqualFold(word, t.Name))
			continue
		}
		o := readTypedOption(t, typed[i:])
		if o.isLostBy(t, c, inventory) || (followsCustom && !c.Has(o.flag.Name)) {
			return o.spelling
		}
	}
	return ""
}

// A typedOption is an option on a command line whose syntax is not known.
type typedOption struct {
	spelling string // with its dashes, and without its value
	name     string
	value    string      // after the equals sign, or else the next word
	hasValue bool        // it has an equals sign
	flag     target.Flag // of the called target; empty if that has none of this name
}

func readTypedOption(t target.Target, words []string) (o typedOption) {
	o.flag, _ = FindFlag(t, words[0])
	o.spelling, _, _ = strings.Cut(words[0], "=")
	o.name, o.value, o.hasValue = cutFlag(words[0])
	if !o.hasValue && len(words) > 1 {
		o.value = words[1]
	}
	return o
}

// isOn reads the option as a switch. Only an explicit false turns it off.
func (o typedOption) isOn() bool {
	on, isTruth := truthOf(o.value)
	return !o.hasValue || !isTruth || on
}

func (o typedOption) isLostBy(t target.Target, c Call, inventory string) bool {
	f := o.flag
	switch {
	case o.selectsInventory():
		return t.ReadsInventory() && !isSamePath(o.value, inventory)
	case t.OnlyReads(c), c.Bool("plan"), c.Bool("rehearse"):
		return false
	case o.meansNoChange():
		return o.isOn()
	case !t.IsProcedure():
		return false
	case o.resembles("expect"):
		return !onlySaves(t, c) && c.Text("expect") != o.value
	case o.resembles("notAfter"):
		return !onlySaves(t, c) && c.Text("notAfter") != o.value
	case f.Name == "", f.Beside != "", slices.Contains(harmlessToLose, f.Name):
		return false
	case f.Type == "bool":
		return !c.Has(f.Name) || c.Bool(f.Name) != o.isOn()
	}
	return !c.Has(f.Name)
}

// harmlessToLose are the options without which a procedure makes the same changes, or none.
var harmlessToLose = []string{"json", "verbose", "reason", "tunnel", "askBecomePass", "confirm"}

// selectsInventory reports whether the option is -i or one of Ansible's long forms.
func (o typedOption) selectsInventory() bool {
	if o.name == "inventory" {
		update, _ := FindFlag(target.Named("addMember"), o.name) // -inventory=patch names no file
		return !slices.Contains(update.Choices, o.value)
	}
	return o.name == "i" || o.name == "inventory-file"
}

// meansNoChange reports whether the user expects a dry run, a rehearsal or the help.
func (o typedOption) meansNoChange() bool {
	_, isTruth := truthOf(o.value)
	switch name := fold(o.name); {
	case name == "plan", name == "dryrun", name == "fault", strings.HasPrefix(name, "rehears"):
		return true
	case o.flag.Name != "", o.hasValue && !isTruth: // -vlan=12 is no switch
		return false
	}
	isMisspelt := o.resembles("plan") || o.resembles("dryRun") || o.resembles("rehearse")
	return isMisspelt || slices.Contains(foreignDryRuns, o.name) || o.name == "h" || o.name == "help"
}

// resembles reports whether the option is a flag, in any spelling and with at most one typing error.
func (o typedOption) resembles(flag string) bool {
	if o.flag.Name != "" {
		return o.flag.Name == flag
	}
	typed := fold(o.name)
	return textfmt.Distance(typed, fold(flag)) <= 1 || swapsTwoLetters(typed, fold(flag))
}

// onlySaves reports whether a call only writes a backup. A function may do that before the procedure that was reviewed.
func onlySaves(t target.Target, c Call) bool {
	return t.Access != nil && t.Access(c) == target.ReadsHosts && !c.Has("keep")
}

func isSamePath(a, b string) bool {
	absoluteA, errA := filepath.Abs(a)
	absoluteB, errB := filepath.Abs(b)
	return errA == nil && errB == nil && b != "" && absoluteA == absoluteB
}
