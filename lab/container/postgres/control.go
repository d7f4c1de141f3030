package postgres

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
)

// send makes a request that changes something to the REST API of an instance, from its machine.
func (i instance) send(ctx context.Context, method, path, body string) error {
	url := "http://" + net.JoinHostPort(i.Machine.Host(), strconv.Itoa(PatroniPort)) + path
	if _, err := i.Machine.Run(ctx, "curl", "--silent", "--show-error", "--fail-with-body", "--request", method, "--data", body, url); err != nil {
		return fmt.Errorf("%s %s: %w", method, url, err)
	}
	return nil
}

// primary returns the instance that Patroni names as the leader.
func (c *Cluster) primary(ctx context.Context) (instance, error) {
	t, err := c.answered(ctx)
	if err != nil {
		return instance{}, err
	}
	return c.instance(t.Leader)
}

// SwitchOver makes another instance the primary, and waits until the cluster is Settled with
// it. So it fails if the VIP does not follow.
func (c *Cluster) SwitchOver(ctx context.Context) error {
	old, err := c.primary(ctx)
	if err != nil {
		return err
	}
	next := c.instances[(slices.Index(c.Instances(), old.Name)+1)%len(c.instances)]
	asking, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	// Patroni refuses until it has seen the candidate stream, and may not await the result.
	err = await(asking, lookEvery, func(ctx context.Context) error {
		if c.leads(ctx, next) == nil {
			return nil
		}
		if standby, err := c.synchronousStandby(ctx, old); err == nil { // Patroni accepts no other
			next = standby
		}
		if err := old.send(ctx, "POST", "/switchover", fmt.Sprintf(`{"leader": %q, "candidate": %q}`, old.Name, next.Name)); err != nil {
			return err
		}
		return c.leads(ctx, next)
	})
	if err == nil {
		err = c.Recovered(ctx)
	}
	if err != nil {
		return fmt.Errorf("switchover from %s to %s: %w", old.Name, next.Name, err)
	}
	return nil
}

// EnableSynchronousMode turns on Patroni's strict synchronous mode, and waits for a synchronous standby.
func (c *Cluster) EnableSynchronousMode(ctx context.Context) error {
	const patch = `{"synchronous_mode": true, "synchronous_mode_strict": true}`
	if err := c.instances[0].send(ctx, "PATCH", "/config", patch); err != nil {
		return err
	}
	return c.AwaitSynchronousStandby(ctx)
}

// AwaitSynchronousStandby waits until the primary has a synchronous standby.
func (c *Cluster) AwaitSynchronousStandby(ctx context.Context) error {
	primary, err := c.primary(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	return await(ctx, lookEvery, func(ctx context.Context) error {
		_, err := c.synchronousStandby(ctx, primary)
		return err
	})
}

func (c *Cluster) synchronousStandby(ctx context.Context, primary instance) (instance, error) {
	var r patroniReply
	if err := c.get(ctx, primary, "/patroni", &r); err != nil {
		return instance{}, err
	}
	for _, replica := range r.Replication {
		if replica.SyncState == "sync" {
			return c.instance(replica.Instance)
		}
	}
	return instance{}, fmt.Errorf("%s has no synchronous standby", primary.Name)
}

// SetPause turns Patroni's maintenance mode on or off, and waits until every instance reports that.
func (c *Cluster) SetPause(ctx context.Context, on bool) error {
	if err := c.instances[0].send(ctx, "PATCH", "/config", fmt.Sprintf(`{"pause": %t}`, on)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	return await(ctx, lookEvery, func(ctx context.Context) error { return c.CheckPause(ctx, on) })
}

// CheckPause returns an error unless every instance is in maintenance mode, or none is.
func (c *Cluster) CheckPause(ctx context.Context, on bool) error {
	return c.each(func(_ int, i instance) error {
		var r struct{ Pause bool }
		if err := c.get(ctx, i, "/patroni", &r); err != nil {
			return err
		}
		if r.Pause != on {
			return fmt.Errorf("pause is %t", r.Pause)
		}
		return nil
	})
}
