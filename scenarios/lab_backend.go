package scenarios

import (
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/backend"
)

// loopbackSuffers reports whether a loopback lab supports a fault that a swarm draws.
func loopbackSuffers(f fault.Fault) bool { return f.Band() != fault.Network && !needsDisks(f) }

// machinesSuffer reports whether a container lab supports a fault.
func machinesSuffer(f fault.Fault) bool {
	return f.Probe(&fault.Ground{Lab: &backend.Container{}}) == nil
}
