package target

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/plan"
)

// customTargets declares the targets that a user's program has registered.
func customTargets() (all []Target) {
	for _, c := range Registered() {
		all = append(all, declareCustom(c))
	}
	return all
}

func declareCustom(c Custom) Target {
	example := strings.Join(slices.Concat([]string{"etcdrill", c.Name}, c.Args), " ")
	d := Target{
		Name:     c.Name,
		Summary:  strings.TrimSuffix(c.Summary, "."),
		About:    aboutCustom(c),
		Flags:    customFlags(c),
		Examples: []string{example + " -plan", example + " -rehearse", example},
		Discards: true, // for all that is known
		Build: func(_ context.Context, b Builder) (plan.Procedure, error) {
			return c.Build(customCall(c, b))
		},
	}
	usual := map[string]string{"HOST": hostHelp, "HOSTS": "inventory names of the hosts, comma separated"}
	for i, name := range c.Args {
		arg := Arg{name, usual[name]}
		if i < len(c.ArgHelp) {
			arg.Help = cmp.Or(c.ArgHelp[i], arg.Help)
		}
		d.Args = append(d.Args, arg)
	}
	return d
}

func aboutCustom(c Custom) string {
	var sentences, steps, safeguards []string
	for _, id := range c.Steps {
		steps = append(steps, string(id))
	}
	if len(steps) > 0 {
		sentences = append(sentences, "Its steps are: "+strings.Join(steps, ", ")+".")
	}
	if c.Runbook != nil && len(c.Runbook.Calls) > 0 {
		sentences = append(sentences, "It runs these procedures: "+strings.Join(c.Runbook.Calls, ", ")+".")
	}
	for _, s := range c.Safeguards {
		safeguards = append(safeguards, s.Name)
	}
	if len(safeguards) > 0 {
		sentences = append(sentences, "Its own safeguards are: "+strings.Join(safeguards, ", ")+".")
	}
	return strings.Join(sentences, " ")
}

func customFlags(c Custom) (own []Flag) {
	for _, o := range c.Options {
		flag := text(o.Name)
		if o.IsSwitch {
			flag = boolean(o.Name)
		}
		own = append(own, flag.about(o.Help))
	}
	if c.Runbook != nil {
		own = append(own, resume(), soak())
	}
	return append(procedureFlags(append(own, confirm(), inventoryUpdate())...), twinData())
}

func resume() Flag {
	return choice("resume", ResumeContinue, ResumeRepeatStep, ResumeSkipStep,
		ResumeStartOver, ResumeAbandon, ResumeForget).
		about("what to do with an unfinished run, if it does not continue by itself: " +
			"continue, repeat-step, skip-step, start-over, abandon or forget")
}

func customCall(c Custom, b Builder) Call {
	call := Call{Args: b.Args, Options: map[string]string{}, Began: b.Began}
	words := append([]string{c.Name}, b.Args...)
	for _, o := range c.Options {
		if !b.Has(o.Name) {
			continue
		}
		value := b.Text(o.Name)
		if o.IsSwitch {
			value = strconv.FormatBool(b.Bool(o.Name))
		}
		call.Options[o.Name] = value
		words = append(words, "-"+o.Name+"="+value)
	}
	call.Title = strings.Join(words, " ")
	if c.Runbook == nil { // a runbook has a record of its own
		call.Began = b.sinceRunOf(call.Title)
		return call
	}
	call.Resume = b.Text("resume")
	call.Soak = b.soak()
	return call
}
