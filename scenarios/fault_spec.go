package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/backend"
	"github.com/etcdrill/etcdrill/sop"
)

// A faultKind is a fault that users can name in a fault spec.
type faultKind struct {
	name, help string
	// value is the default of the parameter, and shows its form: a duration or a
	// percentage. It is empty if there is no parameter.
	value string
	// choices are the words that the parameter can be, if it is neither of those.
	choices []string
	// onProcess is set if it hits the etcdrill process. It then has no target, and needs a step.
	onProcess bool
	// momentary is set if there is nothing to remove, so that it has no duration.
	momentary bool
	// at is the state of the step in which it is injected; by default, before the step.
	at    sop.State
	build func(who fault.Role, v faultValue) fault.Fault
}

// A faultValue is a parsed parameter.
type faultValue struct {
	duration time.Duration
	fraction float64
	word     string
}

func onRole(f func(fault.Role) fault.Fault) func(fault.Role, faultValue) fault.Fault {
	return func(who fault.Role, _ faultValue) fault.Fault { return f(who) }
}

func alone(f func() fault.Fault) func(fault.Role, faultValue) fault.Fault {
	return func(fault.Role, faultValue) fault.Fault { return f() }
}

func towards(f func(from, to fault.Role) fault.Fault) func(fault.Role, faultValue) fault.Fault {
	return func(who fault.Role, v faultValue) fault.Fault { return f(who, fault.Role(v.word)) }
}

func onFile(f func(fault.Role, fault.DataFile) fault.Fault) func(fault.Role, faultValue) fault.Fault {
	return func(who fault.Role, v faultValue) fault.Fault {
		return f(who, map[string]fault.DataFile{"wal": fault.WAL, "db": fault.Backend}[v.word])
	}
}

func asStrings[S ~string](all []S) (words []string) {
	for _, s := range all {
		words = append(words, string(s))
	}
	return words
}

func faultKinds() []faultKind {
	roles, files := asStrings(fault.Roles()), []string{"wal", "db"}
	all := []faultKind{
		{name: "kill", help: "SIGKILL to etcd; systemd restarts it", momentary: true, build: onRole(fault.Kill)},
		{name: "crash", help: "SIGKILL to etcd, which stays down", build: onRole(fault.Crash)},
		{name: "pause", help: "SIGSTOP to etcd", build: onRole(fault.Pause)},
		{name: "power-off", help: "switches the host off", build: onRole(fault.PowerOff)},
		{name: "reboot", help: "switches the host off and on", momentary: true, build: onRole(fault.PowerCycle)},
		{name: "power-loss", help: "reboots the host; unsynced data is lost", momentary: true, build: onRole(fault.PowerLoss)},
		{name: "isolate", help: "partitions it from the other members", build: onRole(fault.Isolate)},
		{name: "cut", help: "cuts its link to ROLE", value: "ROLE", choices: roles, build: towards(fault.Cut)},
		{name: "cut-to", help: "drops its packets to ROLE, one way", value: "ROLE", choices: roles, build: towards(fault.CutOneWay)},
		{name: "unreachable", help: "partitions it from the admin host", build: onRole(fault.Blackhole)},
		{name: "delay", help: "delays packets to and from members", value: "100ms", build: func(who fault.Role, v faultValue) fault.Fault {
			return fault.Degrade(who, fault.Everyone, netswitch.Rule{Delay: v.duration})
		}},
		{name: "loss", help: "drops packets to and from members", value: "10%", build: func(who fault.Role, v faultValue) fault.Fault {
			return fault.Degrade(who, fault.Everyone, netswitch.Rule{Loss: v.fraction})
		}},
		{name: "disk-full", help: "fills the data disk", build: onRole(fault.DiskFull)},
		{name: "slow-disk", help: "delays every fsync", value: "300ms", build: func(who fault.Role, v faultValue) fault.Fault {
			return fault.SlowSync(who, v.duration)
		}},
		{name: "failpoint", help: "etcd crashes there, and starts again", value: "POINT", choices: asStrings(fault.Points()), momentary: true, build: func(who fault.Role, v faultValue) fault.Fault {
			return fault.CrashAt(who, fault.Point(v.word))
		}},
		{name: "truncate", help: "kills etcd, and truncates FILE", value: "FILE", choices: files, momentary: true, build: onFile(fault.Truncate)},
		{name: "flip", help: "kills etcd, inverts a byte of FILE", value: "FILE", choices: files, momentary: true, build: onFile(fault.Flip)},
		{name: "corrupt", help: "changes a value in its database", momentary: true, build: onRole(fault.Corrupt)},
		{name: "lose-data", help: "deletes the data of a crashed member", momentary: true, build: onRole(fault.LoseData)},
		{name: "expired-cert", help: "installs an expired certificate", build: onRole(fault.Expired)},
		{name: "wrong-ca", help: "trusts another CA from its next start", build: onRole(fault.WrongCA)},
		{name: "kill-operator", help: "SIGKILL to etcdrill, or to the script", onProcess: true, momentary: true, build: alone(fault.KillOperator)},
		{name: "lose-reply", help: "loses etcd's reply to a step's change", onProcess: true, momentary: true, at: sop.Recorded, build: alone(fault.LoseReply)},
	}
	for _, k := range fault.DamageKinds() {
		all = append(all, faultKind{name: string(k), help: k.Help(), momentary: true, build: func(who fault.Role, _ faultValue) fault.Fault { return fault.Damage(k, who) }})
	}
	return all
}

const faultSyntax = "NAME[=VALUE][:TARGET][@STEP[#N][*COUNT]][+DURATION]"

// patternSyntax matches /REGEXP/, which stands in place of a step.
const patternSyntax = `/(?:[^/\\]|\\.)+/`

// firstSpec matches up to the first comma outside a pattern.
var firstSpec = regexp.MustCompile(`^(?:@` + patternSyntax + `|[^,])*`)

var faultSpec = regexp.MustCompile(`^([^=:@+]+)(?:=([^:@+]+))?(?::([^@+]+))?(?:@(` + patternSyntax + `|[^#*+]+)(?:#([1-9][0-9]{0,3}))?(?:\*([1-9][0-9]?))?)?(?:\+(.+))?$`)

// ParseFaults parses comma-separated fault specs for the procedure with the given name,
// such as "isolate:leader@promote+3s" for addMember. FaultList describes them. Errors wrap
// ErrScenario. The steps of the procedure "script" are events, such as learner-added, and
// /REGEXP/ for a line of output.
func ParseFaults(specs, procedure string) ([]Strike, error) {
	var strikes []Strike
	for _, spec := range splitSpecs(specs) {
		s, err := parseFault(strings.TrimSpace(spec), procedureOf(procedure))
		if err != nil {
			return nil, usageError(fmt.Errorf("fault %q: %w", spec, err))
		}
		count, _ := strconv.Atoi(faultSpec.FindStringSubmatch(strings.TrimSpace(spec))[6]) // none is 0
		strikes = append(strikes, repeated(s, count)...)
	}
	return strikes, nil
}

// splitSpecs splits a list of fault specs at its commas.
func splitSpecs(specs string) (all []string) {
	for more := true; more; {
		spec := firstSpec.FindString(specs)
		specs, more = strings.CutPrefix(specs[len(spec):], ",")
		all = append(all, spec)
	}
	return all
}

func parseFault(spec string, procedure procedureRecord) (s Strike, err error) {
	m := faultSpec.FindStringSubmatch(spec)
	if m == nil {
		return s, errors.New("write " + faultSyntax + ", such as isolate:leader@promote+3s")
	}
	name, value, target, step, nth, duration := m[1], m[2], fault.Role(m[3]), m[4], m[5], m[7]
	var names []string
	for _, k := range faultKinds() {
		names = append(names, k.name)
	}
	i := slices.Index(names, name)
	if i < 0 {
		return s, fmt.Errorf("there is no fault %s; %s", name, suggest(name, names))
	}
	kind := faultKinds()[i]
	v, err := kind.parse(value)
	_, onOutput := outputPattern(step)
	_, timed := At{Step: step}.elapsed()
	switch {
	case err != nil:
		return s, err
	case len(procedure.stepNames()) == 0 && (step != "" || kind.onProcess):
		return s, fmt.Errorf("%s has no steps, so it takes neither @STEP nor a fault that needs one", procedure.name)
	case !timed && isDuration(step):
		return s, fmt.Errorf("@%s is not a time after the start; leave it out to start the fault before the procedure", step)
	case value == string(target) && net.ParseIP(value) != nil:
		return s, fmt.Errorf("%s has no link to itself; name two different hosts", value)
	case timed && (kind.onProcess || target == fault.Target || nth != ""):
		return s, fmt.Errorf("@%s is a time, not a step, so it excludes #N, target, kill-operator and lose-reply", step)
	case procedure.name == scriptVerb && kind.at != "":
		return s, fmt.Errorf("%s works only on etcdrill's own procedures", name)
	case onOutput && procedure.name != scriptVerb:
		return s, fmt.Errorf("only a script takes a pattern; %s has the steps %s", procedure.name, strings.Join(procedure.stepNames(), ", "))
	case onOutput && target == fault.Target:
		return s, errors.New("a line of output has no target; name a role or a host")
	case kind.onProcess && target != "":
		return s, fmt.Errorf("%s acts on the etcdrill process, and takes no target", name)
	case kind.onProcess && step == "":
		return s, fmt.Errorf("%s needs a step: write %[1]s@STEP with one of %s", name, strings.Join(procedure.stepNames(), ", "))
	case kind.momentary && duration != "":
		return s, fmt.Errorf("%s is instantaneous and takes no duration; use crash or power-off for a lasting fault", name)
	case target == fault.Target && step == "":
		return s, errors.New("target is the host of a step, so it needs @STEP")
	case target == fault.Subject && procedure.subject == nil:
		return s, fmt.Errorf("%s is not about one host, so it has no subject", procedure.name)
	}
	if !kind.onProcess {
		target = cmp.Or(target, fault.Leader)
		if target.Check() != nil {
			return s, fmt.Errorf("the target %s is neither an IP address nor a role; %s", target, suggest(string(target), strings.Split(roleNames(), ", ")))
		}
	}
	s.Fault = kind.build(target, v)
	if step != "" {
		if onOutput {
			if err := procedure.checkMoment(At{Step: step}); err != nil {
				return s, err
			}
		} else if !timed && !slices.Contains(procedure.stepNames(), step) {
			return s, fmt.Errorf("%s has no step %s; %s", procedure.name, step, suggest(step, procedure.stepNames()))
		}
		s.At = At{Step: step, State: cmp.Or(kind.at, sop.Began)}
		s.At.Nth, _ = strconv.Atoi(nth) // none is 0
	}
	if duration != "" {
		if s.For, err = time.ParseDuration(duration); err != nil || s.For <= 0 {
			return s, fmt.Errorf("+%s is not a positive duration, such as +3s", duration)
		}
	}
	return s, nil
}

func isDuration(text string) bool {
	_, err := time.ParseDuration(text)
	return err == nil
}

// parse reads the parameter of a fault; an empty text stands for the default.
func (k faultKind) parse(text string) (v faultValue, err error) {
	switch {
	case k.value == "" && text != "":
		return v, fmt.Errorf("%s takes no value", k.name)
	case k.value == "":
	case k.choices != nil:
		if v.word = text; !slices.Contains(k.choices, text) && (k.value != "ROLE" || fault.Role(text).Check() != nil) {
			return v, fmt.Errorf("write %s=%s; %s", k.name, k.value, suggest(text, k.choices))
		}
	case strings.HasSuffix(k.value, "%"):
		number, percent := strings.CutSuffix(cmp.Or(text, k.value), "%")
		n, err := strconv.ParseFloat(number, 64)
		if err != nil || !percent || !(n > 0 && n <= 100) {
			return v, fmt.Errorf("%s takes a percentage above 0, such as %[1]s=%s", k.name, k.value)
		}
		v.fraction = n / 100
	default:
		if v.duration, err = time.ParseDuration(cmp.Or(text, k.value)); err != nil || v.duration <= 0 {
			return v, fmt.Errorf("%s takes a positive duration, such as %[1]s=%s", k.name, k.value)
		}
	}
	return v, nil
}

// example returns a fault of this kind, to find out which labs support it.
func (k faultKind) example() fault.Fault {
	v, _ := k.parse(cmp.Or(k.choices...)) // the default is valid, and so is each choice
	return k.build(fault.Leader, v)
}

func roleNames() string { return strings.Join(asStrings(fault.Roles()), ", ") }

// needsPoints reports whether a fault needs an etcd that is built with failpoints.
func needsPoints(f fault.Fault) bool { return strings.HasSuffix(f.Kind(), " point") }

// FaultList is fault:list: the syntax of fault specs, the faults with the labs that support
// them, and the targets.
func FaultList() string {
	var b strings.Builder
	b.WriteString("A fault is " + faultSyntax + ",\nsuch as isolate:leader@promote+3s. Separate several with commas.\n\n")
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tLABS\tEFFECT")
	for _, k := range faultKinds() {
		f := k.example()
		labs := "embedded"
		if needsDisks(f) {
			labs += "*"
		}
		if f.Probe(&fault.Ground{Lab: &backend.Container{}, Disks: true}) == nil {
			labs += ", container"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", strings.TrimSuffix(k.name+"="+k.value, "="), labs, k.help)
	}
	_ = table.Flush() // a strings.Builder does not fail
	b.WriteString("* needs root and FUSE\nA loopback lab is an embedded lab without network and disk faults.\n\n")
	b.WriteString(fold("TARGET: ", "a host's IP address, or one of "+roleNames()+". The default is leader."))
	b.WriteString(fold("ROLE: ", "like TARGET. FILE: wal or db."))
	b.WriteString(fold("POINT: ", "in a scenario file, one of "+strings.Join(asStrings(fault.Points()), ", ")+"."))
	b.WriteString(fold("STEP: ", "an ID that -plan prints in brackets; #N picks the Nth step with that ID. The fault starts just before it. Without a step, it starts before the procedure. In place of a step, a time such as 5s counts from the start of the procedure."))
	b.WriteString(fold("COUNT: ", "repeats the fault at the following steps with that ID, or at multiples of the time."))
	b.WriteString(fold("STEP of a script: ", "/REGEXP/ for a line of its output, a call such as ssh or etcdctl-member-add, or one of "+strings.Join(clusterEventNames(), ", ")+"."))
	b.WriteString(fold("DURATION: ", "such as 3s. Without it, the fault lasts until the procedure has ended, or after lab:fault until lab:heal."))
	return b.String()
}

// needsDisks reports whether a fault needs a lab whose disks can fail.
func needsDisks(f fault.Fault) bool { return f.Band() == fault.Disk && !isDamage(f) }

func isDamage(f fault.Fault) bool {
	return slices.Contains(fault.DamageKinds(), fault.DamageKind(f.Kind()))
}
