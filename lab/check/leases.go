package check

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// Leases checks that no lease is granted twice, that no key disappears before its lease
// can have expired, that no key outlives a revoked lease, and that no key is attached to a
// revoked lease.
//
// An acknowledged grant or keepalive took effect after it was sent, so the lease lasts at
// least until that time plus its TTL. A key that is gone earlier, and was not deleted,
// expired too early. There is no upper bound, because an election renews every lease.
func Leases() Checker {
	return Checker{Name: "leases", Check: func(_ context.Context, e Evidence) error {
		h := e.History
		if h == nil || h.LeaseClients == 0 {
			return Undecidedf("the load had no lease clients")
		}
		t := e.timeline()
		leases := t.leases()
		if len(leases) == 0 {
			return Undecidedf("no lease was granted")
		}
		var found faults
		t.checkGranted(&found)
		t.checkEarly(leases, &found)
		t.checkRevoked(leases, &found)
		if err := found.err(); err != nil {
			return Violationf("%w", err)
		}
		if err := t.strange.err(); err != nil {
			return Undecidedf("the history is incomplete: %w", err)
		}
		return nil
	}}
}

// A lease summarizes the operations on one etcd lease.
type lease struct {
	until   time.Duration // earliest possible expiry
	by      int32         // the grant or keepalive that set until
	revoked int32         // the acknowledged revoke, or -1
}

func (t *timeline) leases() map[int64]lease {
	all := map[int64]lease{}
	for i := range t.ops {
		o := &t.ops[i]
		if o.Outcome != workload.OK || o.Kind != workload.Grant && o.Kind != workload.KeepAlive {
			continue
		}
		l, known := all[o.Lease]
		if !known {
			l.revoked = -1
			if op, ok := t.revokes[o.Lease]; ok {
				l.revoked = op
			}
		}
		if until := o.Call + time.Duration(o.TTL)*time.Second; until > l.until || !known {
			l.until, l.by = until, int32(i)
		}
		all[o.Lease] = l
	}
	return all
}

// checkGranted checks that no lease ID was granted twice. Either holder could otherwise revoke
// the keys of both.
func (t *timeline) checkGranted(found *faults) {
	granted := map[int64]*workload.Op{}
	for i := range t.ops {
		o := &t.ops[i]
		if o.Outcome != workload.OK || o.Kind != workload.Grant {
			continue
		}
		if first, twice := granted[o.Lease]; twice {
			found.add("lease %x was granted twice: %s; %s", o.Lease, first, o)
		}
		granted[o.Lease] = o
	}
}

// endedByHand reports whether a client may have revoked the lease before the given time.
func (t *timeline) endedByHand(id int64, by time.Duration) bool {
	for _, op := range t.hazyRevokes[id] {
		if t.ops[op].Call < by {
			return true
		}
	}
	op, ok := t.revokes[id]
	return ok && t.ops[op].Call < by
}

// checkEarly finds keys that disappeared, without a delete, before their lease could expire.
func (t *timeline) checkEarly(leases map[int64]lease, found *faults) {
	early := func(id int64, key string, at time.Duration, how fmt.Stringer) {
		l, known := leases[id]
		if known && at < l.until && !t.endedByHand(id, at) {
			found.add("%s was gone at %s, but its lease %x could not expire before %s (%s): %s",
				key, at.Round(time.Millisecond), id, l.until.Round(time.Millisecond), t.ops[l.by], how)
		}
	}
	for k, all := range t.byKey {
		for i, c := range all {
			if !c.dead || c.op >= 0 || i == 0 {
				continue
			}
			if at, ok := t.provedAt(c.revision); ok {
				early(t.leaseOf(all[i-1]), t.names[k], at, t.describe(c))
			}
		}
	}
	// If no event log has the deletion, use the operations that found the key missing.
	for i := range t.ops {
		o := &t.ops[i]
		k := t.keyOf[i]
		if k < 0 || o.Outcome != workload.OK || o.ModRevision != 0 {
			continue
		}
		if c, _ := t.judge(i); c.revision > 0 && !c.dead && !t.deletable(k, o.Return) {
			early(t.leaseOf(c), o.Key, o.Return, o)
		}
	}
}

// deletable reports whether a delete with an unknown outcome may have removed the key before
// the given time.
func (t *timeline) deletable(k int32, by time.Duration) bool {
	for _, d := range t.hazyDeletes[k] {
		if _, used := t.inferred[d]; !used && t.ops[d].Call < by {
			return true
		}
	}
	return false
}

// checkRevoked checks the keys that were attached to revoked leases.
func (t *timeline) checkRevoked(leases map[int64]lease, found *faults) {
	for k, all := range t.byKey {
		for i, c := range all {
			id := t.leaseOf(c)
			l, known := leases[id]
			if !known || l.revoked < 0 {
				continue
			}
			revoke := &t.ops[l.revoked]
			if c.revision > revoke.Revision {
				found.add("%s was attached to lease %x after the lease was revoked: %s; %s", t.names[k], id, t.describe(c), revoke)
				continue
			}
			gone := i+1 < len(all) && all[i+1].revision <= revoke.Revision
			if !gone && t.log.covers(revoke.Revision) {
				found.add("%s still exists after its lease was revoked: %s; %s", t.names[k], t.describe(c), revoke)
			}
		}
	}
	// No operation may find a key after its lease was revoked. Linearizable also detects this
	// if there is an event log and the revoke's own deletions are known.
	for i := range t.ops {
		o := &t.ops[i]
		if o.Outcome != workload.OK || o.ModRevision == 0 || t.keyOf[i] < 0 {
			continue
		}
		c, ok := t.newest(t.keyOf[i], o.ModRevision)
		if !ok || c.revision != o.ModRevision {
			continue
		}
		l, known := leases[t.leaseOf(c)]
		at := o.Revision
		if o.Acked() {
			at--
		}
		if known && l.revoked >= 0 && at >= t.ops[l.revoked].Revision {
			found.add("%s was found after its lease was revoked: %s; %s", o.Key, o, t.ops[l.revoked])
		}
	}
}
