package advice

import (
	"cmp"
	"slices"
)

// Steps are the advice of a Finding. There is at most one Remedy among them.
type Steps []Step

// A Step is one of three things: a Text with manual instructions, a Remedy, or Choices.
type Step interface{ kind() stepKind }

type stepKind int

const (
	textStep stepKind = iota
	remedyStep
	choicesStep
)

func (Text) kind() stepKind    { return textStep }
func (Remedy) kind() stepKind  { return remedyStep }
func (Choices) kind() stepKind { return choicesStep }

// Choices are ways to resolve a finding, of which a person picks at most one.
type Choices []Choice

// A Choice is one way to resolve a finding. See report.Choice for the fields.
type Choice struct {
	Keeps, Loses string
	Commands     []Command
	OnlyIf       string
}

// A Remedy is the commands that repair a finding. Beside a Text, it is only an alternative to those
// manual instructions, unless its rule says Afterwards or OnlyIf.
type Remedy struct {
	Commands []Command
	Loses    string // the data that they discard

	followsText bool
	condition   string
}

// Do returns the Remedy with some commands.
func Do(commands ...Command) Remedy { return Remedy{Commands: commands} }

// Afterwards makes r go on from where the person has stopped.
func (r Remedy) Afterwards() Remedy {
	r.followsText, r.condition = true, ""
	return r
}

// OnlyIf makes r depend on something that only a person can know.
func (r Remedy) OnlyIf(condition string) Remedy {
	r.followsText, r.condition = false, condition
	return r
}

// Losing says which data r discards.
func (r Remedy) Losing(data string) Remedy {
	r.Loses = data
	return r
}

// Advise replaces the earlier steps of the same kinds as the given ones.
func (f *Finding) Advise(steps ...Step) {
	isReplaced := func(old Step) bool {
		return slices.ContainsFunc(steps, func(s Step) bool { return s.kind() == old.kind() })
	}
	f.Advice = append(slices.DeleteFunc(slices.Clone(f.Advice), isReplaced), steps...)
}

// Instruct replaces the instructions. The arguments are those of Say; empty prose leaves no instruction.
func (f *Finding) Instruct(prose string, commands ...Command) { f.Advise(Say(prose, commands...)) }

// Add appends an instruction. The arguments are those of Say.
func (f *Finding) Add(prose string, commands ...Command) { f.AddText(Say(prose, commands...)) }

// AddText appends an instruction.
func (f *Finding) AddText(t Text) { f.Advice = append(slices.Clip(f.Advice), t) }

// AddChoices appends choices.
func (f *Finding) AddChoices(choices ...Choice) {
	f.Advice = append(slices.Clip(f.Advice), Choices(choices))
}

// Recommend replaces the commands of the Remedy. Its condition and its loss stay.
func (f *Finding) Recommend(commands ...Command) {
	r := f.Remedy()
	r.Commands = commands
	f.Advise(r)
}

func stepsOf[T Step](steps Steps) (all []T) {
	for _, s := range steps {
		if step, is := s.(T); is {
			all = append(all, step)
		}
	}
	return all
}

// Instructions returns all manual instructions.
func (f Finding) Instructions() Text {
	return JoinTexts(slices.DeleteFunc(stepsOf[Text](f.Advice), Text.IsEmpty), " ")
}

// NeedsPerson reports whether a finding has a step that only a person can do.
func (f Finding) NeedsPerson() bool { return !f.Instructions().IsEmpty() }

// Remedy returns the finding's Remedy. It has no commands if there is none.
func (f Finding) Remedy() Remedy {
	if found := stepsOf[Remedy](f.Advice); len(found) > 0 {
		return found[0]
	}
	return Remedy{}
}

// Commands returns those of the Remedy.
func (f Finding) Commands() []Command { return f.Remedy().Commands }

// Choices returns the finding's choices, without a Remedy that has a Condition.
func (f Finding) Choices() Choices { return slices.Concat(stepsOf[Choices](f.Advice)...) }

// Condition returns what a person has to check before running the Remedy, or "" if there is nothing.
// A remedy with a condition is shown as a choice, so that nobody pastes it as the next step.
func (f Finding) Condition() string {
	changes := func(a Command) bool { return !a.Calls(TargetStatus, TargetInventoryCheck) }
	switch r := f.Remedy(); {
	case r.followsText || !slices.ContainsFunc(r.Commands, changes):
		return ""
	case f.NeedsPerson():
		return cmp.Or(r.condition, "you cannot do that")
	default:
		return r.condition
	}
}

// RemoveAdviceWith removes each instruction, remedy and choice that has an unwanted command. It reports whether
// there was one.
func (f *Finding) RemoveAdviceWith(isUnwanted func(Command) bool) (found bool) {
	hasUnwanted := func(commands []Command) bool {
		has := slices.ContainsFunc(commands, isUnwanted)
		found = found || has
		return has
	}
	var kept Steps
	for _, s := range f.Advice {
		switch step := s.(type) {
		case Text:
			if hasUnwanted(step.Commands()) {
				continue
			}
		case Remedy:
			if hasUnwanted(step.Commands) {
				continue
			}
		case Choices:
			s = slices.DeleteFunc(slices.Clone(step), func(c Choice) bool { return hasUnwanted(c.Commands) })
		}
		kept = append(kept, s)
	}
	f.Advice = kept
	return found
}
