package rules

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// A ServingHost is what etcd on a host says about its cluster.
type ServingHost struct {
	Name    string
	Cluster uint64
	// IsApart is set if it has a quorum without any of the members. force-new-cluster keeps the cluster ID.
	IsApart bool
	// These say why the cluster is 0 on a host that is no member, although etcd runs there.
	RejectsLogin, IsSilent bool
}

// Clusters is what a script has left running.
type Clusters struct {
	Hosts   []ServingHost
	Members []string // the hosts that the clients use
	// VotersBefore is the number of voters that a recovery must bring back; 0 for any number.
	VotersBefore int
}

// OneCluster requires that a script has left no second cluster, and enough voters.
func OneCluster(c Clusters) (o Outcome) {
	if o.Err = NoSplit(c); o.Err != nil {
		return o
	}
	if len(c.Members) < c.VotersBefore {
		o.Err = fmt.Errorf("the cluster had %d voters, and was brought back only on %s\n"+
			"if that is intended, set expect.voters", c.VotersBefore, wording.List(c.Members))
		return o
	}
	for _, h := range c.Hosts {
		if h.RejectsLogin {
			o.Err = Undecided("etcd on %s is no voter, and rejects the lab's login; it may serve a second cluster", h.Name)
			return o
		}
		if h.IsSilent {
			o.Untested = append(o.Untested, "whether etcd on "+h.Name+" will serve a second cluster: it runs, and does not answer")
		}
	}
	return o
}

// NoSplit fails if the hosts are in several clusters. If the members are in one, it blames the others.
func NoSplit(c Clusters) error {
	clusters, ofMembers := map[ServingHost][]string{}, map[ServingHost]bool{}
	for _, h := range c.Hosts {
		if h.Cluster == 0 {
			continue
		}
		key := ServingHost{Cluster: h.Cluster, IsApart: h.IsApart}
		clusters[key] = append(clusters[key], h.Name)
		if slices.Contains(c.Members, h.Name) {
			ofMembers[key] = true
		}
	}
	if len(clusters) <= 1 {
		return nil
	}
	var all, others []string
	for key, hosts := range clusters {
		all = append(all, "one on "+wording.List(hosts))
		if !ofMembers[key] {
			others = append(others, hosts...)
		}
	}
	if len(ofMembers) == 1 {
		slices.Sort(others)
		return fmt.Errorf("etcd on %s serves another cluster beside the one that the clients use (split brain)\n"+
			"stop and disable the one that is to be retired; for a host that never returns, use the fault lose-host", wording.List(others))
	}
	slices.Sort(all)
	return fmt.Errorf("there are %d clusters (split brain): %s", len(clusters), strings.Join(all, "; "))
}
