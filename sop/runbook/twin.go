package runbook

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/target"
)

// twinSettings are those of an execution on a twin.
type twinSettings struct {
	isRehearsal       bool
	productionAnswers map[string]bool // see target.TwinData
}

// Rehearse implements target.RunningRunbook.
func (e *execution) Rehearse(productionAnswers map[string]bool) {
	e.twinSettings = twinSettings{isRehearsal: true, productionAnswers: productionAnswers}
	e.call.Resume = "" // a twin has no record
}

// ReadForTwin implements target.RunningRunbook. Its result has no value of a key.
func (e *execution) ReadForTwin(ctx context.Context) (target.TwinData, error) {
	data := target.TwinData{Keys: map[string]bool{}}
	for _, s := range slices.Concat(e.list.steps, e.list.finalSteps) {
		if s.kind == localFunctionStep && !s.isInRehearsals {
			data.Limits = append(data.Limits, "step "+string(s.id)+": a rehearsal calls no function on the admin host")
		}
		if s.kind == waitStep && s.details != "" {
			data.Limits = append(data.Limits, "step "+string(s.id)+": a rehearsal does not wait for the keys of a client")
		}
	}
	if e.isSaved {
		data.Limits = append(data.Limits, "the progress of the unfinished run: the twin begins at the first step")
	}
	if !e.first.Linear {
		return data, nil
	}
	reads := newReader(ctx, e.site)
	e.reads = reads
	e.addAnswers(&data)
	for _, prefix := range e.list.prefixes {
		found, err := reads.keys(e.first, below(prefix))
		if err != nil {
			return data, err
		}
		for _, kv := range found {
			if !strings.HasPrefix(string(kv.Key), ownKeys) {
				data.Keys[string(kv.Key)] = kv.Lease != 0
			}
		}
	}
	auth, err := reads.auth(e.first)
	if err == nil {
		data.Users, data.Roles = auth.Users, auth.Roles
	}
	return data, err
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
	data.Answers = map[string]bool{}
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
		_, isAnswered := data.Answers[required.key()]
		if holds != holdsWithoutValues || isAnswered {
			data.Answers[required.key()] = !failing[required.key()]
		}
		if holds != holdsWithoutValues && !isAnswered {
			data.Limits = append(data.Limits, "check "+required.Name+": it reads values, "+
				"so the twin takes production's answer")
		}
	}
}
