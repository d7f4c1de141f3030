package judge

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/host"
)

// The lab's own clients get in wherever they can. Whether the site's clients do is judged here, from their files.

func trialOf(file changes.File, isService bool, results []error) rules.ClientTrial {
	t := rules.ClientTrial{File: file, IsService: isService}
	for _, err := range results {
		switch lockout, isLockout := errors.AsType[*rig.Lockout](err); {
		case err == nil:
			t.GetsIn = true
		case isLockout:
			t.Lockout = cmp.Or(t.Lockout, lockout.Reason)
		default:
			t.Failure = err
		}
	}
	return t
}

// RecordClients tries the site's clients before a script, which does not answer for those that are locked out then.
func (ev *Evidence) RecordClients(ctx context.Context) {
	if !ev.Changes.Off && ev.clientsBefore == nil && len(ev.Members) > 0 {
		ev.clientsBefore = new(ev.tryClients(ctx, trialLimit))
	}
}

// trialLimit is the time for the first trial of all clients.
const trialLimit = rig.MaxOutage / 2

// checkClients checks that the site's clients still get in.
func (ev *Evidence) checkClients(ctx context.Context) error {
	if ev.clientsBefore == nil {
		return startIsUnknown
	}
	before := *ev.clientsBefore
	after := ev.tryClients(ctx, trialLimit)
	if rules.UndecidedClient(before, after) != nil && !ev.hasOtherFailure() { // logins are slow on a busy machine
		after = ev.tryClients(ctx, healthLimit/2)
	}
	err := ev.noteOutcome(rules.ClientsGetIn(rules.ClientTrials{
		Before: before, After: after, Deleted: ev.deletedClients(ctx, before, after),
		Logged: ev.patroniLockouts, Intended: ev.Changes.Intended, Now: time.Now(),
	}))
	if errors.Is(err, check.ErrUnknown) && ev.hasOtherFailure() {
		return notRun("some client gets no answer from a cluster that fails another check")
	}
	if path := rules.ServiceWithoutAccess(after); err == nil && path != "" {
		return notRun("no client of " + path + " reaches a member")
	}
	return err
}

// checkServices checks in a rehearsal that the command has not locked out Patroni or vip-manager.
func (ev *Evidence) checkServices(ctx context.Context) error {
	if ev.clientsBefore == nil {
		return startIsUnknown
	}
	return rules.ServicesGetIn(rules.ClientTrials{Before: *ev.clientsBefore, After: ev.tryClients(ctx, trialLimit)})
}

func denialOf(err error) rules.Denial {
	if err == nil {
		return rules.Denial{}
	}
	return rules.Denial{Reason: err.Error(), IsCertain: errors.As(err, new(*rig.Lockout))}
}

// siteClients reads the files of all hosts. etcdctl's file no longer matters on the host of a former member.
func (ev *Evidence) siteClients(ctx context.Context) (clients []rig.SiteClient, unreadHosts []string) {
	hosts := ev.withoutLost(ev.Rig.Backend.Hosts())
	found, errs := make([][]rig.SiteClient, len(hosts)), make([]error, len(hosts))
	var reading sync.WaitGroup
	for i, name := range hosts {
		reading.Go(func() { found[i], errs[i] = ev.Rig.SiteClients(ctx, name) })
	}
	reading.Wait()
	for i, err := range errs {
		if err != nil {
			unreadHosts = append(unreadHosts, hosts[i])
		}
	}
	isLeftBehind := func(c rig.SiteClient) bool { return !c.IsService() && slices.Contains(ev.FormerMembers, c.Host) }
	return slices.DeleteFunc(slices.Concat(found...), isLeftBehind), unreadHosts
}

func (ev *Evidence) tryClient(ctx context.Context, c rig.SiteClient, limit time.Duration) rules.ClientTrial {
	connecting, stop := ev.Meter.WithTimeout(ctx, limit)
	defer stop()
	t := trialOf(changes.File{Host: c.Host, Path: c.Path}, c.IsService(), ev.Rig.TrySiteClient(connecting, c))
	t.Unit = c.Unit
	t.Expires = ev.Rig.ExpiryOf(ctx, c)
	access := ev.Rig.AccessOf(ctx, c)
	t.Files = rules.FileAccess{Config: denialOf(access.Config), TLS: denialOf(access.TLS)}
	t.IsUnparsed = c.Unparsed != nil
	t.ListsMember = ev.listsMember(c)
	return t
}

// listsMember reports whether a client's file has a URL that a member serves.
func (ev *Evidence) listsMember(c rig.SiteClient) bool {
	isListed := func(url string) bool { return slices.Contains(ev.Rig.MemberURLs(c), url) }
	return slices.ContainsFunc(ev.MembersWithout(ev.Damage.broken...), func(name string) bool {
		return slices.ContainsFunc(ev.Rig.ServedURLs(name), isListed)
	})
}

func (ev *Evidence) tryClients(ctx context.Context, limit time.Duration) rules.SiteAccess {
	members := ev.withoutLost(ev.Members)
	ev.Rig.ReadMembers(ctx, members)
	clients, unreadHosts := ev.siteClients(ctx)
	connecting, stop := ev.Meter.WithTimeout(ctx, limit)
	defer stop()
	access := rules.SiteAccess{Trials: make([]rules.ClientTrial, len(clients)), URLs: map[string]string{}, UnreadHosts: unreadHosts}
	ofAdminHost := make([]error, len(members))
	var trying sync.WaitGroup
	for i, c := range clients {
		trying.Go(func() { access.Trials[i] = ev.tryClient(ctx, c, limit) })
	}
	for i, name := range members {
		trying.Go(func() { ofAdminHost[i] = ev.Rig.TryAdminHost(connecting, name) })
		access.URLs[name], _ = ev.Rig.ClientURL(name) // other checks report a broken inventory
	}
	trying.Wait()
	access.Trials = append(access.Trials, trialOf(changes.File{Path: rules.AdminCA}, false, ofAdminHost))
	access.IsNewLogin = ev.Rig.HasNewLogin()
	return access
}

// deletedClients returns a lockout for each service that is still enabled, although its file is gone.
func (ev *Evidence) deletedClients(ctx context.Context, before, after rules.SiteAccess) (trials []rules.ClientTrial) {
	for _, b := range before.Trials {
		_, exists := after.TrialOf(b.File)
		if exists || b.Unit == "" || slices.Contains(slices.Concat(after.UnreadHosts, ev.LostHosts), b.Host) {
			continue
		}
		facts, err := ev.Rig.Backend.Host(b.Host).Look(ctx, host.Question{Units: []string{b.Unit}})
		t := rules.ClientTrial{File: b.File, IsService: true, Failure: err}
		if facts.Units[b.Unit].Enabled == "enabled" {
			t.Lockout = "its file is gone, and " + b.Unit + " is still enabled"
		} else if err == nil {
			continue
		}
		trials = append(trials, t)
	}
	return trials
}
