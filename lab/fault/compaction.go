package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// Compact compacts the key history, after which members have a hash to compare. It harms
// no member.
func Compact() Fault { return compaction{} }

type compaction struct{}

func (compaction) String() string      { return "compact the key history" }
func (compaction) Kind() string        { return "compaction" }
func (compaction) Band() Band          { return Harmless }
func (compaction) Roles() []Role       { return []Role{Voters} }
func (compaction) Probe(*Ground) error { return nil }

func (compaction) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return throughVoter(ctx, g, 30*time.Second, func(ctx context.Context, c workload.Etcd) error {
		r, err := c.Put(ctx, "/etcdrill/compacted", "x")
		if err == nil {
			_, err = c.Compact(ctx, r.Header.Revision, clientv3.WithCompactPhysical())
		}
		return err
	})
}

// Waste leaves the given number of mebibytes unused in every database, as after many
// changes and a compaction. It harms no member.
func Waste(mebibytes int) Fault { return waste{mebibytes} }

type waste struct{ mebibytes int }

func (w waste) String() string {
	return fmt.Sprintf("leave %d MiB unused in every database", w.mebibytes)
}
func (waste) Kind() string        { return "unused space" }
func (waste) Band() Band          { return Harmless }
func (waste) Roles() []Role       { return []Role{Voters} }
func (waste) Probe(*Ground) error { return nil }

func (w waste) Plan(ctx context.Context, g *Ground) (Harm, error) {
	return onAll(ctx, g, Voters, time.Minute, func(ctx context.Context, voters []string) error {
		used, err := w.leave(ctx, g, voters[0])
		if err != nil {
			return err
		}
		for _, name := range voters {
			if err := w.awaitCounted(ctx, g, name, used); err != nil {
				return err
			}
		}
		return nil
	})
}

const wasteKey = "/etcdrill/waste"

// leave writes a large key repeatedly, deletes it and compacts, through the member on a host.
// It returns the number of bytes that the member had in use before.
func (w waste) leave(ctx context.Context, g *Ground, name string) (used int64, err error) {
	c, err := g.Cast.Etcd(ctx, name)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	s, err := c.Status(ctx, g.clientURL(name))
	if err != nil {
		return 0, err
	}
	for range w.mebibytes {
		if _, err := c.Put(ctx, wasteKey, strings.Repeat("x", 1<<20)); err != nil {
			return 0, err
		}
	}
	r, err := c.Delete(ctx, wasteKey)
	if err == nil {
		_, err = c.Compact(ctx, r.Header.Revision, clientv3.WithCompactPhysical())
	}
	return s.DbSizeInUse, err
}

// awaitCounted writes until the member on a host reports a database that has grown, with
// little more in use than before. A member accounts for the space that a compaction freed only
// at its next write.
func (w waste) awaitCounted(ctx context.Context, g *Ground, name string, used int64) error {
	c, err := g.Cast.Etcd(ctx, name)
	if err != nil {
		return err
	}
	defer c.Close()
	bytes := int64(w.mebibytes) << 20
	return wait.Poll(ctx, 50*time.Millisecond, func() error {
		s, err := c.Status(ctx, g.clientURL(name))
		if err == nil && s.DbSize >= bytes && s.DbSizeInUse < used+bytes/2 {
			return nil
		}
		if err == nil {
			_, err = c.Put(ctx, wasteKey, "")
		}
		return errors.Join(fmt.Errorf("the member on %s does not report the space as unused", name), err)
	})
}
