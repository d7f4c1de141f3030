package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A clientChecker knows which clients work before a change, and checks that they still do after it.
type clientChecker struct {
	waiter
	accepted *hostMap[[]string] // see statedir.Change.Clients; not set for a host until they were probed
}

// lockoutWaivers are the safeguards by whose waiver the user accepts that a client is locked out.
var lockoutWaivers = []string{safeguard.ClientsAccepted, safeguard.ClientsTrust, safeguard.ClientsRenewed}

// acceptsLockout reports whether the run waives the lockout of a client, for the client's host or the member's.
func (cc clientChecker) acceptsLockout(p view.ClientProbe) bool {
	return slices.ContainsFunc(cc.Waive, func(waiver string) bool {
		name, on, limited := strings.Cut(waiver, ":")
		namesMember := name == safeguard.ClientsAccepted && on == p.MemberHost
		coversHost := !limited || on == p.Host || namesMember
		return slices.Contains(lockoutWaivers, name) && coversHost
	})
}

// probe makes the request of every known client to the members on some hosts, or to all members.
func (cc clientChecker) probe(ctx context.Context, v view.View, names ...string) []view.ClientProbe {
	if slices.Contains(names, statedir.WholeCluster) {
		names = nil
	}
	if focus := v.Focus; focus != nil { // a change of a member concerns every client
		v = view.Widened(*focus.Site, v, []view.View{v})
	}
	return cc.observer.ProbeClients(ctx, v, view.Scope{}.ProbeClients(names...)).ClientProbes()
}

// requestKey identifies a probe in the results of another observation.
func requestKey(p view.ClientProbe) string {
	if p.ByPatronictl {
		return p.Client() + " at " + p.Endpoint + patronictlSuffix
	}
	return p.Client() + " at " + p.Endpoint
}

// probeBefore notes which clients work before the first action that can change that. It
// reports whether it has made probes, which take time.
func (cc clientChecker) probeBefore(ctx context.Context, v view.View, e effect) (hasProbed bool, _ error) {
	if _, probed := cc.accepted.get(e.host); !e.affectsClients() || probed {
		return false, nil
	}
	recorded, err := cc.observer.StateDir().Changes()
	if err != nil {
		return false, err
	}
	accepted := recorded[e.host].LockedOut // it must accept them after the change
	var others []string
	if len(accepted) == 0 { // otherwise the change may be its repair
		others = hostsWithLockouts(recorded)
	}
	probes := cc.probe(ctx, v, append(others, e.host)...)
	for _, other := range others {
		now := cc.withPatronictl(ctx, v, probes, recorded[other].LockedOut)
		if err := cc.checkEarlierLockout(v, other, recorded[other], now); err != nil {
			return false, err
		}
	}
	if len(probes) > 0 && changesAccess(v, e, recorded[e.host]) {
		probes = append(probes, cc.patronictlBefore(ctx, v, e.host, probes)...)
	}
	var unchecked []string
	for _, c := range probes {
		switch {
		case e.host != statedir.WholeCluster && c.MemberHost != e.host:
		case c.Outcome == probe.Accepted:
			accepted = append(accepted, requestKey(afterChange(v, c)))
		case c.Outcome == probe.NotChecked, c.ByPatronictl:
			unchecked = append(unchecked, requestKey(c)+": "+c.Reason)
		}
	}
	slices.Sort(accepted)
	cc.accepted.set(e.host, slices.Compact(accepted))
	if len(probes) == 0 {
		return false, nil
	}
	return true, cc.warnOf("the effect of the change cannot be checked for ", unchecked)
}

// afterChange returns the request that must work after a change, because a probe works before it. A
// client that discovers the members uses a new port as soon as it is advertised.
func afterChange(v view.View, p view.ClientProbe) view.ClientProbe {
	in := view.InstallationOn(v, p.MemberHost)
	advertisesWanted := slices.Contains(textfmt.Items(in.Next.Values["advertise-client-urls"]), in.Wanted.ClientURL)
	if p.Discovers && p.Endpoint == in.ClientURL && advertisesWanted {
		p.Endpoint = in.Wanted.ClientURL
	}
	return p
}

func hostsWithLockouts(recorded map[string]statedir.Change) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(recorded)), func(name string) bool {
		return len(recorded[name].LockedOut) == 0
	})
}

// checkEarlierLockout refuses while the member on a host still rejects the clients that an earlier run has
// locked out. Otherwise each rerun would lock them out of one more member.
func (cc clientChecker) checkEarlierLockout(v view.View, name string, c statedir.Change, probes []view.ClientProbe) error {
	if now := cc.compare(name, c.LockedOut, probes); now.rejected {
		return plan.AsRefusal(v, rules.ClientsAccepted(), &plan.Refusal{Host: name,
			Found:  "an earlier change on this member still locks a client out: " + firstAndCount(now.failed),
			Needed: "clients that work again before another member is changed",
			Hint: advice.Say("undo that change on every member that has it, then: %s; %s",
				advice.StopMember(name), advice.Run(advice.TargetStartMember, name))})
	}
	c.LockedOut = nil
	return cc.observer.StateDir().RecordChange(name, pendingPart(c, v, name))
}

// isCutOffFromOthers reports whether a client has other endpoints, and reaches none of them. Its
// failure to reach the changed member then says nothing about the change.
func isCutOffFromOthers(failed view.ClientProbe, all []view.ClientProbe) bool {
	hasOthers := false
	for _, c := range all {
		if c.Client() == failed.Client() && c.MemberHost != failed.MemberHost {
			if c.Outcome != probe.Unreachable {
				return false
			}
			hasOthers = true
		}
	}
	return hasOthers
}

// checkAfter probes the clients that worked before a change, and returns a failure if one is
// locked out now. A rejection counts if it is repeated. A client that gets no answer has until
// the Brief timeout.
func (cc clientChecker) checkAfter(ctx context.Context, name string, worked []string, v view.View) (_ view.View, lockout *statedir.ChangeFailure, err error) {
	if len(worked) == 0 {
		return v, nil, nil
	}
	deadline := cc.observer.Now().Add(cc.observer.Deadlines[plan.Brief])
	var now clientResults
	for wasRejected := false; ; wasRejected = now.rejected {
		now = cc.compare(name, worked, cc.withPatronictl(ctx, v, cc.probe(ctx, v, name), worked))
		if len(now.failed)+len(now.unchecked) == 0 || now.rejected && wasRejected || !cc.observer.Now().Before(deadline) {
			break
		}
		if err := wait.Sleep(ctx, manyHostsPollDelay); err != nil {
			return v, nil, err
		}
		fresh, err := cc.observer.Observe(ctx, cc.scopeOfHost(name))
		if err != nil {
			return v, nil, err
		}
		v = fresh
	}
	if len(now.failed) > 0 && !now.rejected { // the other members are the control
		all := cc.probe(ctx, v, statedir.WholeCluster)
		now = cc.compare(name, worked, cc.withPatronictl(ctx, v, all, worked))
	}
	if err := ctx.Err(); err != nil { // the probes were cut short
		return v, nil, err
	}
	if err := cc.warnOf("after the change, there is no result for ", now.unchecked); err != nil {
		return v, nil, err
	}
	err = cc.warnOf("waived "+safeguard.ClientsAccepted+": the change locks out ", now.waived)
	return v, now.failure(), err
}

// clientResults describe the requests that were accepted before a change, and are not now.
type clientResults struct {
	failed, waived, unchecked []string
	rejected                  bool // one of the failed requests was answered
	cause                     statedir.FailureCause
}

// addFailure adds a request that the change has locked out.
func (c *clientResults) addFailure(key string, p view.ClientProbe) {
	c.failed = append(c.failed, key+": "+p.Reason)
	if p.Outcome == probe.Rejected {
		c.rejected = true
	}
	// Only the HTTP gateway objects to a certificate after the handshake has accepted it.
	if p.Stage == probe.StageClientCert && p.Link == probe.LinkWorks {
		c.cause = statedir.CommonNameRejected
	}
}

// failure returns the reason for a rollback, or nil if no client is locked out.
func (c clientResults) failure() *statedir.ChangeFailure {
	if len(c.failed) == 0 {
		return nil
	}
	return &statedir.ChangeFailure{
		Safeguard: safeguard.ClientsAccepted,
		Found:     "a client that worked before the change is locked out: " + firstAndCount(c.failed),
		Cause:     c.cause,
	}
}

func (cc clientChecker) compare(name string, worked []string, probes []view.ClientProbe) (now clientResults) {
	byKey, byClient := make(map[string]view.ClientProbe, len(probes)), map[string][]view.ClientProbe{}
	for _, c := range probes {
		byKey[requestKey(c)] = c
		byClient[c.Client()] = append(byClient[c.Client()], c)
	}
	for _, key := range worked {
		c, probed := byKey[key]
		imitated := byKey[strings.TrimSuffix(key, patronictlSuffix)]
		switch {
		case !probed && (imitated.Outcome == probe.Rejected || imitated.Outcome == probe.Unreachable): // it is not repeated then
		case !probed:
			now.unchecked = append(now.unchecked, key+": its host does not answer, "+
				"or that is no longer a member's endpoint")
		case c.Outcome == probe.Accepted:
		case c.Outcome == probe.NotChecked,
			c.Outcome == probe.Unreachable && name == statedir.WholeCluster, // authentication silences no member
			c.Outcome == probe.Unreachable && isCutOffFromOthers(c, byClient[c.Client()]):
			now.unchecked = append(now.unchecked, key+": "+c.Reason)
		case cc.acceptsLockout(c):
			now.waived = append(now.waived, key+": "+c.Reason)
		default:
			now.addFailure(key, c)
		}
	}
	return now
}

func (cc clientChecker) warnOf(prefix string, requests []string) error {
	if len(requests) == 0 {
		return nil
	}
	return cc.record(journal.Record{State: journal.Warned, Detail: prefix + firstAndCount(requests)})
}

// firstAndCount shortens a list of requests, which may have one for each of thousands of hosts.
func firstAndCount(requests []string) string {
	if len(requests) == 1 {
		return requests[0]
	}
	return fmt.Sprintf("%s (and %s)", requests[0], textfmt.Pluralize(len(requests)-1, "other request"))
}
