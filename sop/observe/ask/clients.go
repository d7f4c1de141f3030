package ask

import (
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NeedsClientSearch reports whether an observation has to look for the clients on a host.
func NeedsClientSearch(scope view.Scope, known view.HostView) bool {
	return scope.AllHosts && !scope.NoClients || known.Facts.Clock.IsZero()
}

// AddClientSearch adds what is needed about the clients on a host to q, and returns what is new.
func AddClientSearch(q *host.Question, v view.View, h view.HostView, search bool) host.Question {
	var need host.Question
	if search {
		need = clients.Question(h.Facts, v.Wanted.ClientFiles[h.Name])
	}
	for _, c := range h.FoundClients {
		u := h.Facts.Units[c.Unit]
		member.Extend(&need, c.Sources(h.Facts))
		member.Extend(&need, host.Question{Units: c.RequiredUnits(h.Facts)})
		if c.Kind == clients.Patroni && c.Unit != "" {
			member.Extend(&need, fenceQuestion(h, c.Unit))
		}
		hasAllowlist := c.Kind == clients.Patroni && len(c.Patroni(h.Facts).REST.Allowlist) > 0
		if hasAllowlist || slices.ContainsFunc(plan.ClientEndpoints(h, c), hasHostName) {
			need.Files = append(need.Files, view.HostsFile)
		}
		if _, found := c.Override(h.Facts); found { // one of these sets it
			need.Files = slices.Concat(need.Files, []string{u.Path}, u.DropIns)
		}
	}
	if _, listed := v.Wanted.PostgresOn(h.Name); listed || h.HasPostgres() {
		pages := []string{v.PatroniRESTURL(h, "patroni")} // readPatroniPages asks for the other pages
		for _, i := range h.PatroniInstances() {
			pages = append(pages, view.InstanceURL(v, h, i, "patroni"))
			if i.DataDir != "" {
				member.Extend(&need, pgdata.HistoryQuestion(h.Facts, i.Location()))
			}
			if i.WritesHBAFile() && i.HBAFile() != "" {
				need.Files = append(need.Files, i.HBAFile())
			}
		}
		member.Extend(&need, view.PatroniQuestion(v, h, pages...))
		if v.ReadsPostgresData {
			askPostgresData(&need, h)
		}
		if search || len(q.Programs) > 0 { // programs that are left out would be dropped from the facts
			need.Programs = plan.VIPManagerPaths(h)
		}
		need.Addrs = true
	}
	more := member.Extend(q, need)
	if need.Addrs && !q.Addrs {
		more.Addrs, q.Addrs = true, true
	}
	return more
}

// fenceQuestion asks whether a Patroni has a fence, and if it is stopped, for what that has changed.
func fenceQuestion(h view.HostView, unit string) host.Question {
	q := host.Question{Files: []string{view.FenceRecordPath(unit), view.PatroniStopRecordPath(unit)}}
	if fence := view.FenceOf(h, unit); fence.Stopped {
		q.Files = append(q.Files, view.StartBlockPath(unit))
		q.Dirs = []string{path.Dir(view.StartBlockPath(unit))}
		q.Units = fence.Units
	}
	return q
}

func hasHostName(endpoint string) bool {
	return view.IsHostName(view.HostOfURL(endpoint))
}
