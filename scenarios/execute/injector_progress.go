package execute

import (
	"slices"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
)

// wounds returns a copy of each fault that was injected.
func (k *Injector) wounds() (all []fault.Wound) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.strikes {
		if p.wound != nil {
			all = append(all, *p.wound)
		}
	}
	return all
}

// hasTimers reports whether a fault still waits for its time, or for the end of its duration.
func (k *Injector) hasTimers() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.ContainsFunc(k.strikes, func(p *strikeState) bool {
		_, isTimed := moment.Delay(p.At)
		return !p.ended && (p.For > 0 || (isTimed && !p.injected))
	})
}

// hasLastingFault reports whether a fault is active that has to be removed.
func (k *Injector) hasLastingFault() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.ContainsFunc(k.strikes, func(p *strikeState) bool {
		return p.wound != nil && !p.ended && !p.wound.Passing() && !p.wound.Returns()
	})
}
