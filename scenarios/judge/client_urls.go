package judge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/capture"
)

// checkClientURLs checks that clients on other hosts can use what the voters advertise. It exempts the
// members that are known not to have advertised their host before.
func (ev *Evidence) checkClientURLs(ctx context.Context) error {
	if ev.Changes.before == nil {
		return startIsUnknown
	}
	if ev.isBroken(ctx) {
		return clusterIsBroken
	}
	before := ev.Changes.before.clientURLs
	ev.Rig.ReadMembers(ctx, ev.Members)
	members, err := ev.confirmedMembers(ctx)
	if err != nil {
		return err
	}
	var unknown error
	for _, m := range members {
		name := ev.hostOrPeer(m)
		isOnHost := func(rawURL string) bool { return ev.labHostIn(rawURL) == name }
		exempt := len(before[name]) > 0 && !slices.ContainsFunc(before[name], isOnHost)
		if m.IsLearner || exempt || !slices.Contains(ev.Members, name) {
			continue
		}
		err := rules.UsableClientURL(name, ev.tryAdvertised(ctx, name, m.ClientURLs))
		if err != nil && ev.VerdictFor(ctx, err) == result.Violation {
			return err
		}
		unknown = errors.Join(unknown, err)
	}
	return unknown
}

// tryAdvertised tries the URLs on a member's own host, until one works. It tries no other address.
func (ev *Evidence) tryAdvertised(ctx context.Context, name string, urls []string) (tried []rules.AdvertisedURL) {
	for _, url := range urls {
		u := rules.AdvertisedURL{URL: url, LabHost: ev.labHostIn(url)}
		if u.LabHost == name {
			u.Err = ev.tryClientURL(ctx, name, url)
		}
		tried = append(tried, u)
		if u.LabHost == name && u.Err == nil {
			break
		}
	}
	return tried
}

// tryClientURL connects to a URL on a member's host.
func (ev *Evidence) tryClientURL(ctx context.Context, name, rawURL string) error {
	began := time.Now()
	ctx, stop := ev.Meter.WithTimeout(ctx, rig.MaxOutage)
	defer stop()
	for {
		err := ev.Rig.TryAdvertised(ctx, name, rawURL, nil)
		if _, isLockout := errors.AsType[*rig.Lockout](err); isLockout { // only the clients may have the CA
			clients, _ := ev.siteClients(ctx)
			err = ev.Rig.TryAdvertised(ctx, name, rawURL, clients)
		}
		if err == nil {
			return nil
		}
		if lockout, ok := errors.AsType[*rig.Lockout](err); ok {
			return fmt.Errorf("a client of %s is locked out: %w", rawURL, lockout)
		}
		if rig.Pause(ctx, pollEvery) != nil {
			return ev.Meter.Excuse(fmt.Errorf("a request to %s fails", rawURL), began, rig.MaxOutage)
		}
	}
}

// labHostIn returns the host of the lab that a URL names, or "".
func (ev *Evidence) labHostIn(rawURL string) string {
	if address := ev.Rig.Address(capture.HostIn(rawURL)); slices.Contains(ev.Rig.Backend.Hosts(), address) {
		return address
	}
	return ""
}
