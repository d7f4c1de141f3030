package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
)

// DiskFull fills the disk that holds the data directory on a role's hosts.
func DiskFull(who Role) Fault { return ailing{who, baddisk.Fault{Full: true}} }

// SlowSync delays every fsync on a role's hosts.
func SlowSync(who Role, delay time.Duration) Fault {
	return ailing{who, baddisk.Fault{SyncDelay: delay}}
}

type ailing struct {
	who   Role
	fault baddisk.Fault
}

func (a ailing) String() string {
	if a.fault.Full {
		return fmt.Sprintf("fill the disk of %s", a.who)
	}
	return fmt.Sprintf("delay each fsync of %s by %v", a.who, a.fault.SyncDelay)
}

func (a ailing) Kind() string {
	if a.fault.Full {
		return "disk full"
	}
	return "slow sync"
}

func (a ailing) Band() Band    { return Disk }
func (a ailing) Roles() []Role { return []Role{a.who} }

func (a ailing) Probe(g *Ground) error {
	err := disks(g)
	if c, ok := g.Lab.(Choosy); ok {
		err = errors.Join(err, c.BearsDisk(a.fault))
	}
	return errors.Join(err, a.who.Check())
}

// disks returns an error if the lab does not support disk faults.
func disks(g *Ground) error {
	_, err := needs[Disks](g, "inject disk faults")
	if err == nil && !g.Disks {
		err = unsupported(g, "disk faults need root and /dev/fuse")
	}
	return err
}

func (a ailing) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, a.who)
	if err != nil {
		return Harm{}, err
	}
	return ail(g, hosts, a.fault), nil
}

// ail returns the Harm that injects f into the disks of hosts.
func ail(g *Ground, hosts []string, f baddisk.Fault) Harm {
	harm := func(c baddisk.Counts) int64 { return c.Refused + c.Slowed }
	var before int64
	return Harm{Hosts: hosts, Remedy: Remedy{Disks: hosts}, disk: f,
		Do: func(ctx context.Context) (err error) {
			if before, err = counted(ctx, g, hosts, harm); err != nil {
				return err
			}
			for _, name := range hosts {
				if err := g.setDisk(ctx, name, f); err != nil {
					return err
				}
			}
			return nil
		},
		Bit: func(ctx context.Context) error {
			after, err := counted(ctx, g, hosts, harm)
			if err == nil && after <= before {
				err = errors.New("nothing was written or synced while the fault was active")
			}
			return err
		}}
}

// counted sums one disk counter over hosts.
func counted(ctx context.Context, g *Ground, hosts []string, what func(c baddisk.Counts) int64) (sum int64, err error) {
	for _, name := range hosts {
		c, err := g.Lab.(Disks).DiskCounts(ctx, name)
		if err != nil {
			return 0, err
		}
		sum += what(c)
	}
	return sum, nil
}

// PowerLoss is a PowerCycle that loses unsynced data.
func PowerLoss(who Role) Fault { return powerLoss{cycle{powerOff{who}}} }

type powerLoss struct{ cycle }

func (p powerLoss) String() string { return p.cycle.String() + ", losing unsynced data" }
func (p powerLoss) Kind() string   { return "power loss" }
func (p powerLoss) Band() Band     { return Disk }

func (p powerLoss) Probe(g *Ground) error {
	err := disks(g)
	if c, ok := g.Lab.(Choosy); ok {
		err = errors.Join(err, c.BearsDisk(baddisk.Fault{}))
	}
	return errors.Join(err, p.cycle.Probe(g))
}

func (p powerLoss) Plan(ctx context.Context, g *Ground) (Harm, error) {
	h, err := p.off.Plan(ctx, g)
	if err = cmp.Or(err, g.needsPower(h.Hosts)); err != nil {
		return h, err
	}
	lost := func(c baddisk.Counts) int64 { return c.Lost }
	var before int64
	slow, off := ail(g, h.Hosts, baddisk.Fault{SyncDelay: time.Second}), h.Do
	h.Returns, h.Remedy.Disks = true, h.Hosts
	h.Do = func(ctx context.Context) (err error) {
		if before, err = counted(ctx, g, h.Hosts, lost); err != nil {
			return err
		}
		if err := slow.Do(ctx); err != nil {
			return err
		}
		awaitBite(ctx, slow) // wait for a delayed sync: usually there is no unsynced data
		if err := off(ctx); err != nil {
			return err
		}
		return errors.Join(g.restoreDisks(ctx, h.Hosts), Remedy{Power: h.Hosts}.Apply(ctx, g.Lab))
	}
	h.Bit = func(ctx context.Context) error {
		after, err := counted(ctx, g, h.Hosts, lost)
		if err == nil && after <= before {
			err = errors.New("there was no unsynced data to lose")
		}
		return err
	}
	return h, nil
}

// awaitBite waits until h has taken effect. It ignores a timeout, which the later call of
// Wound.Bit reports.
func awaitBite(ctx context.Context, h Harm) {
	ctx, stop := context.WithTimeout(ctx, 5*time.Second)
	defer stop()
	_ = wait.Poll(ctx, 5*time.Millisecond, func() error { return h.Bit(ctx) })
}
