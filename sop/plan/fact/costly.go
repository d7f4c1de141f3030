package fact

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/view"
)

// A Costly is a fact that an observation has only on request.
type Costly struct {
	Name string
	IsIn func(view.Scope) bool
	// NeedsWholeHost is set if a partial observation of the Host cannot have it.
	NeedsWholeHost bool
	// IsOfProcedure is set if the procedure or an action asks for it, so that no step declares it.
	IsOfProcedure bool
}

// AllCostly is the list of those facts. The engine observes again for a step that reads one, and the
// tests search every plan for a check that reads one without declaring it.
func AllCostly() []Costly {
	return []Costly{
		{Name: "Tools", IsIn: func(s view.Scope) bool { return s.Tools }, NeedsWholeHost: true, IsOfProcedure: true},
		{Name: "PeerLinks", IsIn: func(s view.Scope) bool { return s.PeerPorts }},
		{Name: "Handshakes", IsIn: func(s view.Scope) bool { return s.Handshakes }, NeedsWholeHost: true},
		{Name: "VIPManagerProbes", IsIn: view.Scope.ProbesClients},
		{Name: "ProxyMembers", IsIn: func(s view.Scope) bool { return s.SamplesProxies }},
		{Name: "Hashes", IsIn: func(s view.Scope) bool { return s.Hash }},
		{Name: "Trial", IsIn: func(s view.Scope) bool { return s.TrialStart }, NeedsWholeHost: true},
		{Name: "Dependents", IsIn: func(s view.Scope) bool { return s.Dependents }},
		{Name: "DiskLatency", IsIn: func(s view.Scope) bool { return s.DiskLatency }},
		{Name: "StoredMembers", IsIn: func(s view.Scope) bool { return s.StoredMembers }},
		{Name: "InventoryWritable", IsIn: func(s view.Scope) bool { return s.InventoryWritable }},
		{Name: "CompactedRevisions", IsIn: func(s view.Scope) bool { return s.Compacted }, IsOfProcedure: true},
		{Name: "ServedCertificates", IsIn: func(s view.Scope) bool { return s.ServedCerts }, IsOfProcedure: true},
		{Name: "Users", IsIn: func(s view.Scope) bool { return s.Auth }, IsOfProcedure: true},
	}
}

// IsCostly reports whether a Scope has a fact that an earlier observation cannot be assumed to have.
func IsCostly(s view.Scope) bool {
	return slices.ContainsFunc(AllCostly(), func(c Costly) bool { return c.IsIn(s) })
}

// NeedsWholeHost reports whether a Scope has a fact that a partial observation of its Host lacks.
func NeedsWholeHost(s view.Scope) bool {
	return slices.ContainsFunc(AllCostly(), func(c Costly) bool { return c.NeedsWholeHost && c.IsIn(s) })
}

// Tools is the versions of etcdctl and etcdutl on the Host.
func Tools(s *view.Scope) { s.Tools = true }

// PeerLinks is whether the hosts reach each other's peer ports.
func PeerLinks(s *view.Scope) { s.PeerPorts = true }

// Handshakes is whether the clients on the Host can connect to the members.
func Handshakes(s *view.Scope) { s.Handshakes = true }

// VIPManagerProbes is the members' answers to the request of the vip-manager on the Host, or of
// those on the other hosts if there is no Host.
func VIPManagerProbes(s *view.Scope) { *s = s.ProbeVIPManagers() }

// ProxyMembers is the members that answer through each proxy of the clients.
func ProxyMembers(s *view.Scope) { s.SamplesProxies = true }

// Hashes is the hash of each member's data.
func Hashes(s *view.Scope) { s.Hash = true }

// Dependents is the clients that depend on the cluster.
func Dependents(s *view.Scope) { s.Dependents = true }

// DiskLatency is that of each voter.
func DiskLatency(s *view.Scope) { s.DiskLatency = true }

// StoredMembers is the member list in each voter's backend.
func StoredMembers(s *view.Scope) { s.StoredMembers = true }

// InventoryWritable is whether the inventory can be edited.
func InventoryWritable(s *view.Scope) { s.InventoryWritable = true }
