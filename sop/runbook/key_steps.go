package runbook

import (
	"context"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ownKeys is the prefix of etcdrill's own keys, such as the lock.
const ownKeys = "/etcdrill/"

// An etcdChange describes a ready-made step.
type etcdChange struct {
	id      plan.StepID
	kind    plan.ActKind
	title   string
	etcdctl []string // the same by hand
	apply   func(ctx context.Context, e *execution, c *clientv3.Client) error
	holds   func(e *execution, v view.View) error
}

func (r *Runbook) addChange(change etcdChange) *Step {
	manual := advice.Etcdctl(change.etcdctl...).Shell
	return r.add(&Step{
		kind:    readyMadeStep,
		id:      change.id,
		title:   change.title,
		details: manual,
		holds:   change.holds,
		action: func(e *execution) plan.Act {
			return e.callEtcd(change.kind, change.title, manual, func(ctx context.Context, c *clientv3.Client) error {
				return change.apply(ctx, e, c)
			})
		},
	})
}

const putID plan.StepID = "put"

// Put writes a key. Plans show the value, so write a secret with Etcd instead. Safeguard keys-in-use refuses while
// the key has a lease: the write would take that off, and a leader key of Patroni would never expire.
func (r *Runbook) Put(key, value string) *Step {
	r.validateKey(key)
	s := r.addChange(etcdChange{
		id:      putID,
		kind:    plan.ActPutKey,
		title:   fmt.Sprintf("put %s = %q", key, value),
		etcdctl: []string{"put", "--", key, value},
		apply: func(ctx context.Context, _ *execution, c *clientv3.Client) error {
			_, err := c.Put(ctx, key, value)
			return err
		},
		holds: func(e *execution, v view.View) error {
			found, err := e.reads.keys(v, oneKey(key))
			if err == nil && (len(found) == 0 || string(found[0].Value) != value || found[0].Lease != 0) {
				return fmt.Errorf("%s does not have that value", key)
			}
			return err
		},
	})
	return s.guardedBy(func(e *execution) plan.Safeguard { return e.keysAreUnused(oneKey(key)) })
}

func (r *Runbook) validateKey(key string) {
	if key == "" || strings.HasPrefix(key, ownKeys) {
		r.report("the key %q is empty, or below %s, which is etcdrill's own", key, ownKeys)
	}
}

// Delete deletes one key, if it exists. Safeguard keys-in-use refuses while it has a lease.
func (r *Runbook) Delete(key string) *Step {
	r.validateKey(key)
	r.prefixes = append(r.prefixes, key)
	s := r.addChange(etcdChange{
		id:      "delete",
		kind:    plan.ActDeleteKeys,
		title:   "delete the key " + key,
		etcdctl: []string{"del", "--", key},
		apply: func(ctx context.Context, _ *execution, c *clientv3.Client) error {
			_, err := c.Delete(ctx, key)
			return err
		},
		holds: func(e *execution, v view.View) error {
			found, err := e.reads.keys(v, oneKey(key))
			if err == nil && len(found) > 0 {
				return fmt.Errorf("%s exists", key)
			}
			return err
		},
	})
	return s.guardedBy(func(e *execution) plan.Safeguard { return e.keysAreUnused(oneKey(key)) })
}

// DeletePrefix deletes the keys below a prefix. That must end with a slash, so that /service/pg1/ spares
// /service/pg10/. The plan shows their number, and the run needs consent: at a terminal, or with -confirm.
// Safeguard keys-in-use refuses while one of them has a lease, as those of a running Patroni do.
func (r *Runbook) DeletePrefix(prefix string) *Step {
	switch {
	case !strings.HasSuffix(prefix, "/"):
		r.report("the prefix %q must end with a slash, or it would match other names that begin with it", prefix)
	case strings.HasPrefix(ownKeys, prefix), strings.HasPrefix(prefix, ownKeys):
		r.report("the prefix %q includes etcdrill's own keys below %s", prefix, ownKeys)
	}
	r.prefixes = append(r.prefixes, prefix)
	s := r.addChange(etcdChange{
		id:      "delete-prefix",
		kind:    plan.ActDeleteKeys,
		title:   "delete the keys below " + prefix,
		etcdctl: []string{"del", "--prefix", "--", prefix},
		apply: func(ctx context.Context, _ *execution, c *clientv3.Client) error {
			_, err := c.Delete(ctx, prefix, clientv3.WithPrefix())
			return err
		},
		holds: func(e *execution, v view.View) error {
			found, err := e.reads.answer(v, countBelow(prefix))
			if err == nil && found.count > 0 {
				return fmt.Errorf("%s has %s", prefix, textfmt.Pluralize(found.count, "key"))
			}
			return err
		},
	})
	s.deletes = prefix
	s.guardedBy(func(e *execution) plan.Safeguard { return e.keysAreUnused(leasedBelow(prefix)) })
	r.guardDeletion(s)
	return s
}

func (e *execution) keysAreUnused(q keyQuery) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.KeysInUse, func(v view.View) error {
		found, err := e.reads.answer(v, q)
		var leased []string
		for _, kv := range found.first {
			if kv.Lease != 0 {
				leased = append(leased, string(kv.Key))
			}
		}
		if len(leased) == 0 {
			return err
		}
		show := advice.Etcdctl("get", "--keys-only", "--", q.key)
		if q.isPrefix {
			show = advice.Etcdctl("get", "--prefix", "--keys-only", "--", q.key)
		}
		return &plan.Refusal{
			Found:  "a running client keeps " + joinKeys(leased, found.count),
			Needed: "no lease on a key that is deleted or overwritten",
			Show:   show,
			Hint:   advice.Say("stop that client, and wait until its keys have expired"),
		}
	}))
}

// joinKeys lists the first of some keys, and counts the others.
func joinKeys(names []string, count int) string {
	names = names[:min(len(names), keysNamed)]
	if count > len(names) {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), count-len(names))
	}
	return strings.Join(names, ", ")
}

// describeDeletion says how many keys a DeletePrefix would delete now.
func (e *execution) describeDeletion(s *Step, v view.View) string {
	found, err := e.reads.answer(v, countBelow(s.deletes))
	if err != nil {
		return fmt.Sprintf("all keys below %s, which cannot be counted now (%v)", s.deletes, err)
	}
	return fmt.Sprintf("all keys below %s, which now has %s", s.deletes, textfmt.Pluralize(found.count, "key"))
}
