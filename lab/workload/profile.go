package workload

import (
	"errors"
	"fmt"
	"time"
)

// A Profile describes the requests that the clients of a load make, and their rate. A zero
// field takes the default given in its comment. The zero Profile has eight clients that send
// puts and occasional gets in a closed loop.
type Profile struct {
	// Clients is the number of key-value clients, 8 by default. Each has one call in flight.
	Clients       int `json:"clients"`
	KeysPerClient int `json:"keys_per_client"` // keys that only this client writes; default 8
	// SharedKeys is the number of keys that all clients write, 0 by default. If there are any,
	// half of the calls use a shared key.
	SharedKeys int `json:"shared_keys,omitempty"`
	Mix        Mix `json:"mix"` // default: 9 puts to 1 get

	// Watchers is the number of clients that watch all keys of the load from its start. A
	// watcher resumes at the revision where it was disconnected. It also disconnects on
	// purpose from time to time.
	Watchers int `json:"watchers,omitempty"`
	// LeaseClients is the number of clients that grant leases, attach keys to them, keep them
	// alive, and then revoke them or let them expire. Rate does not apply to these clients.
	LeaseClients int           `json:"lease_clients,omitempty"`
	LeaseTTL     time.Duration `json:"lease_ttl_ns,omitempty"` // whole seconds, default 2 s; etcd may grant more

	// Stale is the number of additional clients that keep the endpoints that they were started
	// with, until Load.RestartStale. Rate does not apply to these clients.
	Stale int `json:"stale,omitempty"`
	// StaleHold adds, for each stale client, one that holds a lease and one that watches. The
	// history counts the former as stale clients and the latter as watchers.
	StaleHold bool `json:"stale_hold,omitempty"`

	// Rate is the total number of calls per second that arrive for all clients, whether or not
	// earlier calls have returned (an open loop). If it is 0, each client sends its next call
	// as soon as the previous one returns (a closed loop).
	Rate float64 `json:"rate,omitempty"`
	// Backlog is the number of arrivals that may wait for a free client in an open loop. It
	// defaults to Clients. Further arrivals are dropped and counted (Load.TurnedAway).
	Backlog int `json:"backlog,omitempty"`
}

// A Mix holds the relative weight of each kind of call. The zero Mix selects the default.
type Mix struct {
	Put             float64 `json:"put,omitempty"`
	Get             float64 `json:"get,omitempty"` // linearizable
	SerializableGet float64 `json:"serializable_get,omitempty"`
	Delete          float64 `json:"delete,omitempty"`
	Txn             float64 `json:"txn,omitempty"` // put if the mod revision is the last one seen, else get
}

// Everything returns a profile that uses every kind of call, watches and leases.
func Everything() Profile {
	return Profile{
		SharedKeys: 4, Mix: Mix{Put: 5, Get: 2, SerializableGet: 1, Delete: 1, Txn: 3},
		Watchers: 2, LeaseClients: 2,
	}
}

func (m Mix) total() float64 { return m.Put + m.Get + m.SerializableGet + m.Delete + m.Txn }

// pick returns the kind of call at a position between 0 and 1 in the mix.
func (m Mix) pick(at float64) Kind {
	at *= m.total()
	for _, w := range []struct {
		weight float64
		kind   Kind
	}{{m.Get, Get}, {m.SerializableGet, SerializableGet}, {m.Delete, Delete}, {m.Txn, Txn}} {
		if at < w.weight {
			return w.kind
		}
		at -= w.weight
	}
	return Put
}

// withDefaults fills in the defaults and validates the profile.
func (p Profile) withDefaults() (Profile, error) {
	if p.Clients == 0 {
		p.Clients = 8
	}
	if p.KeysPerClient == 0 {
		p.KeysPerClient = 8
	}
	if p.Mix == (Mix{}) {
		p.Mix = Mix{Put: 0.9, Get: 0.1}
	}
	if (p.LeaseClients > 0 || p.StaleHold) && p.LeaseTTL == 0 {
		p.LeaseTTL = 2 * time.Second
	}
	if p.Rate > 0 && p.Backlog == 0 {
		p.Backlog = p.Clients
	}
	m := p.Mix
	switch {
	case p.Clients < 0 || p.KeysPerClient < 0 || p.SharedKeys < 0 || p.Watchers < 0 || p.LeaseClients < 0 || p.Stale < 0 || p.Rate < 0 || p.Backlog < 0:
		return p, errors.New("negative clients, keys, watchers, rate or backlog")
	case m.Put < 0 || m.Get < 0 || m.SerializableGet < 0 || m.Delete < 0 || m.Txn < 0:
		return p, errors.New("negative weight in the mix")
	case m.Put == 0:
		return p, errors.New("the mix must include puts")
	case p.LeaseTTL < 0 || p.LeaseTTL%time.Second != 0:
		return p, fmt.Errorf("lease TTL %s is not whole seconds", p.LeaseTTL)
	case p.Backlog > 0 && p.Rate == 0:
		return p, errors.New("a backlog needs a rate: without one, calls are never queued")
	}
	return p, nil
}
