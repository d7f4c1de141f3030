package recovery

import (
	"strconv"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A Timing has the settings of Patroni that say how long it may take.
type Timing struct{ TTL, LoopWait, RetryTimeout time.Duration }

func (c dynamicConfig) timing() Timing {
	seconds := func(name string, otherwise int) time.Duration {
		n, err := strconv.Atoi(c.text(name))
		if err != nil || n <= 0 {
			n = otherwise
		}
		return time.Duration(n) * time.Second
	}
	return Timing{TTL: seconds("ttl", 30), LoopWait: seconds("loop_wait", 10), RetryTimeout: seconds("retry_timeout", 10)}
}

// Timing returns that of the scope's dynamic configuration.
func (s Scope) Timing(v view.View) Timing { return s.knownConfig(v).timing() }

// ReadTime is how long a Patroni may take to read a change from etcd.
func (t Timing) ReadTime() time.Duration { return t.LoopWait + 2*t.RetryTimeout }

// reconnectTime is how long a Patroni may take to use etcd after a repair, even if it has only just been started.
func (t Timing) reconnectTime() time.Duration { return 2*t.LoopWait + t.RetryTimeout + 10*time.Second }

// ReturnTime covers the expiry of a leader key, a leader race and a promotion. A busy host is no faster with
// shorter settings, so it is at least that of Patroni's defaults.
func (t Timing) ReturnTime() time.Duration {
	return max(t.TTL+3*(t.LoopWait+t.RetryTimeout), 90*time.Second)
}

// ReturnTimeOn returns the longest ReturnTime of the instances on some hosts.
func ReturnTimeOn(v view.View, hosts ...string) time.Duration {
	longest := Timing{}.ReturnTime()
	for _, name := range hosts {
		h := view.HostOrZero(v, name)
		for _, i := range view.PatroniInstances(h) {
			data, _ := pgdata.Read(h.Facts, i.Location()) // only a recovery reads it
			page := h.Facts.HTTP[view.InstanceURL(v, h, i, "config")].Body
			longest = max(longest, parseConfig(data.Config).timing().ReturnTime(), parseConfig(page).timing().ReturnTime())
		}
	}
	return longest
}
