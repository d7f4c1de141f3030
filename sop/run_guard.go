package sop

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// firstNeeds checks the safeguards of the first change before anything is changed, so that a
// refusal leaves everything as it was.
func (r *Runner) firstNeeds(ctx context.Context, p Procedure, plan Plan, v *View) error {
	s, ok := plan.firstChange(*v)
	if !ok {
		return nil
	}
	fresh, err := r.guard(ctx, p, plan, s.Needs, *v, s.Host)
	if err != nil && ctx.Err() == nil && traitsOf(s.Act).membership && fresh.Taken.After(v.Taken) {
		// A safeguard waited, and reachability between the hosts was probed before that
		// wait. A new member may have started since.
		if fresh, err = r.Site.Observe(ctx, Scope{Host: s.Host, Also: s.Also, AllHosts: true, Reach: true, NoClients: true, Subjects: plan.Subjects}); err == nil {
			fresh, err = r.guard(ctx, p, plan, s.Needs, fresh, s.Host)
		}
	}
	*v = fresh
	return err
}

// guardAct is guard for use immediately before a change. Observations between file changes do
// not query the members, so it queries them if needed: no safeguard may use their answers from
// before the last change.
func (r *Runner) guardAct(ctx context.Context, p Procedure, plan Plan, needs []Safeguard, v View, name string) (View, error) {
	if len(needs) > 0 && !v.asked.After(r.acted) {
		fresh, err := r.Site.Observe(ctx, ScopeOf(p, Scope{Subjects: plan.Subjects}))
		if err != nil {
			return v, err
		}
		v = fresh.after(v)
	}
	return r.guard(ctx, p, plan, needs, v, name)
}

// guard checks safeguards, and waits for those that can pass with time.
func (r *Runner) guard(ctx context.Context, p Procedure, plan Plan, needs []Safeguard, v View, name string) (View, error) {
	const rounds = 5 // in case two safeguards fail alternately
	for i, round := 0, 0; i < len(needs); i++ {
		s := needs[i]
		why := s.Holds(v)
		if why == nil {
			continue
		}
		left := s.unwaived(why, r.Waive)
		if left == nil {
			if err := r.record(Record{Procedure: p.String(), State: Warned, Host: name, Safeguard: s.Name, Detail: "waived " + s.Name + ": " + found(why) + r.because()}); err != nil {
				return v, err
			}
			continue
		}
		why = left
		if s.isWorthWaiting(why) {
			fresh, err := r.wait(ctx, Record{Procedure: p.String(), Title: s.Name, Safeguard: s.Name, Host: name, Etcd: true}, s.Holds, r.untilThen(r.Site.Deadlines[s.Passing]), ScopeOf(p, Scope{Host: name, Also: s.Also, Ports: s.Ports, Subjects: plan.Subjects}), v)
			v = fresh.after(v)
			if round++; err == nil && round <= rounds {
				i = -1 // check the others again in the new View
				continue
			}
			if ctx.Err() != nil {
				return v, err
			}
			if late := r.timely(); late != nil {
				return v, late
			}
			if again := s.Holds(v); again != nil {
				why = again
			}
		}
		return v, refusalOf(s, why)
	}
	return v, nil
}

// unwaived returns the part of a safeguard's error that is not waived, or nil if all of it is.
// A safeguard is waived by its name, or by its name and each host that it refuses for:
// "references-reachable:10.10.10.9". A waiver for one host does not cover the others, which
// the user has not checked.
func (s Safeguard) unwaived(why error, names []string) error {
	if why == nil || s.Risk == "" {
		return why
	}
	if slices.Contains(names, s.Name) {
		return nil
	}
	all := refusalsIn(why)
	for _, r := range all {
		if !slices.Contains(names, s.Name+":"+r.Host) {
			return r
		}
	}
	if len(all) > 0 {
		return nil
	}
	return why
}

// refusalsIn returns the refusals in a safeguard's error; none if it is another kind of error.
func refusalsIn(why error) refusals {
	var all refusals
	var one *Refusal
	if !errors.As(why, &all) && errors.As(why, &one) {
		return refusals{one}
	}
	return all
}

// found returns what a safeguard found on each host, without the wording of a refusal, for use
// in warnings and progress messages.
func found(why error) string {
	all := refusalsIn(why)
	if len(all) == 0 {
		return why.Error()
	}
	var texts []string
	for _, r := range all {
		text := r.Found
		if len(all) > 1 && !strings.Contains(text, r.Host) {
			text = r.Host + ": " + text
		}
		if !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return strings.Join(texts, "; ")
}

func certain(why error) bool {
	var ref *Refusal
	return errors.As(why, &ref) && ref.certain
}

func refusalOf(s Safeguard, why error) error {
	var already *Refusal
	if errors.As(why, &already) {
		r := *already
		r.Safeguard = s.Name
		if r.Show == "" {
			r.Show = s.Show
		}
		r.Risk = s.Risk
		return &r
	}
	var h *Hidden
	if errors.As(why, &h) {
		return &Refusal{Safeguard: s.Name, Host: h.Host, Found: h.Path + " cannot be read by the current user on this host", Needed: "root privileges, for a run that makes changes",
			Show: s.Show, Risk: s.Risk, Hint: "use sudo (ansible_become: true), or log in as root"}
	}
	r := &Refusal{Safeguard: s.Name, Found: fmt.Sprint(why), Show: s.Show, Risk: s.Risk, Hint: "to diagnose the cluster: status"}
	if s.Passing != Brief {
		r.Hint = "the wait for this condition timed out; check it with status, then run the same command again"
	}
	return r
}
