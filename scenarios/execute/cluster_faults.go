package execute

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// Inject starts faults now, such as "isolate:leader" or "delay=200ms:follower+5s"; see
// FaultList. A fault without a duration lasts until Heal. To start a fault at a step of
// a procedure, pass it to Run.
func (c *Cluster) Inject(ctx context.Context, specs string) error {
	if strings.Contains(specs, "@") {
		return scenario.UsageError(fmt.Errorf("fault %q: a step needs a procedure; pass it to Run as -fault=%s", specs, specs))
	}
	strikes, err := scenario.ParseFaults(specs, "Inject")
	if err != nil {
		return err
	}
	k, err := c.newInjector(strikes, "")
	if err != nil {
		return err
	}
	c.injected = append(c.injected, k)
	return k.begin(ctx)
}

// Heal removes the faults of Inject. It then waits up to 30 s until the affected members
// accept writes again.
func (c *Cluster) Heal(ctx context.Context) error {
	all := c.injected
	c.injected = nil
	err := c.heal(ctx, all...)
	for _, k := range all {
		err = errors.Join(err, k.Close())
	}
	return err
}

// heal removes the faults of some strikers, the newest first, and waits for their members.
func (c *Cluster) heal(ctx context.Context, strikers ...*Injector) (err error) {
	var healed, down []string
	for _, k := range slices.Backward(strikers) {
		err = errors.Join(err, k.end(context.WithoutCancel(ctx), true))
		healed = append(healed, k.healedHosts()...)
	}
	for _, k := range c.injected {
		down = append(down, k.affectedHosts()...)
	}
	if len(healed) > 0 && len(c.Executor.Members) > 0 {
		c.Executor.Rig.WaitForWrites(ctx, append(healed, c.Executor.Members...), down)
	}
	return err
}

// newInjector prepares faults, and returns an error if the lab cannot inject one of them.
func (c *Cluster) newInjector(strikes []scenario.Strike, subject string) (*Injector, error) {
	ex := c.Executor
	for _, k := range strikes {
		for _, r := range k.Fault.Roles() {
			if hosts := ex.Rig.Backend.Hosts(); !slices.Contains(fault.Roles(), r) && !slices.Contains(hosts, ex.Rig.Backend.Here(string(r))) {
				return nil, scenario.UsageError(fmt.Errorf("fault %q: the lab has no host %s; it has %s", k.Fault, r, strings.Join(hosts, ", ")))
			}
		}
	}
	c.runs++
	k, err := ex.NewInjector(strikes, subject, ex.Seed+int64(c.runs))
	if err != nil {
		return nil, err
	}
	k.Env.Disks, k.Env.Here = c.disks, ex.Rig.Backend.Here // the hosts are the lab's own, also on a twin
	if err := k.probe(); err != nil {
		return nil, errors.Join(err, k.Close())
	}
	return k, nil
}

// abandon gives up the faults of Inject without removing them, for a lab that is about to
// be removed.
func (c *Cluster) abandon() {
	for _, k := range c.injected {
		k.mu.Lock()
		for _, p := range k.strikes {
			p.ended = true // its timer does nothing
		}
		k.mu.Unlock()
		_ = k.Close() // the file goes with the lab
	}
	c.injected = nil
}
