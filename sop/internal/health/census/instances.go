package census

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An Instance is the row of one Patroni.
type Instance struct {
	Host   string
	Name   string                  // the one that it reports, or else that in its file or its key
	Config clients.PatroniInstance // zero if only its key is known
	State  activity.State          // of its PostgreSQL
	Status dcs.Report              // valid if the Answer is present

	File    Cell // its configuration
	Process Cell
	Store   Cell // this etcd in its configuration; not read if the endpoints there may lead anywhere
	Key     Cell // its member key in this etcd, which lives only as long as it renews it
	Answer  Cell // of its REST API

	// PrefixDifference names the setting that gives it other keys than its cluster has; empty if there is none.
	PrefixDifference string

	// isSettled is set if it has had the time to start, and is not being stopped.
	isSettled bool
	// wasEdited is set if its file has changed while it runs.
	wasEdited bool
}

// startTime is how long Patroni may take to reach etcd, and how long the key of its last run may live.
const startTime = 30 * time.Second

// A Conflict is a way in which the cells of an Instance contradict each other.
type Conflict int

// The conflicts. A Patroni that is stopped, starting, or only a client of another etcd has none.
const (
	NoConflict        Conflict = iota
	NotListening               // it runs, but has not opened its REST API
	NoKey                      // it runs and its file names this etcd, but it has no key here
	OtherStore                 // it has its key here, but its file names another store
	PerhapsOtherStore          // likewise, but the new endpoints may lead to this etcd
)

// Conflict says whether the row is consistent.
func (r Instance) Conflict() Conflict {
	// Just after a start, the key may be that of the last run. That does not explain a later edit.
	keyCounts := r.Key.IsPresent() && (r.isSettled || r.wasEdited)
	switch {
	case keyCounts && r.Store.IsAbsent():
		return OtherStore
	case keyCounts && r.wasEdited && r.ListsUnknownMembers():
		return PerhapsOtherStore
	case !r.isSettled:
		return NoConflict
	case r.Answer.IsAbsent() && !r.Store.IsAbsent():
		return NotListening
	case r.Key.IsAbsent() && r.Store.IsPresent():
		return NoKey
	}
	return NoConflict
}

// MayUseCluster reports whether the instance has its key in this etcd, or may look for it here.
func (r Instance) MayUseCluster() bool {
	return r.Key.IsPresent() || r.Store.IsPresent() || !r.File.WasRead()
}

// IsOnlyAKey reports whether no inspected host has this Patroni.
func (r Instance) IsOnlyAKey() bool { return !r.Process.WasRead() }

// String shows the cells.
func (r Instance) String() string {
	return fmt.Sprintf("Patroni on %s: process: %s; file: %s; store in that file: %s; key in this etcd: %s; REST API: %s",
		r.Host, r.Process, r.File, r.Store, r.Key, r.Answer)
}

// Instances returns a row for each Patroni on the inspected hosts, and then for each other member key.
func Instances(v view.View) (rows []Instance) {
	otherClusters := sync.OnceValue(func() []string { return plan.OtherClusterURLs(v) })
	for _, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			if h.Reachable() {
				rows = append(rows, instanceRow(v, h, i, otherClusters))
			}
		}
	}
	return withPrefixDifferences(v, withKeys(v, rows))
}

func instanceRow(v view.View, h view.HostView, i clients.PatroniInstance, otherClusters func() []string) Instance {
	r := Instance{Host: h.Name, Config: i, File: fileCell(h, i), Process: absent("none")}
	r.Store = storeCell(v, r, otherClusters)
	r.Status, r.Answer = restCell(v, h, i)
	r.State = v.InstanceState(h, i)
	r.Name = cmp.Or(r.Status.Name, i.Name)

	if i.MainPID(h.Facts) != 0 || r.Answer.IsPresent() {
		r.Process = present("running")
		r.isSettled = !r.isOtherProgram() && hasSettled(h, i)
		r.wasEdited = hasNewerFile(v, h, i)
	}
	return r
}

// isOtherProgram is true for a process whose valid file has no REST API. Patroni cannot run without one.
func (r Instance) isOtherProgram() bool {
	hasNoAPI := r.File.IsPresent() && r.Config.REST.Listen == ""
	return hasNoAPI && !r.Answer.IsPresent()
}

// hasSettled reports whether a process has had the time to start, and is not being stopped.
func hasSettled(h view.HostView, i clients.PatroniInstance) bool {
	unit := h.Facts.Units[i.Unit]
	return unit.Active != "deactivating" && h.Facts.Clock.Sub(unit.Since) > startTime
}

// ListsUnknownMembers reports whether its file lists members that belong to no known etcd.
func (r Instance) ListsUnknownMembers() bool {
	return r.File.IsPresent() && !r.Store.WasRead() && listsRemoteMembers(r.Config)
}

// hasNewerFile reports whether a file of an instance has changed since its unit has started it.
func hasNewerFile(v view.View, h view.HostView, i clients.PatroniInstance) bool {
	started := h.Facts.Units[i.Unit].Since
	isNewer := func(file string) bool { return v.Admin.Clients.SettingsChangedAt(h, file).After(started) }
	return !started.IsZero() && slices.ContainsFunc(i.Files(h.Facts), isNewer)
}

func fileCell(h view.HostView, i clients.PatroniInstance) Cell {
	sources := slices.Concat(i.Files(h.Facts), h.Facts.Units[i.Unit].EnvFiles)
	switch {
	case view.CheckReadableIn(h.Name, h.Facts, sources...) != nil:
		return notRead("that needs root")
	case i.Unreadable != nil:
		return absent(i.Unreadable.Error())
	}
	return present(i.Path)
}

// listsRemoteMembers is false for DNS discovery, and for a proxy that is declared or on Patroni's own host.
func listsRemoteMembers(i clients.PatroniInstance) bool {
	return len(i.Etcd.Endpoints) > 0 && !i.Etcd.UseProxies && !slices.ContainsFunc(i.Etcd.Endpoints, view.IsHostLocal)
}

func storeCell(v view.View, r Instance, otherClusters func() []string) Cell {
	i := r.Config
	endpoints := i.Etcd.Endpoints
	list := cmp.Or(strings.Join(endpoints, ", "), "DNS discovery")
	switch {
	case i.Store == "" || !r.File.WasRead():
		return notRead("the file is not known")
	case !i.UsesEtcd():
		return absent(i.Store)
	case NamesCluster(v, r.Host, endpoints):
		return present("this etcd")
	case v.HostOrZero(r.Host).IsBehindProxy(i.Path):
		return present("this etcd, through " + list)
	case config.MeetsCluster(endpoints, otherClusters()):
		return absent("the etcd at " + list)
	}
	return notRead("no member is known at " + list)
}

// NamesCluster reports whether the endpoints of a client on a host include a member, by any name or
// address of the member's host.
func NamesCluster(v view.View, on string, endpoints []string) bool {
	leadsToMember := func(endpoint string) bool {
		return slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool {
			isLocal := h.Name == on && view.IsHostLocal(endpoint)
			leadsToHost := isLocal || isAddressOf(v, h.Name, endpoint)
			return leadsToHost && view.EndpointPort(endpoint) == h.ClientPort
		})
	}
	return config.MeetsCluster(endpoints, plan.KnownURLs(v, on)) || slices.ContainsFunc(endpoints, leadsToMember)
}

// isAddressOf reports whether a URL or a host:port has a name or an address of a host, other than loopback.
func isAddressOf(v view.View, host, url string) bool {
	if view.IsHostLocal(url) {
		return false
	}
	facts, name := v.HostOrZero(host).Facts, view.HostOfURL(url)
	own := append([]string{host, v.Spec(host).Addr, facts.System.Hostname}, facts.Addrs...)
	isOwn := func(address string) bool { return slices.Contains(own, address) }
	return isOwn(name) || slices.ContainsFunc(v.ResolvedAddresses[name], isOwn)
}

// restCell is absent only if nothing listens at an address that is known to be the instance's.
func restCell(v view.View, h view.HostView, i clients.PatroniInstance) (dcs.Report, Cell) {
	status, err := view.InstanceStatus(v, h, i)
	if err == nil {
		return status, present(status.Role + ", " + status.State)
	}
	if v.IsNotListening(h, i) {
		return status, absent("nothing listens at " + view.InstanceURL(v, h, i, ""))
	}
	return status, notRead(err.Error())
}
