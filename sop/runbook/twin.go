package runbook

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
)

// twinSettings are those of an execution on a twin.
type twinSettings struct {
	isRehearsal bool
}

// Rehearse implements target.RunningRunbook.
func (e *execution) Rehearse(production target.TwinAnswers) {
	e.twinSettings = twinSettings{isRehearsal: true}
	e.call.Twin = production
	e.call.Resume = "" // a twin has no record
}

// inTwin returns a host or a file of the user's code as a twin knows it. Elsewhere it returns the same name.
func (r *Runbook) inTwin(name string) string { return cmp.Or(r.call.Twin.Renamed[name], name) }

// argInTwin is inTwin for a word of a command line, which may be a list or an option.
func (r *Runbook) argInTwin(word string) string {
	if name, value, hasValue := strings.Cut(word, "="); hasValue && strings.HasPrefix(name, "-") {
		return name + "=" + r.argInTwin(value)
	}
	names := strings.Split(r.inTwin(word), ",")
	for i, name := range names {
		names[i] = r.inTwin(name)
	}
	return strings.Join(names, ",")
}

// ReadForTwin implements target.RunningRunbook. Its result has no value of a key that the runbook does not state.
func (e *execution) ReadForTwin(ctx context.Context) (target.TwinData, error) {
	data := target.TwinData{Keys: map[string]target.TwinKey{}}
	for _, s := range e.allSteps() {
		if s.kind == localFunctionStep && !s.isInRehearsals {
			data.Limits = append(data.Limits, "step "+string(s.id)+": a rehearsal calls no function on the admin host")
		}
		if s.kind == waitStep && s.details != "" {
			data.Limits = append(data.Limits, "step "+string(s.id)+": a rehearsal does not wait for the keys of a client")
		}
		if s.kind == builtInStep {
			data.Calls = append(data.Calls, wordsOf(s.call))
		}
	}
	if e.isSaved {
		data.Limits = append(data.Limits, "the progress of the unfinished run: the twin begins at the first step")
	}
	data.Hosts = e.furtherHosts(ctx)
	e.addVariables(&data.Answers)
	if !e.first.Linear {
		return data, nil
	}
	e.reads = newReader(ctx, e.site)
	e.addAnswers(&data)
	prefixes := e.list.prefixes
	if slices.ContainsFunc(e.allSteps(), func(s *Step) bool { return s.kind == etcdFunctionStep && !s.namesItsKeys }) {
		prefixes = append(slices.Clip(prefixes), "")
	}
	for _, prefix := range prefixes {
		if err := e.addKeysBelow(&data, prefix); err != nil {
			return data, err
		}
	}
	e.addWrittenKeys(&data)
	auth, err := e.reads.auth(e.first)
	if err == nil {
		data.Users, data.Roles = auth.Users, auth.Roles
	}
	return data, err
}

func (e *execution) allSteps() []*Step { return slices.Concat(e.list.steps, e.list.finalSteps) }

func wordsOf(call command.Call) []string {
	words := append([]string{call.Target}, call.Args...)
	for _, name := range slices.Sorted(maps.Keys(call.Flags)) {
		words = append(words, "-"+name+"="+call.Flags[name])
	}
	return words
}

// furtherHosts returns the hosts that the steps name, and that are neither members nor their clients.
func (e *execution) furtherHosts(ctx context.Context) (hosts []string) {
	for _, s := range e.allSteps() {
		named := []string{s.host}
		if s.kind == builtInStep {
			// One that cannot be built before its turn adds no host, and the twin reports its problem.
			built, err := e.procedureOf(ctx, &part{e: e, steps: []*Step{s}}, e.call.Began)
			if err == nil {
				named = plan.TraitsOf(built).Subjects
			}
		}
		for _, name := range named {
			if name != "" && !e.first.IsMemberHost(name) && !e.first.Wanted.IsClient(name) {
				hosts = textfmt.AppendNew(hosts, name)
			}
		}
	}
	return hosts
}

// mostTwinKeys is how many keys below one prefix a twin gets.
const mostTwinKeys = 10_000

// addKeysBelow adds the first keys below a prefix, and the first of those with a lease.
func (e *execution) addKeysBelow(data *target.TwinData, prefix string) error {
	for _, q := range []keyQuery{below(prefix), leasedBelow(prefix)} {
		q.most = mostTwinKeys
		found, err := e.reads.answer(e.first, q)
		if err != nil {
			return err
		}
		if found.count > mostTwinKeys && !q.onlyLeased {
			data.Limits = append(data.Limits,
				fmt.Sprintf("the %d keys below %s: the twin has the first %d", found.count, cmp.Or(prefix, "any prefix"), mostTwinKeys))
		}
		for _, kv := range found.first {
			if key := string(kv.Key); !strings.HasPrefix(key, ownKeys) {
				data.Keys[key] = target.TwinKey{HasLease: kv.Lease != 0 || data.Keys[key].HasLease}
			}
		}
	}
	return nil
}

// addWrittenKeys adds each key that has the value of its Put already, so that the twin has nothing to do either.
func (e *execution) addWrittenKeys(data *target.TwinData) {
	for _, s := range e.allSteps() {
		e.reads.forget()
		if s.kind != readyMadeStep || s.id != putID || s.holds(e, e.first) != nil {
			continue
		}
		for _, kv := range e.reads.valuesRead() {
			data.Keys[string(kv.Key)] = target.TwinKey{Value: string(kv.Value)}
		}
	}
}

// withoutValues returns a check that sees its keys as a twin has them.
func withoutValues(c Check) Check {
	holds := c.Holds
	c.Holds = func(ctx context.Context, s State) error {
		for key := range s.Keys {
			s.Keys[key] = ""
		}
		return holds(ctx, s)
	}
	return c
}

// addAnswers adds the result of each required check that would be another one without the values of its keys.
// Checks with the same key, as in a loop over the hosts, share an answer: whether all of them hold.
func (e *execution) addAnswers(data *target.TwinData) {
	answers := map[string]bool{}
	failing := map[string]bool{}
	for _, required := range e.list.requirements {
		if required.Prefix == "" || required.Holds == nil {
			continue
		}
		holds := e.evaluate(required.Check, e.first) == nil
		holdsWithoutValues := e.evaluate(withoutValues(required.Check), e.first) == nil
		if !holds {
			failing[required.key()] = true
		}
		_, isAnswered := answers[required.key()]
		if holds != holdsWithoutValues || isAnswered {
			answers[required.key()] = !failing[required.key()]
		}
		if holds != holdsWithoutValues && !isAnswered {
			data.Limits = append(data.Limits, "safeguard "+required.Name+": it reads values, "+
				"so the twin takes production's answer")
		}
	}
	data.Answers.Checks = answers
}
