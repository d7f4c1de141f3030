package execute

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// firstValue is far above the revisions and counters that a pattern might capture by mistake.
const firstValue = 7_000_001

// A keyWriter writes rising numbers to the key that a user's client watches. It connects for each write,
// so that no safeguard takes it for a client that depends on one member.
type keyWriter struct {
	ex            *Executor
	key, template string
	attempts      atomic.Int64

	writing        sync.Mutex // held during a write; guards the fields up to mu
	user, password string
	dial           workload.Dial // nil after a failure, because the CA or the members may have changed
	endpoints      []string
	failures       int // chooses the endpoint

	mu     sync.Mutex
	writes []rules.KeyWrite
}

// begin writes the first value, so that the instances find the key.
func (k *keyWriter) begin(ctx context.Context) error {
	if k.password = k.ex.Rig.Password; k.password != "" {
		k.user = rig.RootUser
	}
	waiting, stop := k.ex.Meter.WithTimeout(ctx, startLimit)
	defer stop()
	if err := wait.Poll(waiting, 100*time.Millisecond, func() error { return k.tryWrites(waiting, 1) }); err != nil {
		return fmt.Errorf("write %s for the workload: %w", k.key, err)
	}
	return nil
}

func (k *keyWriter) keepWriting(ctx context.Context) {
	for rig.Pause(ctx, 500*time.Millisecond) == nil {
		k.write(ctx, 1)
	}
}

// write writes n values, and returns the last. After a failure it tries other members.
func (k *keyWriter) write(ctx context.Context, n int) int64 {
	const tries = 3
	for range tries {
		if k.tryWrites(ctx, n) == nil { // the record shows a failure as a gap
			break
		}
	}
	return k.lastValue()
}

func (k *keyWriter) lastValue() int64 { return firstValue + k.attempts.Load() - 1 }

func (k *keyWriter) tryWrites(ctx context.Context, n int) (err error) {
	k.writing.Lock()
	defer k.writing.Unlock()
	defer func() {
		if err != nil {
			k.dial = nil
			k.failures++
		}
	}()
	if k.dial == nil {
		if k.dial, err = k.ex.Rig.DialAs(embedded.Client, k.user, k.password); err != nil {
			return err
		}
		k.endpoints = k.ex.endpoints(ctx)
	}
	if len(k.endpoints) == 0 {
		return errors.New("no endpoint is known")
	}
	timeout := k.ex.Meter.Stretch(time.Second)
	connecting, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	c, err := k.dial(connecting, k.endpoints[k.failures%len(k.endpoints)])
	if err != nil {
		return err
	}
	defer c.Close()
	for range n {
		if err := k.put(ctx, c, timeout); err != nil {
			return err
		}
	}
	return nil
}

func (k *keyWriter) put(ctx context.Context, c workload.Etcd, timeout time.Duration) error {
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	k.attempts.Add(1)
	value := k.lastValue()
	if _, err := c.Put(ctx, k.key, strings.ReplaceAll(k.template, scenario.ValuePlaceholder, strconv.FormatInt(value, 10))); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.writes = append(k.writes, rules.KeyWrite{At: time.Now(), Value: value})
	return nil
}

// acknowledged is empty for a nil writer.
func (k *keyWriter) acknowledged() []rules.KeyWrite {
	if k == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clip(k.writes)
}

var digits = regexp.MustCompile(`[0-9]+`)

// numberIn finds a number that the lab has written in the text that a pattern has captured.
func (k *keyWriter) numberIn(text string) (int64, bool) {
	for _, number := range digits.FindAllString(text, -1) {
		if value, err := strconv.ParseInt(number, 10, 64); err == nil && value >= firstValue && value <= k.lastValue() {
			return value, true
		}
	}
	return 0, false
}
