package judge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
)

// StaleClientsServed checks the clients that know only the initial endpoints. If served is true, the
// current members must serve them. Otherwise none of their endpoints may be a member, and
// their calls must fail.
func StaleClientsServed(served bool) Inspection {
	name := map[bool]string{true: "stale-clients-served", false: "stale-clients-left-behind"}[served]
	return NewInspection(name, func(ctx context.Context, ev *Evidence) error {
		if ev.Load == nil {
			return errors.New("no load is running")
		}
		const limit = 5 * time.Second // a call in flight may still have the old result
		began := time.Now()
		ctx, stop := ev.Meter.WithTimeout(ctx, limit)
		defer stop()
		for {
			if err := ev.checkStaleClients(served); err == nil || rig.Pause(ctx, pollEvery) != nil {
				return ev.Meter.Excuse(err, began, limit)
			}
		}
	})
}

func (ev *Evidence) checkStaleClients(served bool) error {
	all := ev.Load.Stale()
	if len(all) == 0 {
		return errors.New("the load has no stale clients")
	}
	var members []string
	for _, h := range ev.Members {
		url, err := ev.Rig.ClientURL(h)
		if err != nil {
			return err
		}
		members = append(members, url)
	}
	for _, c := range all {
		known := slices.ContainsFunc(members, func(url string) bool { return slices.Contains(c.Knows, url) })
		if c.Served != served || known != served {
			return fmt.Errorf("a client with the endpoints %v: served %v, by %s; one of its endpoints is a member: %v", c.Knows, c.Served, c.Endpoint, known)
		}
	}
	return nil
}

// AuthEnabled checks that every member rejects a request without credentials.
func AuthEnabled() Inspection {
	return NewInspection("asks-for-users", func(ctx context.Context, ev *Evidence) error {
		return ev.requestWithoutUser(ctx, rpctypes.ErrUserEmpty)
	})
}

// AuthDisabled checks that every member accepts a request without credentials.
func AuthDisabled() Inspection {
	return NewInspection("asks-nobody", func(ctx context.Context, ev *Evidence) error { return ev.requestWithoutUser(ctx, nil) })
}

// requestWithoutUser sends a request without credentials to every member and expects the error want.
func (ev *Evidence) requestWithoutUser(ctx context.Context, want error) error {
	dial, err := ev.Rig.DialAs(embedded.Client, "", "")
	if err != nil {
		return err
	}
	for _, h := range ev.Members {
		etcd, err := ev.Rig.ClientWith(ctx, dial, h)
		if err != nil {
			return err
		}
		_, err = etcd.Get(ctx, LoadPrefix)
		etcd.Close()
		if !errors.Is(err, want) {
			return fmt.Errorf("a request without credentials to the member on %s returns %v, expected %v", h, err, want)
		}
	}
	return nil
}
