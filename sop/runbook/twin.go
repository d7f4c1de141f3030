package runbook

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/targetinfo"
)

// Rehearse implements targetinfo.RunningRunbook.
func (e *execution) Rehearse() {
	e.isRehearsal = true
	e.call.Resume = "" // a twin has no record
}

// ReadForTwin implements targetinfo.RunningRunbook. It asks etcd for no value.
func (e *execution) ReadForTwin(ctx context.Context) (targetinfo.TwinData, error) {
	data := targetinfo.TwinData{Keys: map[string]bool{}}
	for _, s := range slices.Concat(e.list.steps, e.list.finalSteps) {
		if s.kind == localFunctionStep && !s.isInRehearsals {
			data.Limits = append(data.Limits, "step "+string(s.id)+": a rehearsal calls no function on the admin host")
		}
	}
	if e.isSaved {
		data.Limits = append(data.Limits, "the progress of the unfinished run: the twin begins at the first step")
	}
	if !e.first.Linear {
		return data, nil
	}
	reads := newReader(ctx, e.site)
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
