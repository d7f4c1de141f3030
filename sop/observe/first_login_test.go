package observe_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A slowLogin takes nine seconds, and notes whether its caller has stopped waiting.
type slowLogin struct {
	host.Host
	wasAbandoned *atomic.Bool
}

func (h slowLogin) Connect(ctx context.Context) {
	select {
	case <-time.After(9 * time.Second):
	case <-ctx.Done():
		h.wasAbandoned.Store(errors.Is(ctx.Err(), context.Canceled))
	}
}

func TestWhenTheFirstLoginIsNotAwaited(t *testing.T) {
	row := func(name string, isAbandoned bool, change func(*outage)) {
		withDeadHost(t, name, func(o *outage) {
			var wasAbandoned atomic.Bool
			connect := o.site.Hosts
			o.site.Hosts = func(spec inventory.Host) (host.Host, error) {
				h, err := connect(spec)
				if spec.Name == deadHost {
					return slowLogin{h, &wasAbandoned}, err
				}
				return h, err
			}
			change(o)
			o.observe(view.Scope{})
			o.observe(view.Scope{AllHosts: true})
			require.Equal(o.t, isAbandoned, wasAbandoned.Load())
			if isAbandoned {
				o.machine.PowerOn()
				o.set(true, true)
				afterARetry()
				afterARetry()
				require.True(o.t, o.observeAll().HostOrZero(deadHost).Reachable(), "it was only slow")
			}
		})
	}
	stop := func(o *outage, name string) {
		require.NoError(o.t, o.machine.W.Machines[name].Systemctl(host.Systemctl{Verb: host.Stop, Unit: config.UnitName}))
	}
	row("there is no quorum, and another host cannot connect", true, func(o *outage) {
		stop(o, fake.Hosts[1])
		o.machine.PowerOff()
	})
	row("there is a quorum", false, func(*outage) {})
	row("the other hosts can connect", false, func(o *outage) {
		o.set(true, false)
		stop(o, fake.Hosts[0])
		stop(o, fake.Hosts[1])
	})
	row("its client port refuses connections", false, func(o *outage) {
		o.set(false, true)
		o.machine.W.Machines[fake.Hosts[0]].Unresponsive[deadHost+":2380"] = true
		stop(o, fake.Hosts[1])
		stop(o, deadHost)
	})
}
