package scenario

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
)

// A hostState is how much of a host works.
type hostState int

const (
	etcdRuns hostState = iota
	etcdIsDown
	hostIsOff
)

// stateDuring returns the state in which a fault keeps its host.
func stateDuring(f fault.Fault) hostState {
	switch kind := kindOf(f); kind.name {
	case "power-off", "lose-host":
		return hostIsOff
	case "crash":
		return etcdIsDown
	}
	return etcdRuns
}

// needsRunningHost are the faults that are known to need a host that is on, but no etcd.
var needsRunningHost = []string{"crash", "reboot", "power-loss", "disk-full", "slow-disk", "lose-data", "expired-cert", "wrong-ca"}

// worstStateFor returns the worst state of a host in which a fault can still be injected.
func worstStateFor(f fault.Fault) hostState {
	name := kindOf(f).name
	switch {
	case name == "lose-host", name == "unlist", f.Band() == fault.Network:
		return hostIsOff
	case slices.Contains([]string{"kill", "pause", "failpoint", "truncate", "flip", "corrupt"}, name):
		return etcdRuns
	case isDamage(f), slices.Contains(needsRunningHost, name):
		return etcdIsDown
	}
	return hostIsOff
}

// kindOf returns the first kind whose faults have the same Kind, or the zero value.
func kindOf(f fault.Fault) faultKind {
	for _, k := range faultKinds() {
		if k.example().Kind() == f.Kind() {
			return k
		}
	}
	return faultKind{}
}

// hasSameHost reports whether two faults are known to have one host. A role may change its host between them.
func hasSameHost(a, b fault.Fault) bool {
	roles := a.Roles()
	if len(roles) != 1 || !slices.Equal(roles, b.Roles()) {
		return false
	}
	_, err := netip.ParseAddr(string(roles[0]))
	return err == nil || roles[0] == fault.Subject
}

// startOf returns when a fault starts, if it does not wait for a step.
func startOf(k Strike) (_ time.Duration, isKnown bool) {
	if k.At == (moment.At{}) {
		return 0, true
	}
	return moment.Delay(k.At)
}

// startsDuring reports whether a fault is known to start while another is active.
func startsDuring(k, other Strike, isListedLater bool) bool {
	if k.At == other.At {
		return isListedLater
	}
	start, isKnown := startOf(k)
	otherStart, isOtherKnown := startOf(other)
	if !isKnown || !isOtherKnown || start < otherStart {
		return false
	}
	return other.For == 0 || start < otherStart+other.For
}

// checkOverlaps fails if one fault is known to leave another nothing to act on.
func checkOverlaps(strikes []Strike) error {
	for i, k := range strikes {
		for j, other := range strikes {
			if k.Fault == nil || other.Fault == nil || !hasSameHost(k.Fault, other.Fault) {
				continue
			}
			if startsDuring(k, other, i > j) && stateDuring(other.Fault) > worstStateFor(k.Fault) {
				return fmt.Errorf("%q would start during %q, which leaves it nothing to act on; "+
					"start it first, or after the other has ended", k.Fault, other.Fault)
			}
		}
	}
	return nil
}
