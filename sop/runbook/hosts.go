package runbook

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

const siteHasChanged = "the site has changed since the unfinished run: "

// A missingHost is one that a step or a check needs, and the site does not have.
type missingHost struct{ line, name, problem string }

// checkHosts reports the missing hosts. They are mistakes, unless the unfinished run has had them.
func (e *execution) checkHosts(list *Runbook, v view.View) error {
	earlier := e.earlier()
	var mistakes []error
	var changes []string
	for _, h := range missingHosts(list, v) {
		isOnHost := func(s statedir.RunbookStep) bool { return s.Host == h.name }
		if e.isSaved || slices.ContainsFunc(slices.Concat(earlier.Steps, earlier.Finally), isOnHost) {
			changes = textfmt.AppendNew(changes, departureOf(v, h.name))
		} else {
			mistakes = append(mistakes, list.mistakeAt(h.line, "%s", h.problem))
		}
	}
	if len(mistakes) > 0 || len(changes) == 0 {
		return errors.Join(mistakes...)
	}
	return e.refuse(siteHasChanged+strings.Join(changes, "; ")+", and steps for it remain", e.waysToGiveUp())
}

func departureOf(v view.View, name string) string {
	if isInInventory(v, name) {
		return name + " no longer has a member"
	}
	return name + " is no longer in the inventory"
}

// missingHosts looks at the steps that remain. A built-in procedure may add the hosts that it names.
func missingHosts(list *Runbook, v view.View) (missing []missingHost) {
	var added []string
	for _, s := range list.steps {
		if s.changesMembers() && !s.isFinished() {
			added = append(added, s.namedHosts()...)
		}
	}
	check := func(line, name string, needsMember bool) {
		h := missingHost{line: line, name: name}
		switch {
		case slices.Contains(added, name):
		case !isInInventory(v, name):
			h.problem = unknownHost(v, name)
		case needsMember && !v.IsMemberHost(name):
			h.problem = name + " has no member that WhileStopped could stop"
		}
		if h.problem != "" && !slices.Contains(missing, h) {
			missing = append(missing, h)
		}
	}
	for _, s := range slices.Concat(list.steps, list.finalSteps) {
		needsHost := slices.Contains([]stepKind{commandStep, fileStep, rebootStep, stopStep}, s.kind)
		if !s.isFinished() && (needsHost || s.host != "") {
			check(s.line, s.host, s.needsMember())
		}
	}
	for _, required := range list.requirements {
		isDue := len(required.later) == 0 || !required.later[0].isFinished()
		if name := required.observedHost(); name != "" && isDue {
			check(required.line, name, false)
		}
	}
	return missing
}

// needsMember reports whether a step cannot be taken on a host without a member.
func (s *Step) needsMember() bool { return s.kind == stopStep && (!s.isOptional || s.isBegun()) }

// hostsInUse returns the hosts that the remaining steps need and the site has now, so that status can tell when
// one has left.
func (e *execution) hostsInUse(v view.View) (hosts, members []string) {
	var changing []string
	for _, s := range slices.Concat(e.list.steps, e.list.finalSteps) {
		switch {
		case s.isFinished():
		case s.changesMembers():
			changing = append(changing, s.namedHosts()...)
		case s.host == "", slices.Contains(changing, s.host):
		case s.needsMember() && v.IsMemberHost(s.host):
			members = textfmt.AppendNew(members, s.host)
		default:
			hosts = textfmt.AppendNew(hosts, s.host)
		}
	}
	return hosts, members
}

// newMembers returns the hosts that have got a member since the runbook asked for the members.
func (e *execution) newMembers(v view.View) (hosts []string) {
	asked, wasAsked := e.record.Answers[membersQuestion]
	isAdded := func(name string) bool {
		return slices.ContainsFunc(e.list.steps, func(s *Step) bool { return slices.Contains(s.namedHosts(), name) })
	}
	for _, m := range v.Members {
		if name := v.HostOf(m); wasAsked && !slices.Contains(asked, name) && !isAdded(name) {
			hosts = append(hosts, name)
		}
	}
	return hosts
}
