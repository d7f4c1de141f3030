package scenario

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
)

// NeedsFailpoints reports whether a fault needs an etcd that is built with failpoints.
func NeedsFailpoints(f fault.Fault) bool { return strings.HasSuffix(f.Kind(), " point") }

// NeedsDisks reports whether a fault needs a lab whose disks can fail.
func NeedsDisks(f fault.Fault) bool {
	return slices.Contains([]string{"disk-full", "slow-disk", "power-loss"}, kindOf(f).name)
}

func isDamage(f fault.Fault) bool {
	return slices.Contains(fault.DamageKinds(), fault.DamageKind(f.Kind()))
}

// LoopbackSupports reports whether a loopback lab supports a fault that a swarm draws.
func LoopbackSupports(f fault.Fault) bool {
	return f.Band() != fault.Network && (f.Band() != fault.Disk || isDamage(f))
}

// ContainerSupports reports whether a container lab supports a fault.
func ContainerSupports(f fault.Fault) bool {
	return f.Probe(&fault.Ground{Lab: &backend.Container{}}) == nil
}

// EmbeddedSupports is the fault filter of the embedded lab, which supports every random fault.
func EmbeddedSupports(fault.Fault) bool { return true }
