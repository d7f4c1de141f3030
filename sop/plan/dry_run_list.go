package plan

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An Outlook is what the dry run of a list of procedures, such as a runbook, knows besides its plan.
type Outlook struct {
	// Unplanned are the steps whose changes the plan does not have, each with the reason.
	Unplanned []string `json:"unplanned,omitempty"`
	// Doubts are the later steps that a safeguard refuses now, and that earlier steps may still make possible.
	Doubts  []string `json:"may_be_refused,omitempty"`
	Reboots []Reboot `json:"reboots,omitempty"`
}

// A Reboot is that of a host, with what it takes down.
type Reboot struct {
	Host     string   `json:"host"`
	Services []string `json:"services,omitempty"`
}

// ListText is Summary, or Details, for the plan of a list. Its last lines claim nothing about unplanned steps.
func (p Plan) ListText(v view.View, o Outlook, withDetails bool, waived ...string) string {
	if p.Empty() {
		return p.Details(v, waived...)
	}
	text := p.Summary(v, waived...)
	if withDetails {
		v.WaivedSafeguards = waived
		text = p.Details(v, waived...)
	}
	stages, checks := markSteps(p, v), p.failedChecks(v, waived)
	return strings.TrimSuffix(text, Outlook{}.text(v, stages, checks)) + o.text(v, stages, checks)
}

// text returns the last lines of a dry run. They follow from the effects of the plan's actions.
func (o Outlook) text(v view.View, stages [][]markedStep, checks []failedCheck) string {
	steps := slices.DeleteFunc(slices.Concat(stages...), func(s markedStep) bool { return s.mark == markDone })
	var open, listed []Step
	for _, s := range steps {
		open = append(open, s.Step)
		isRebootWithoutMember := TakesDown(s.Act) && !v.IsMemberHost(HostOfAct(s.Act))
		if s.possibleRestart() == "" && !isRebootWithoutMember {
			listed = append(listed, s.Step)
		}
	}
	restarts, stops := interruptedServices(listed, v)
	unknown := o.unknownSteps(open, v)
	var b strings.Builder
	row := func(label, text string) {
		if text != "" {
			b.WriteString(textfmt.WrapText(label, "  ", textfmt.Plain(text, false)))
		}
	}
	for _, step := range o.Unplanned {
		row("not planned: ", step)
	}
	row("reboots: ", JoinFirstFew(o.rebootedHosts()))
	row("restarts: ", o.restartsText(restarts, unknown)+reloadsText(steps))
	row("may restart: ", possibleRestarts(steps))
	row("stops: ", stops)
	row("PostgreSQL: ", o.postgresText(v, open, checks, unknown))
	row("root would add: ", whatRootAdds(steps, checks))
	if deciding, _ := splitDeciding(checks); len(deciding) > 0 || len(o.Unplanned)+len(o.Doubts) == 0 {
		return b.String() + resultText(checks)
	}
	for _, doubt := range o.Doubts {
		row("may be refused: ", ShortenRPCErrors(doubt))
	}
	row("result: ", "a run would begin, and may be refused at a later step, which is checked when its turn comes")
	return b.String()
}

func (o Outlook) rebootedHosts() (hosts []string) {
	for _, r := range o.Reboots {
		hosts = append(hosts, r.Host)
	}
	return hosts
}

// restartsText adds what the reboots take down to the restarts of the other actions, which have the members.
func (o Outlook) restartsText(ofActions, unknown string) string {
	var all, services []string
	if ofActions != "" {
		all = append(all, ofActions)
	}
	hostsOf := map[string][]string{}
	for _, r := range o.Reboots {
		for _, service := range r.Services {
			services = textfmt.AppendNew(services, service)
			hostsOf[service] = append(hostsOf[service], r.Host)
		}
	}
	for _, service := range services {
		if service != "etcd" {
			all = append(all, service+" on "+JoinFirstFew(hostsOf[service]))
		}
	}
	if unknown != "" {
		all = append(all, "unknown for "+unknown)
	}
	return textfmt.OrNone(strings.Join(all, "; "))
}

func (o Outlook) postgresText(v view.View, steps []Step, checks []failedCheck, unknown string) string {
	text := postgresEffect(v, steps, checks)
	if len(v.Wanted.Postgres) == 0 {
		return text
	}
	leads := func(name string) bool { return v.PostgresStateOn(name).Leads() }
	if primaries := slices.DeleteFunc(o.rebootedHosts(), func(name string) bool { return !leads(name) }); len(primaries) > 0 {
		text = "the reboot of " + JoinFirstFew(primaries) + " stops a primary, unless an earlier step has moved it. " +
			"Apart from that, for " + text
	}
	if unknown != "" {
		text = "unknown for " + unknown + ". In the other steps, " + text
	}
	return text
}

// InventorySettings returns the settings of etcd that the inventory asks of each member's host.
func InventorySettings(v view.View) map[string]string {
	all := map[string]string{}
	for _, h := range v.Wanted.Hosts {
		all[h.Name] = strings.Join(requestedSettings(v, h.Name), "\n")
	}
	return all
}

// InventoryIdentity returns the address, the member's name and the URLs that the inventory gives a host.
func InventoryIdentity(v view.View, name string) []string {
	return append(identityOn(v, name), v.Spec(name).Addr)
}

// unknownSteps names the steps whose effects are not known. It is empty if there are none.
// A reboot is a command too, but Reboots has its effects.
func (o Outlook) unknownSteps(steps []Step, v view.View) string {
	var all []string
	if slices.ContainsFunc(steps, func(s Step) bool { return HasEffect[Opaque](s.Act, v) && !IsReboot(s.Act) }) {
		all = append(all, "your own commands and functions")
	}
	if len(o.Unplanned) > 0 {
		all = append(all, "the steps that are not planned")
	}
	return strings.Join(all, ", and for ")
}
