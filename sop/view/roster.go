package view

// A Roster has the keys of the Patroni scopes that the observed instances do not account for: those with another
// member, and those without any observed instance. It can be read without a quorum, and so may be out of date.
type Roster struct {
	Scopes []ScopeKeys
	// Addresses has those of the host names in the keys and in the inventory.
	Addresses map[string][]string
	// Problem says why Scopes may be incomplete, if a run with root would not know more.
	Problem string
}
