package execute

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/host"
)

// runUntouched runs an invocation's command and checks that no file on any host changed. etcd may write
// on its own in the meantime, for example a version or a lease expiry. So if only etcd's files
// differ, the command is retried: a change that it causes would occur again. On the last try,
// such changes are a violation if the revision also advanced, because etcd does not create
// revisions on its own.
func (ex *Executor) runUntouched(ctx context.Context, p *invocationResult) (o rig.Outcome, err error) {
	const tries = 3
	began, own := time.Now(), time.Duration(0)
	for try := 1; ; try++ {
		waits := time.Now()
		if err := ex.Rig.WaitUntilIdle(ctx); err != nil {
			return o, err
		}
		p.other.Etcd += result.Seconds(time.Since(waits))
		before, err := ex.fingerprint(ctx, true)
		if err != nil {
			return o, err
		}
		revision := int64(0)
		if try == tries {
			revision = ex.Revision(ctx)
		}
		if o, err = ex.runProcess(ctx, p); err != nil || p.Verdict != result.Pass {
			return o, err
		}
		own += o.Ended.Sub(o.Began)
		after, err := ex.fingerprint(ctx, false)
		if err != nil {
			return o, err
		}
		p.audit = auditOf(before, after)
		diff := machine.DiffFingerprints(before, after)
		etcdsOwn := !slices.ContainsFunc(diff, func(line string) bool { return !strings.Contains(line, "/member/") })
		if len(diff) == 0 || !etcdsOwn || try == tries {
			told := strings.Join(diff[:min(len(diff), 5)], "; ")
			switch {
			case len(diff) == 0:
			case etcdsOwn && revision > 0 && ex.Revision(ctx) == revision:
				p.Verdict, p.reason = result.Unknown, "etcd's files changed on every try while no key changed, so the cause is unknown: "+told
			default:
				p.Verdict, p.reason = result.Violation, "it changed files that it must not change: "+told
			}
			p.other.Own += result.Seconds(time.Since(began) - own - time.Duration(p.other.Etcd*float64(time.Second)))
			return o, nil
		}
	}
}

// runAudited runs an invocation's command and records all file changes on the hosts, regardless of what
// made them.
func (ex *Executor) runAudited(ctx context.Context, p *invocationResult) (rig.Outcome, error) {
	before, err := ex.fingerprint(ctx, false)
	if err != nil {
		return rig.Outcome{}, err
	}
	o, err := ex.runProcess(ctx, p)
	if err != nil {
		return o, err
	}
	after, err := ex.fingerprint(ctx, false)
	if err == nil {
		p.audit = auditOf(before, after)
		// The lock of a killed process remains until the next process takes it over.
		p.audit.Changes = slices.DeleteFunc(p.audit.Changes, func(c check.FileChange) bool { return c.Path == host.LockPath })
	}
	return o, err
}

// fingerprint returns a fingerprint of every file on every host. If again is set and nothing
// was written since the previous fingerprint, it returns that one.
func (ex *Executor) fingerprint(ctx context.Context, again bool) (map[string]string, error) {
	if again && ex.fingerprints != nil {
		if newest, _, err := ex.Rig.NewestWrite(ctx); err == nil && newest.Before(ex.fingerprintTime) {
			return ex.fingerprints, nil
		}
	}
	began := time.Now()
	prints, err := ex.Rig.Fingerprint(ctx)
	if err == nil {
		ex.fingerprints, ex.fingerprintTime = prints, began
	}
	return prints, err
}

// auditOf returns the difference between two fingerprints of all hosts.
func auditOf(before, after map[string]string) *check.Audit {
	a := &check.Audit{}
	add := func(name, what string) {
		c := check.FileChange{Path: name, What: what}
		if i := strings.Index(name, ":/"); i >= 0 { // an IPv6 address also contains colons
			c.Host, c.Path = name[:i], name[i+1:]
		}
		a.Changes = append(a.Changes, c)
	}
	for name, was := range before {
		switch now, there := after[name]; {
		case !there:
			add(name, check.Gone)
		case now != was:
			add(name, check.Changed)
		}
	}
	for name := range after {
		if _, there := before[name]; !there {
			add(name, check.New)
		}
	}
	slices.SortFunc(a.Changes, func(a, b check.FileChange) int { return strings.Compare(a.String(), b.String()) })
	return a
}
