package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Environment variables override Patroni's file. Environment variables and options override
// vip-manager's file. They are set in the unit, along with passwords and other private
// settings, so etcdrill only reads them. They must be edited by hand.

// An EndpointOverride is an endpoint list that overrides a client's file, and its location.
type EndpointOverride struct {
	config.Override
	host      string    // host
	Source    string    // the file that sets it, or the unit if the file is unknown
	ChangedAt time.Time // when that file changed, by the host's clock; zero if unknown
}

func (o EndpointOverride) String() string {
	names := textfmt.OrNone(strings.Join(o.Endpoints, ", "))
	if strings.HasSuffix(o.Name, "_SRV") {
		names = "endpoints from DNS"
	}
	return fmt.Sprintf("%s in %s on %s lists %s", o.Name, o.Source, o.host, names)
}

// ClientUnit returns the unit of the program that reads a client's file, or "" if there is none.
func ClientUnit(v view.View, a Refresh) string {
	return ClientReading(v.HostOrZero(a.Host), RefreshPath(a)).Unit
}

// FindOverride finds the endpoint list that a client uses instead of the one in its file.
func FindOverride(h view.HostView, file string) (o EndpointOverride, found bool) {
	c, facts := ClientReading(h, file), h.Facts
	u := facts.Units[c.Unit]
	if o.Override, found = c.Override(facts); !found {
		return EndpointOverride{}, false
	}
	o.host, o.Source = h.Name, "the unit "+c.Unit
	setsList := func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		isInOptions := textfmt.ContainsAny(strings.Join(u.Args, " "), "$"+name, "${"+name+"}")
		return name == o.Name || (isInOptions && strings.HasPrefix(o.Name, "--"))
	}
	for i, p := range slices.Concat([]string{u.Path}, u.DropIns, u.EnvFiles) { // the last file that sets it wins
		file := facts.Files[p]
		has := strings.Contains(string(file.Content), o.Name)
		if i > len(u.DropIns) {
			has = slices.ContainsFunc(config.Variables(file.Content), setsList)
		}
		if has {
			o.Source, o.ChangedAt = p, file.Changed
		}
	}
	return o, true
}

// overrideStatus returns the standing of a client that has an override. own lists the endpoints in
// its file.
func overrideStatus(v view.View, a Refresh, o EndpointOverride, own []string) (listStatus, error) {
	known, loop := KnownURLs(v, a.Host), listsOnlyLoopback(v, a.Host, o.Endpoints)
	counts := fmt.Errorf("%s, which overrides the file", o)
	switch {
	case loop && IsMemberHost(v, a.Host) && !slices.Contains(a.Without, a.Host):
		return ListOverridden, counts
	case loop && hadMemberOnHost(v, a):
		return ListNotEditable, fmt.Errorf("%s, the member on the same host, which is being removed or has been removed", o)
	case !config.MeetsCluster(o.Endpoints, known) && !config.MeetsCluster(own, known):
		return ListForeign, fmt.Errorf("%s and no member of this cluster", o)
	}
	if err := checkOverrideAfterChange(v, a, o); err != nil {
		return ListNotEditable, err
	}
	return ListOverridden, counts
}

// checkOverrideAfterChange returns an error if an override will not be adequate after the membership change.
// It checks the list that the client will use at its next start. For vip-manager, which keeps
// the list that it was started with, it also checks that this list is known. A list that
// already had too few voters may stay that way.
func checkOverrideAfterChange(v view.View, a Refresh, o EndpointOverride) error {
	after, least := CountLiveVotersIn(v, o.Endpoints, a.Without), min(2, len(WantedEndpoints(a, v)))
	for _, h := range a.With { // these will be voters by then
		if m, ok := v.At(h); (!ok || m.Learner) && config.MeetsCluster(o.Endpoints, []string{v.ClientURL(h)}) {
			after++
		}
	}
	if after == 0 || after < least && after < CountLiveVotersIn(v, o.Endpoints, nil) {
		return fmt.Errorf("%s, which overrides %s: only %d of them would be available voters after the change", o, RefreshPath(a), after)
	}
	if u := v.HostOrZero(a.Host).Facts.Units[ClientUnit(v, a)]; a.File == view.VIPConf && len(a.Without) > 0 && u.PID != 0 && o.ChangedAt.After(u.Since) {
		return fmt.Errorf("%s, and vip-manager was started before that file was changed, so its current endpoints are unknown", o)
	}
	return nil
}
