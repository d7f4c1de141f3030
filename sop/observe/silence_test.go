package observe_test

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

var deadHost = fake.Hosts[2]

// An outage counts what an Observer sends to a dead host.
type outage struct {
	t       *testing.T
	site    *observe.Observer
	machine *fake.Machine
	forget  func()
	denies  atomic.Bool // the host rejects each login

	// Observations wait for inspections, queries and dials. Retries are made in the background.
	inspections, retries, queries, dials atomic.Int64
}

type countedHost struct {
	host.Host
	*outage
}

func (h countedHost) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	switch {
	case slices.Contains(q.Dial, deadHost+":2380") && h.Name() == fake.Hosts[0]:
		h.dials.Add(1)
	case h.Name() != deadHost:
	case reflect.ValueOf(q).IsZero():
		h.retries.Add(1)
	default:
		h.inspections.Add(1)
	}
	if h.Name() == deadHost && h.denies.Load() {
		return host.Facts{}, fmt.Errorf("%w: Permission denied (publickey)", host.ErrUnreachable)
	}
	return h.Host.Look(ctx, q)
}

type observingKey struct{}

// withDeadHost runs a test on three members. Nothing has been observed yet.
func withDeadHost(t *testing.T, name string, test func(*outage)) {
	t.Run(name, func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.Lead(fake.Hosts[0])
			o := &outage{t: g.T.(*testing.T), site: g.AsRoot().Site, machine: g.World.Machine(deadHost)}
			connect, dial := o.site.Hosts, o.site.Dial
			o.site.Hosts = func(spec inventory.Host) (host.Host, error) {
				h, err := connect(spec)
				return countedHost{h, o}, err
			}
			o.site.Dial = func(ctx context.Context, endpoint string) (observe.Etcd, error) {
				if view.HostOfURL(endpoint) != deadHost {
					return dial(ctx, endpoint)
				}
				if ctx.Value(observingKey{}) != nil {
					o.queries.Add(1)
				}
				c, err := dial(ctx, endpoint)
				if err == nil {
					_, err = c.Status(ctx) // as with a login, so that each query dials
				}
				return c, err
			}
			o.forget = o.site.RememberSilence(o.t.Context())
			defer o.forget()
			o.set(false, false)
			test(o)
		})
	})
}

// set says whether SSH and the member answer. The other hosts reach the host if either does.
func (o *outage) set(hasSSH, hasMember bool) {
	o.machine.W.Mu.Lock()
	defer o.machine.W.Mu.Unlock()
	o.machine.Reach = hasSSH
	o.machine.Hidden = !hasMember
	o.machine.W.Machines[fake.Hosts[0]].Unresponsive = map[string]bool{deadHost + ":2380": !hasSSH && !hasMember}
}

func (o *outage) context() context.Context {
	return context.WithValue(o.t.Context(), observingKey{}, true)
}

func (o *outage) observe(scope view.Scope) view.View {
	v, err := o.site.Observe(o.context(), scope)
	require.NoError(o.t, err)
	return v
}

func (o *outage) observeAll() view.View {
	return o.observe(view.Scope{AllHosts: true, PeerPorts: true})
}

// waitedFor returns the numbers of inspections, queries and dials.
func (o *outage) waitedFor() []int64 {
	return []int64{o.inspections.Load(), o.queries.Load(), o.dials.Load()}
}

// afterARetry lets the attempts end that are pending in the background, and the next ones.
func afterARetry() { time.Sleep(10 * time.Second) }

func TestADeadHostCostsOneTimeout(t *testing.T) {
	withDeadHost(t, "in observations", func(o *outage) {
		for range 5 {
			v := o.observeAll()
			require.Contains(o.t, v.HostOrZero(deadHost).Problem, "timed out")
			require.NotEmpty(o.t, v.LookAt(deadHost).Problem)
			require.Contains(o.t, v.HostOrZero(fake.Hosts[0]).Facts.Dials[deadHost+":2380"], "timeout")
		}
		_, err := o.site.QueryHost(o.context(), o.site.LastObservation(), deadHost, host.Question{Addrs: true})
		require.ErrorIs(o.t, err, host.ErrUnreachable)
		require.Equal(o.t, []int64{1, 1, 1}, o.waitedFor())
		require.Positive(o.t, o.retries.Load())
	})
	withDeadHost(t, "the other hosts try it during its first inspection", func(o *outage) {
		o.observe(view.Scope{})
		o.observe(view.Scope{AllHosts: true})
		require.EqualValues(o.t, 1, o.dials.Load())
		o.observeAll()
		require.EqualValues(o.t, 1, o.dials.Load())
	})
	withDeadHost(t, "the hosts that could not connect to it are not inspected again for that", func(o *outage) {
		first := o.observeAll().HostOrZero(fake.Hosts[0])
		o.observeAll()
		second := o.site.LastObservation().HostOrZero(fake.Hosts[0])
		require.True(o.t, second.Taken.After(first.Taken))
		filled := o.observe(view.Scope{AllHosts: true, PeerPorts: true, OnlyMissing: true})
		require.Equal(o.t, second.Taken, filled.HostOrZero(fake.Hosts[0]).Taken)
	})
	withDeadHost(t, "in status", func(o *outage) {
		o.forget()
		o.machine.W.Machines[fake.Hosts[1]].PowerOff() // without a quorum, it asks for more evidence
		_, err := diagnose.Examine(o.context(), o.site)
		require.NoError(o.t, err)
		require.EqualValues(o.t, 1, o.inspections.Load())
		require.EqualValues(o.t, 1, o.dials.Load())
	})
}

func TestTheEndOfASilence(t *testing.T) {
	row := func(name string, test func(*outage)) {
		withDeadHost(t, name, func(o *outage) {
			o.observeAll()
			o.observeAll()
			test(o)
		})
	}
	row("the host answers", func(o *outage) {
		o.set(true, true)
		afterARetry()
		v := o.observeAll()
		require.True(o.t, v.HostOrZero(deadHost).Reachable())
		require.Empty(o.t, v.HostOrZero(fake.Hosts[0]).Facts.Dials[deadHost+":2380"])
		_, wasSilent := o.site.SilentFor(deadHost)
		require.False(o.t, wasSilent)
	})
	row("its host answers", func(o *outage) {
		o.set(true, false)
		afterARetry()
		o.observeAll()
		require.EqualValues(o.t, 2, o.queries.Load())
	})
	row("the member answers", func(o *outage) {
		o.set(false, true)
		afterARetry()
		require.True(o.t, o.observeAll().LookAt(deadHost).Answers())
		require.EqualValues(o.t, 1, o.inspections.Load())
	})
	row("the result is too old", func(o *outage) {
		time.Sleep(o.site.SilenceLimit())
		o.observeAll()
		require.Equal(o.t, []int64{1, 1, 2}, o.waitedFor())
	})
	row("it denies the login", func(o *outage) {
		o.denies.Store(true)
		afterARetry()
		retries := o.retries.Load()
		require.Contains(o.t, o.observeAll().HostOrZero(deadHost).Problem, "Permission denied")
		afterARetry()
		require.Equal(o.t, retries, o.retries.Load(), "denied logins can get the admin host banned")
	})
	row("a step is on a host that has answered before", func(o *outage) {
		ofStep := view.Scope{Host: deadHost}
		o.observe(ofStep)
		require.EqualValues(o.t, 1, o.inspections.Load(), "it has never answered")
		o.set(true, true)
		afterARetry()
		o.observeAll()
		o.set(false, false)
		o.observeAll()
		o.set(true, true)
		require.True(o.t, o.observe(ofStep).HostOrZero(deadHost).Reachable())
	})
	row("the run has ended", func(o *outage) {
		o.forget()
		retries := o.retries.Load()
		o.observeAll()
		afterARetry()
		require.Equal(o.t, []int64{2, 2, 2}, o.waitedFor())
		require.Equal(o.t, retries, o.retries.Load())
	})
}

func TestAnInterruptIsNoSilence(t *testing.T) {
	withDeadHost(t, "the caller gives up first", func(o *outage) {
		ctx, stop := context.WithTimeout(o.context(), time.Second)
		defer stop()
		_, err := o.site.Observe(ctx, view.Scope{AllHosts: true})
		require.ErrorIs(o.t, err, context.DeadlineExceeded)
		_, wasSilent := o.site.SilentFor(deadHost)
		require.False(o.t, wasSilent)
	})
}
