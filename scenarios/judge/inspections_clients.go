package judge

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/rig"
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
		members, err := memberURLs(ev.Rig, ev.Members, nil)
		if err != nil {
			return err
		}
		const limit = 5 * time.Second // a call in flight may still have the old result
		began := time.Now()
		ctx, stop := ev.Meter.WithTimeout(ctx, limit)
		defer stop()
		for {
			if err := rules.StaleClients(ev.Load.Stale(), members, served); err == nil || rig.Pause(ctx, pollEvery) != nil {
				return ev.Meter.Excuse(err, began, limit)
			}
		}
	})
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
		if err := rules.AnswerWithoutUser(h, err, want); err != nil {
			return err
		}
	}
	return nil
}
