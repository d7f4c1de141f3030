package scenarios

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/host"
)

// untouched runs an invocation's command and checks that no file on any host changed. etcd may write
// on its own in the meantime, for example a version or a lease expiry. So if only etcd's files
// differ, the command is retried: a change that it causes would occur again. On the last try,
// such changes are a violation if the revision also advanced, because etcd does not create
// revisions on its own.
func (s *executor) untouched(ctx context.Context, p *invocationResult) (o Outcome, err error) {
	const tries = 3
	began, own := time.Now(), time.Duration(0)
	for try := 1; ; try++ {
		waits := time.Now()
		if err := s.rig.stillness(ctx); err != nil {
			return o, err
		}
		p.other.Etcd += seconds(time.Since(waits))
		before, err := s.fingerprint(ctx, true)
		if err != nil {
			return o, err
		}
		revision := int64(0)
		if try == tries {
			revision = s.revision(ctx)
		}
		if o, err = s.operator(ctx, p); err != nil || p.verdict != Pass {
			return o, err
		}
		own += o.Ended.Sub(o.Began)
		after, err := s.fingerprint(ctx, false)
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
			case etcdsOwn && revision > 0 && s.revision(ctx) == revision:
				p.verdict, p.reason = Unknown, "etcd's files changed on every try while no key changed, so the cause is unknown: "+told
			default:
				p.verdict, p.reason = Violation, "it changed files that it must not change: "+told
			}
			p.other.Own += seconds(time.Since(began) - own - time.Duration(p.other.Etcd*float64(time.Second)))
			return o, nil
		}
	}
}

// revision returns the highest revision of any member, or 0 if none responds.
func (ev *evidence) revision(ctx context.Context) (newest int64) {
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return 0
	}
	for _, h := range ev.intended {
		if r, err := ev.rig.status(ctx, dial, h); err == nil {
			newest = max(newest, r.Header.Revision)
		}
	}
	return newest
}

// audited runs an invocation's command and records all file changes on the hosts, regardless of what
// made them.
func (s *executor) audited(ctx context.Context, p *invocationResult) (Outcome, error) {
	before, err := s.fingerprint(ctx, false)
	if err != nil {
		return Outcome{}, err
	}
	o, err := s.operator(ctx, p)
	if err != nil {
		return o, err
	}
	after, err := s.fingerprint(ctx, false)
	if err == nil {
		p.audit = auditOf(before, after)
		// The lock of a killed process remains until the next process takes it over.
		p.audit.Changes = slices.DeleteFunc(p.audit.Changes, func(c check.FileChange) bool { return c.Path == host.LockPath })
	}
	return o, err
}

// fingerprint returns a fingerprint of every file on every host. If again is set and nothing
// was written since the previous fingerprint, it returns that one.
func (s *executor) fingerprint(ctx context.Context, again bool) (map[string]string, error) {
	if again && s.prints != nil {
		if newest, _, err := s.rig.newestWrite(ctx); err == nil && newest.Before(s.printed) {
			return s.prints, nil
		}
	}
	began := time.Now()
	prints, err := s.rig.Fingerprint(ctx)
	if err == nil {
		s.prints, s.printed = prints, began
	}
	return prints, err
}

// stillFor is how long no file must be written for a cluster to count as idle. Members commit
// pending writes ten times per second.
const stillFor = time.Second

// stillness waits until no files are being written on any host.
func (r *Rig) stillness(ctx context.Context) error {
	const patience = 30 * time.Second
	tick := time.NewTicker(stillFor / 10)
	defer tick.Stop()
	began := time.Now()
	for {
		newest, file, err := r.newestWrite(ctx)
		if err != nil {
			return err
		}
		if time.Since(newest) >= stillFor {
			return nil
		}
		if time.Since(began) > patience {
			return fmt.Errorf("the lab does not become idle: %s is written continuously", file)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (r *Rig) newestWrite(ctx context.Context) (newest time.Time, file string, err error) {
	for _, name := range r.backend.Hosts() {
		at, written, err := r.backend.Newest(ctx, name)
		if err != nil {
			return newest, file, fmt.Errorf("inspect the files of %s: %w", name, err)
		}
		if written.After(newest) {
			newest, file = written, at
		}
	}
	return newest, file, nil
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
