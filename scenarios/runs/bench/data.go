package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

const (
	benchData   = 1 << 30 // bytes that MigrateData moves
	dataPrefix  = "/etcdrill/data/"
	dataValue   = 1 << 20 // bytes; etcd accepts at most 1.5 MiB
	dataFillers = 4
)

// migrateDataRound migrates a three-member cluster that holds 1 GiB. It then copies the data
// three times from a member to the client over the same switch. That time is a lower bound for
// a migration to three other hosts.
func migrateDataRound(ctx context.Context, b *session) error {
	var copying time.Duration
	var memory *memoryMeter
	invocations := func(_ context.Context, ex *execute.Executor) ([]execute.Invocation, error) {
		memory = meterMemory(ex)
		return []execute.Invocation{
			{Command: "createCluster", Check: func(ctx context.Context, ex *execute.Executor, _ rig.Outcome) error {
				return fillWith(ctx, ex, benchData)
			}},
			{Name: "MigrateData", Command: migration + " -waive=data-compared -reason=bench", UnderLoad: true, AfterHealthInterval: true, Quiet: 10 * time.Second,
				Check: func(ctx context.Context, ex *execute.Executor, _ rig.Outcome) (err error) {
					copying, err = copyOut(ctx, ex, 3, benchData)
					return err
				}},
		}, nil
	}
	sum, err := b.runOnLab(ctx, invocations, rig.Spec{})
	if err != nil {
		return err
	}
	p := sum.Procedures[1]
	r := measured(p)
	r.op = time.Duration(p.Seconds * float64(time.Second))
	r.metrics = append(r.metrics, metric{"copies-s", copying.Seconds()}, memory.peak("migrate"))
	if empty := b.seen["Migrate"]; len(empty) > 0 {
		var all []float64
		for _, e := range empty {
			all = append(all, e.op.Seconds())
		}
		r.metrics = append(r.metrics, metric{"times-copies", (p.Seconds - median(all)) / copying.Seconds()})
	}
	b.line(p.Name, r)
	return nil
}

// fillWith writes the given number of bytes as distinct random values.
func fillWith(ctx context.Context, ex *execute.Executor, bytes int) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var fillers sync.WaitGroup
	errs := make([]error, dataFillers)
	for i := range dataFillers {
		fillers.Go(func() {
			if errs[i] = fillPart(ctx, ex, i, bytes/dataValue); errs[i] != nil {
				stop()
			}
		})
	}
	fillers.Wait()
	return errors.Join(errs...)
}

func fillPart(ctx context.Context, ex *execute.Executor, part, values int) error {
	etcd, err := ex.Rig.Client(ctx, ex.Members[part%len(ex.Members)])
	if err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	defer etcd.Close()
	seed := [32]byte{byte(part)}
	random := rand.NewChaCha8(seed)
	value := make([]byte, dataValue)
	for i := part; i < values; i += dataFillers {
		_, _ = random.Read(value) // never fails
		if _, err := etcd.Put(ctx, fmt.Sprintf("%s%d", dataPrefix, i), string(value)); err != nil {
			return fmt.Errorf("fill: %w", err)
		}
	}
	return nil
}

// copyOut streams the given number of snapshots, one at a time, from a member to the client's
// host and discards them. It returns the total time. A snapshot smaller than least bytes is an
// error.
func copyOut(ctx context.Context, ex *execute.Executor, times, least int) (time.Duration, error) {
	etcd, err := ex.Rig.Client(ctx, ex.Members[0])
	if err != nil {
		return 0, err
	}
	defer etcd.Close()
	began := time.Now()
	for range times {
		from, err := etcd.Snapshot(ctx)
		if err != nil {
			return 0, fmt.Errorf("copy a snapshot: %w", err)
		}
		n, err := io.Copy(io.Discard, from)
		if err = errors.Join(err, from.Close()); err != nil {
			return 0, fmt.Errorf("copy a snapshot: %w", err)
		}
		if n < int64(least) {
			return 0, fmt.Errorf("copy a snapshot: it has %d bytes, and the data %d", n, least)
		}
	}
	return time.Since(began), nil
}
