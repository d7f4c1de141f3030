package observe

import (
	"context"
	"sync"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// probeOldAddresses looks for an etcd at each address that a member's host has left.
func (s *Observer) probeOldAddresses(ctx context.Context, v view.View) []view.OldAddressProbe {
	changes := v.VacatedAddresses()
	probes := make([]view.OldAddressProbe, len(changes))
	var peers []view.HiddenPeer
	var peerPorts []string
	var wg sync.WaitGroup
	for i, c := range changes {
		peers = append(peers, view.HiddenPeer{Host: c.Old})
		peerPorts = append(peerPorts, view.WithoutScheme(view.AtAddress(v.PeerURL(c.Host), c.Old)))
		old := memberTarget{endpoint: view.AtAddress(v.ClientURL(c.Host), c.Old)}
		wg.Go(func() { probes[i].Cluster = s.queryMember(ctx, old, view.Scope{AllHosts: true}).ClusterID })
	}
	for i, p := range s.dialFromHosts(ctx, v, peers, peerPorts) {
		probes[i].Address = p.Host
		probes[i].ReachableFrom = p.ReachableFrom
	}
	wg.Wait()
	return probes
}

// readHBAFiles reads each instance's pg_hba.conf, if it may have an old address. The result is by host.
func (s *Observer) readHBAFiles(ctx context.Context, v view.View) map[string]map[string]host.File {
	changes := v.AddressChanges()
	if v.Examined {
		changes = view.KnownAddressChanges(v)
	}
	if len(changes) == 0 {
		return nil
	}
	answers := make([]host.Facts, len(v.Hosts))
	read := func(at int) {
		h := v.Hosts[at]
		var q host.Question
		for _, i := range h.PatroniInstances() {
			q.Files = textfmt.AppendNew(q.Files, i.HBAFile())
		}
		if h.Reachable() && len(q.Files) > 0 {
			answers[at], _ = s.QueryHost(ctx, v, h.Name, q) // a file that was not read shows no address
		}
	}
	s.ForEachHost(ctx, len(v.Hosts), read, func(int) {})
	files := map[string]map[string]host.File{}
	for at, h := range v.Hosts {
		files[h.Name] = answers[at].Files
	}
	return files
}
