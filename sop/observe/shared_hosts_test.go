package observe_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/view"
)

const guestUnit, guestFile = "patroni-guest.service", "/etc/patroni/guest.yml"

// A sharedHost also runs the Patroni of a cluster that the inventory lacks. That one has the lower process ID.
type sharedHost struct {
	host.Host
	delay     *atomic.Int64 // of each answer
	questions *atomic.Int64
}

func (h sharedHost) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	h.questions.Add(1)
	facts, err := h.Host.Look(ctx, q)
	if late := wait.Sleep(ctx, time.Duration(h.delay.Load())); late != nil {
		return host.Facts{}, fmt.Errorf("%w: %w", host.ErrUnreachable, late)
	}
	args := []string{"patroni", guestFile}
	if slices.Contains(q.Processes, "patroni") {
		facts.Processes = view.MergeFacts(facts.Processes, map[string][]host.Process{"patroni": {{PID: 7, Unit: guestUnit, Args: args}}})
	}
	if slices.Contains(q.Units, guestUnit) {
		facts.Units[guestUnit] = host.Unit{Load: "loaded", Active: "active", Sub: "running", PID: 7, Args: args}
	}
	return facts, err
}

var sharedName = fake.Hosts[1]

func withSharedHost(t *testing.T, test func(*testing.T, *observe.Observer, sharedHost)) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		asGuest := strings.NewReplacer("pg-test", "guest", "8008", "8009", "/pg/data", "/pg/guest")
		g.World.Machine(sharedName).Lay(guestFile, "postgres", "postgres", 0o640, asGuest.Replace(g.FileOn(sharedName, config.PatroniPath)))
		site := g.AsRoot().Site
		shared := sharedHost{delay: new(atomic.Int64), questions: new(atomic.Int64)}
		connect := site.Hosts
		site.Hosts = func(spec inventory.Host) (host.Host, error) {
			h, err := connect(spec)
			if spec.Name == sharedName {
				return sharedHost{Host: h, delay: shared.delay, questions: shared.questions}, err
			}
			return h, err
		}
		t := g.T.(*testing.T)
		v, err := site.Observe(t.Context(), view.Scope{AllHosts: true})
		require.NoError(t, err)
		require.Len(t, v.HostOrZero(sharedName).PatroniInstances(), 2)
		test(t, site, shared)
	})
}

func TestTheManagedPatroniIsThatOfTheInventorysCluster(t *testing.T) {
	withSharedHost(t, func(t *testing.T, site *observe.Observer, _ sharedHost) {
		require.Equal(t, "pg-test", site.LastObservation().HostOrZero(sharedName).ManagedPatroni().Scope)
	})
}

// observeAtOnce begins each observation a little after the last, and returns the shared host as each has seen it.
func observeAtOnce(t *testing.T, site *observe.Observer, lanes int) []view.HostView {
	seen := make([]view.HostView, lanes)
	var running sync.WaitGroup
	for n := range lanes {
		running.Go(func() {
			asked := time.Now()
			v, err := site.Observe(t.Context(), view.Scope{Host: sharedName, KeepsMembers: true})
			assert.NoError(t, err)
			seen[n] = v.HostOrZero(sharedName)
			if seen[n].Reachable() {
				assert.False(t, seen[n].Facts.Clock.Before(asked), "the answer is older than the question")
			}
		})
		time.Sleep(10 * time.Millisecond)
	}
	running.Wait()
	return seen
}

func TestLanesShareTheAnswersOfASlowHost(t *testing.T) {
	withSharedHost(t, func(t *testing.T, site *observe.Observer, shared sharedHost) {
		shared.delay.Store(int64(6 * time.Second)) // two questions take longer than the timeout of one
		shared.questions.Store(0)
		observeAtOnce(t, site, 1)
		forOneLane := shared.questions.Swap(0)
		require.Greater(t, forOneLane, int64(1))

		for _, h := range observeAtOnce(t, site, 10) {
			require.True(t, h.Reachable(), h.Problem)
		}
		require.Equal(t, 2*forOneLane, shared.questions.Load(), "one turn for the first lane, and one for the others")
	})
}

func TestLanesWaitOnceForASharedHostThatHangs(t *testing.T) {
	withSharedHost(t, func(t *testing.T, site *observe.Observer, shared sharedHost) {
		shared.delay.Store(int64(time.Hour))
		shared.questions.Store(0)
		for _, h := range observeAtOnce(t, site, 10) {
			require.False(t, h.Reachable())
		}
		require.EqualValues(t, 2, shared.questions.Load())
	})
}
