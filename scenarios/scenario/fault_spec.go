package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

const faultSyntax = "NAME[=VALUE][:TARGET][@STEP[.STATE][#N][*COUNT]][+DURATION]"

// The words of a fault spec that stand in place of a step and of a duration.
const (
	atExit   = "exit"
	untilEnd = "end"
)

// optionalOption is the option that allows the moment of a fault to never come.
const optionalOption = "optional"

// patternSyntax matches /REGEXP/, which stands in place of a step.
const patternSyntax = `/(?:[^/\\]|\\.)+/`

// firstSpec matches up to the first comma outside a pattern.
var firstSpec = regexp.MustCompile(`^(?:@` + patternSyntax + `|[^,])*`)

var faultSpec = regexp.MustCompile(`^([^=:@+]+)(?:=([^:@+]+))?(?::([^@+]+))?(?:@(` + patternSyntax + `|[^#*+]+)(?:#([1-9][0-9]{0,3}))?(?:\*([1-9][0-9]?))?)?(?:\+(.+))?$`)

// ParseFaults parses comma-separated fault specs for the procedure with the given name,
// such as "isolate:leader@promote+3s" for addMember. FaultList describes them. Errors wrap
// ErrScenario. The steps of the procedure "script" are events, such as learner-added,
// /REGEXP/ for a line of output, and task:NAME for a task of a playbook.
func ParseFaults(specs, procedure string) ([]Strike, error) {
	var strikes []Strike
	for _, spec := range SplitSpecs(specs) {
		more, err := FaultSpec{Text: spec}.Parse(procedure)
		if err != nil {
			return nil, err
		}
		strikes = append(strikes, more...)
	}
	return strikes, nil
}

// A FaultSpec is one fault as a scenario file has it.
type FaultSpec struct {
	Text    string
	Options []FaultOption
}

// A FaultOption holds what the text of a fault spec has no place for.
type FaultOption struct{ Name, Value string }

// Parse is ParseFaults for one spec. It returns several strikes if the spec has a count.
func (spec FaultSpec) Parse(procedure string) ([]Strike, error) {
	strikes, err := spec.parse(ProcedureOf(procedure))
	if err != nil {
		return nil, UsageError(fmt.Errorf("fault %q: %w", spec.Text, err))
	}
	return strikes, nil
}

// SplitSpecs splits a list of fault specs at its commas.
func SplitSpecs(specs string) (all []string) {
	for more := true; more; {
		spec := firstSpec.FindString(specs)
		specs, more = strings.CutPrefix(specs[len(spec):], ",")
		all = append(all, spec)
	}
	return all
}

func (spec FaultSpec) parse(procedure Procedure) ([]Strike, error) {
	m := faultSpec.FindStringSubmatch(strings.TrimSpace(spec.Text))
	if m == nil {
		return nil, errors.New("write " + faultSyntax + ", such as isolate:leader@promote+3s")
	}
	name, value, target, step, nth, count, lasts := m[1], m[2], fault.Role(m[3]), m[4], m[5], m[6], m[7]
	kind, names, found := faultNamed(name)
	if !found {
		return nil, fmt.Errorf("there is no fault %s; %s", name, wording.Suggest(name, names))
	}
	v, err := kind.parse(value, spec.Options)
	if err != nil {
		return nil, err
	}
	if err := kind.checkTarget(target, v, step, procedure); err != nil {
		return nil, err
	}
	s := Strike{Fault: kind.build(cmp.Or(target, fault.Leader), v), Perhaps: v.options[optionalOption].word == "true"}
	isOfStrike := func(o FaultOption) bool { return o.Name == optionalOption || o.Value == "" }
	s.Named = NamedFault{Kind: name, Value: value, Target: target, Options: slices.DeleteFunc(slices.Clone(spec.Options), isOfStrike)}
	if s.At, err = kind.parseMoment(step, procedure); err != nil {
		return nil, err
	}
	if err := kind.checkMoment(s.At, target, nth, count, procedure); err != nil {
		return nil, err
	}
	s.At.Nth, _ = strconv.Atoi(nth) // none is 0
	if err := kind.setDuration(&s, lasts); err != nil {
		return nil, err
	}
	times, _ := strconv.Atoi(count) // none is 0
	return repeated(s, times), nil
}

// parse reads the value and the options of a fault.
func (k faultKind) parse(value string, options []FaultOption) (faultValue, error) {
	v, err := k.value.parse(k.name, value)
	if err != nil {
		return v, err
	}
	v.options = map[string]faultValue{}
	known := append(slices.Clone(k.options), optional(optionalOption, choice("true", "true", "false")))
	var names []string
	for _, p := range known {
		names = append(names, p.name)
	}
	for _, o := range options {
		i := slices.Index(names, o.Name)
		if i < 0 {
			return v, fmt.Errorf("%s has no option %s; %s", k.name, o.Name, wording.Suggest(o.Name, names))
		}
		if o.Value == "" {
			continue
		}
		if v.options[o.Name], err = known[i].parse(o.Name, o.Value); err != nil {
			return v, err
		}
	}
	for _, p := range known {
		if _, isSet := v.options[p.name]; !isSet && !p.optional {
			return v, fmt.Errorf("%s needs the option %s, which only a scenario file can set: write the fault, a colon, and {%s}", k.name, p.name, k.optionsText())
		}
	}
	if run, isSet := v.options["run"]; isSet {
		return v, CheckCommand(strings.TrimPrefix(run.word, rig.ElsewherePrefix))
	}
	return v, nil
}

func (k faultKind) checkTarget(target fault.Role, v faultValue, step string, procedure Procedure) error {
	switch {
	case target == "":
	case k.hits == hitsProcess:
		return fmt.Errorf("%s acts on the etcdrill process, and takes no target", k.name)
	case k.hits == hitsSite:
		return fmt.Errorf("%s does not act on one host, and takes no target", k.name)
	case target.Check() != nil:
		return fmt.Errorf("the target %s is neither an IP address nor a role; %s", target, wording.Suggest(string(target), asStrings(fault.Roles())))
	case target.IsInstance() && !k.takesInstance:
		return fmt.Errorf("%s acts on a member, and %s is an instance of the workload; use pause, isolate or another fault of a link", k.name, target)
	case v.role() == target && net.ParseIP(v.word) != nil:
		return fmt.Errorf("%s has no link to itself; name two different hosts", target)
	case target == fault.Target && step == "":
		return errors.New("target is the host of a step, so it needs @STEP")
	case target == fault.Subject && procedure.Subject == nil:
		return fmt.Errorf("%s is not about one host, so it has no subject", procedure.Name)
	}
	return nil
}

// stepStates are the moments of a step that a spec can name, in their order.
func stepStates() []journal.State {
	return []journal.State{journal.Began, journal.Recorded, moment.Applied, journal.Sent, journal.Answered, journal.Waiting, journal.Done}
}

// parseMoment reads what follows the @, up to #N.
func (k faultKind) parseMoment(step string, procedure Procedure) (moment.At, error) {
	at := moment.At{Step: step, State: cmp.Or(k.at, journal.Began)}
	names, isScript := procedure.StepNames(), procedure.Name == ScriptVerb
	_, onOutput := moment.OutputPattern(step)
	_, timed := moment.Delay(at)
	switch {
	case timed && procedure.Name == WorkloadVerb:
		return at, nil
	case len(names) == 0 && (step != "" || k.hits == hitsProcess):
		return at, fmt.Errorf("%s has no steps, so it takes neither @STEP nor a fault that needs one", procedure.Name)
	case isScript && k.needsProcedure():
		return at, fmt.Errorf("%s works only on etcdrill's own procedures", k.name)
	case step == "":
		return moment.At{}, nil
	case timed, slices.Contains(names, step):
		return at, nil
	case step == atExit:
		return moment.Afterwards(), nil
	case isDuration(step):
		return at, fmt.Errorf("@%s is not a time after the start; leave it out to start the fault before the procedure", step)
	case onOutput && !isScript:
		return at, fmt.Errorf("only a script takes a pattern; %s has the steps %s", procedure.Name, strings.Join(names, ", "))
	case onOutput:
		return at, procedure.checkMoment(at)
	case isScript || !strings.Contains(step, "."):
		return at, procedure.checkStepName(step)
	}
	name, state, _ := strings.CutLast(step, ".")
	at = moment.At{Step: name, State: journal.State(state)}
	if err := procedure.checkStepName(at.Step); err != nil {
		return at, err
	}
	if !slices.Contains(stepStates(), at.State) {
		return at, fmt.Errorf("a step has no state %q; %s", at.State, wording.Suggest(string(at.State), asStrings(stepStates())))
	}
	return at, procedure.checkMoment(at)
}

// checkMoment rejects what needs a step, if the moment is none.
func (k faultKind) checkMoment(at moment.At, target fault.Role, nth, count string, procedure Procedure) error {
	_, onOutput := moment.OutputPattern(at.Step)
	_, timed := moment.Delay(at)
	needsStep := k.hits == hitsProcess || target == fault.Target || nth != ""
	switch {
	case timed && needsStep:
		return fmt.Errorf("@%s is a time, not a step, so it excludes #N, target and the faults of etcdrill itself", at.Step)
	case at == moment.Afterwards() && (needsStep || count != ""):
		return errors.New("@exit is not a step, so it excludes #N, *COUNT, target and the faults of etcdrill itself")
	case onOutput && target == fault.Target:
		return errors.New("a line of output has no target; name a role or a host")
	case k.hits == hitsProcess && at.Step == "":
		return fmt.Errorf("%s needs a step: write %[1]s@STEP with one of %s", k.name, strings.Join(procedure.StepNames(), ", "))
	}
	return nil
}

// setDuration reads what follows the +.
func (k faultKind) setDuration(s *Strike, lasts string) (err error) {
	switch {
	case lasts == "":
	case lasts == untilEnd && k.hits != hitsProcess:
		s.Stays = true
	case k.momentary:
		return fmt.Errorf("%s is instantaneous and takes no duration; use crash or power-off for a lasting fault", k.name)
	default:
		s.For, err = time.ParseDuration(lasts)
		if err != nil || s.For <= 0 {
			return fmt.Errorf("+%s is not a positive duration, such as +3s, and not +end", lasts)
		}
	}
	return nil
}

// checkStepName accepts any task for a script, because only a run shows which tasks there are.
func (p Procedure) checkStepName(step string) error {
	names, isScript := p.StepNames(), p.Name == ScriptVerb
	if slices.Contains(names, step) || (isScript && moment.IsTask(step)) {
		return nil
	}
	hint := wording.Suggest(step, names)
	if isScript {
		hint += " (a task of a playbook is " + moment.TaskPrefix + "NAME)"
	}
	return fmt.Errorf("%s has no step %s; %s", p.Name, step, hint)
}

func isDuration(text string) bool {
	_, err := time.ParseDuration(text)
	return err == nil
}

// repeated returns a fault n times: at multiples of its time, or at consecutive occurrences
// of its step.
func repeated(first Strike, n int) []Strike {
	all := []Strike{first}
	for i := 1; i < n; i++ {
		next := first
		if d, timed := moment.Delay(first.At); timed {
			next.At.Step = (time.Duration(i+1) * d).String()
		} else {
			next.At.Nth = max(first.At.Nth, 1) + i
		}
		all = append(all, next)
	}
	return all
}
