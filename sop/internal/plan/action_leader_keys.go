package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// GatewaySetting turns etcd's HTTP gateway on or off. Patroni uses only the gateway, and
// etcdrill only gRPC.
const GatewaySetting = "enable-grpc-gateway"

// WithoutGateway returns the Install of the same configuration with the HTTP gateway turned off.
func WithoutGateway(a Install) Install {
	a.withoutGateway = true
	return a
}

// AwaitsLeaderKeys reports whether a host has the configuration with which createCluster keeps
// Patroni out of a new cluster, and returns the token of that cluster.
func AwaitsLeaderKeys(v view.View, name string) (token string, awaits bool) {
	values := view.InstallationOn(v, name).Next.Values
	token = values["initial-cluster-token"]
	return token, values[GatewaySetting] == "false" && values["initial-cluster-state"] != config.StateExisting &&
		config.IsToken(token) && FoundingSettings(v, name)[GatewaySetting] != "false"
}

// LeaderKeyTTL is the TTL of the keys that WriteLeaderKeys writes. A primary moves its key to its
// own lease. If it never comes, the key expires, and Patroni elects another primary.
const LeaderKeyTTL = 60 * time.Second

// WriteLeaderKeys sets the leader key of each state, or deletes it if the state has no leader.
type WriteLeaderKeys struct{ States []datadir.PatroniState }

func (a WriteLeaderKeys) String() string { return "write the leader keys" + listLeaders(a.States) }

// ByHand implements Act.
func (a WriteLeaderKeys) ByHand(v view.View) []string {
	etcdctl := shell.Sprintf("ETCDCTL_ENDPOINTS=%s etcdctl ", strings.Join(v.Endpoints(), ","))
	lines := []string{etcdctl + fmt.Sprintf("lease grant %d   # prints LEASE", LeaderKeyTTL/time.Second)}
	for _, s := range a.States {
		if s.Leader == "" {
			lines = append(lines, etcdctl+shell.Sprintf("del %s", s.LeaderKey()))
		} else {
			lines = append(lines, etcdctl+shell.Sprintf("put --lease=LEASE %s %s", s.LeaderKey(), s.Leader))
		}
	}
	return lines
}

func listLeaders(states []datadir.PatroniState) string {
	var list strings.Builder
	for _, s := range states {
		list.WriteString(", " + s.LeaderKey() + ": " + OrNone(s.Leader))
	}
	return list.String()
}

// PatroniStates returns what a plan writes to Patroni's keys.
func PatroniStates(p Plan) []datadir.PatroniState {
	for _, s := range p.Steps() {
		switch a := s.Act.(type) {
		case NotePatroniRestore:
			return a.States
		case WriteLeaderKeys:
			return a.States
		}
	}
	return nil
}

// UnannouncedState returns a state that a plan writes to Patroni's keys, and that the plan which
// the user has seen does not write.
func UnannouncedState(p, seen Plan) (_ datadir.PatroniState, found bool) {
	announced := map[string]datadir.PatroniState{}
	for _, s := range PatroniStates(seen) {
		announced[s.Prefix] = s
	}
	states := PatroniStates(p)
	if i := slices.IndexFunc(states, func(s datadir.PatroniState) bool { return !s.Equal(announced[s.Prefix]) }); i >= 0 {
		return states[i], true
	}
	return datadir.PatroniState{}, false
}
