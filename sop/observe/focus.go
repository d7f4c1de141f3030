package observe

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Divider gives the lanes of a run Observers that see only their own PostgreSQL cluster; see view.Focus.
type Divider struct {
	whole       *Observer
	site        *view.View
	memberHosts []string
}

// Divide returns a Divider whose Observers begin with a View of the whole site.
func (s *Observer) Divide(site view.View) Divider {
	d := Divider{whole: s, site: &site}
	for _, h := range site.Hosts {
		mayHaveEtcd := h.FoundInstallation != nil || site.IsSubject(h.Name)
		if mayHaveEtcd || !ask.IsOnlyClient(site, h.Name, view.Scope{}, site) {
			d.memberHosts = append(d.memberHosts, h.Name)
		}
	}
	return d
}

// Focus returns an Observer for some hosts and scopes. It shares the connections of the whole site.
func (d Divider) Focus(hosts, prefixes []string) *Observer {
	own := &memory{focus: &view.Focus{Site: d.site, Prefixes: prefixes}}
	own.lastView = view.Focused(own.focus, slices.Concat(d.memberHosts, hosts))
	d.whole.mu.Lock()
	own.recentViews = d.whole.recentViews
	d.whole.mu.Unlock()
	own.admin = d.site.Admin // for the history from before the run
	focused := *d.whole
	focused.memory = own
	return &focused
}

// Join adds what some of its Observers have seen to the last observation of the whole site.
func (d Divider) Join(lanes []*Observer) {
	s := d.whole
	s.InvalidateAdminState()
	site := s.LastObservation()
	newest := s
	var parts []view.View
	for _, lane := range lanes {
		part := lane.LastObservation()
		if !part.Taken.After(d.site.Taken) {
			continue
		}
		parts = append(parts, part)
		if !membersQueriedAt(part).Before(membersQueriedAt(newest.LastObservation())) {
			newest = lane
		}
	}
	if len(parts) == 0 {
		return
	}
	v := view.Widened(site, newest.LastObservation(), parts)
	v.Admin.Clients = s.StateDir().ReadClientRecord()
	s.storeView(&v)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recentViews = newest.recentViews
}

func membersQueriedAt(v view.View) time.Time { return v.MembersQueriedAt }
