package observe

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/view"
)

// AddPostgresData returns v with the data directories of the instances on some hosts, and with what their
// Patronis report now. The other facts stay as they are.
func (s *Observer) AddPostgresData(ctx context.Context, v view.View, hosts []string) view.View {
	if len(hosts) == 0 {
		return v
	}
	withData, err := s.During(&RunState{ReadsPostgresData: true}).Observe(ctx, view.Scope{KeepsMembers: true, OtherHosts: hosts})
	if err != nil {
		return v
	}
	v.Hosts = slices.Clone(v.Hosts)
	for n := range v.Hosts {
		h := &v.Hosts[n]
		read := withData.HostOrZero(h.Name)
		if !slices.Contains(hosts, h.Name) || !read.Reachable() {
			continue
		}
		h.Facts.Files = view.MergeFacts(h.Facts.Files, read.Facts.Files)
		h.Facts.Globs = view.MergeFacts(h.Facts.Globs, read.Facts.Globs)
		h.Facts.HTTP = view.MergeFacts(h.Facts.HTTP, read.Facts.HTTP)
		h.PostgresProcesses = read.PostgresProcesses
		h.PostgresInspections = read.PostgresInspections
		h.PostgresChecksums = read.PostgresChecksums
	}
	return v
}
