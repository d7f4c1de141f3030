package sop

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
)

// Environment variables override Patroni's file. Environment variables and options override
// vip-manager's file. They are set in the unit, along with passwords and other private
// settings, so etcdrill only reads them. They must be edited by hand.

// An override is an endpoint list that overrides a client's file, and its location.
type override struct {
	config.Override
	on      string    // host
	at      string    // the file that sets it, or the unit if the file is unknown
	changed time.Time // when that file changed, by the host's clock; zero if unknown
}

func (o override) String() string {
	names := orNone(strings.Join(o.Endpoints, ", "))
	if strings.HasSuffix(o.Name, "_SRV") {
		names = "endpoints from DNS"
	}
	return fmt.Sprintf("%s in %s on %s lists %s", o.Name, o.at, o.on, names)
}

// clientUnit returns the unit of the program that reads a client's file, or "" if there is none.
func clientUnit(v View, a Refresh) string { return v.hostView(a.Host).clientAt(a.path()).Unit }

// overrideOf finds the endpoint list that a client uses instead of the one in its file.
func overrideOf(h HostView, file string) (o override, found bool) {
	c, facts := h.clientAt(file), h.Facts
	u := facts.Units[c.Unit]
	if o.Override, found = c.Override(facts); !found {
		return override{}, false
	}
	o.on, o.at = h.Name, "the unit "+c.Unit
	for i, p := range slices.Concat([]string{u.Path}, u.DropIns, u.EnvFiles) { // the last file that sets it wins
		file := facts.Files[p]
		has := strings.Contains(string(file.Content), o.Name)
		if i > len(u.DropIns) {
			has = slices.ContainsFunc(config.Variables(file.Content), func(e string) bool { return strings.HasPrefix(e, o.Name+"=") })
		}
		if has {
			o.at, o.changed = p, file.Changed
		}
	}
	return o, true
}

// overruled returns the standing of a client that has an override. own lists the endpoints in
// its file.
func (v View) overruled(a Refresh, o override, own []string) (standing, error) {
	known, loop := v.knownURLs(a.Host), v.byLoopback(a.Host, o.Endpoints)
	counts := fmt.Errorf("%s, which overrides the file", o)
	switch {
	case loop && v.isMemberHost(a.Host) && !slices.Contains(a.Without, a.Host):
		return overridden, counts
	case loop && v.hadMember(a):
		return stubborn, fmt.Errorf("%s, the member on the same host, which is being removed or has been removed", o)
	case !config.MeetsCluster(o.Endpoints, known) && !config.MeetsCluster(own, known):
		return foreign, fmt.Errorf("%s and no member of this cluster", o)
	}
	if err := v.outlives(a, o); err != nil {
		return stubborn, err
	}
	return overridden, counts
}

// outlives returns an error if an override will not be adequate after the membership change.
// It checks the list that the client will use at its next start. For vip-manager, which keeps
// the list that it was started with, it also checks that this list is known. A list that
// already had too few voters may stay that way.
func (v View) outlives(a Refresh, o override) error {
	after, least := v.livingIn(o.Endpoints, a.Without), min(2, len(a.endpoints(v)))
	for _, h := range a.With { // these will be voters by then
		if m, ok := v.At(h); (!ok || m.Learner) && config.MeetsCluster(o.Endpoints, []string{v.ClientURL(h)}) {
			after++
		}
	}
	if after == 0 || after < least && after < v.livingIn(o.Endpoints, nil) {
		return fmt.Errorf("%s, which overrides %s: only %d of them would be available voters after the change", o, a.path(), after)
	}
	if u := v.hostView(a.Host).Facts.Units[clientUnit(v, a)]; a.File == VIPConf && len(a.Without) > 0 && u.PID != 0 && o.changed.After(u.Since) {
		return fmt.Errorf("%s, and vip-manager was started before that file was changed, so its current endpoints are unknown", o)
	}
	return nil
}

// advice says how to fix an override. The suggested list also has live members for a program
// that starts before the membership change.
func (o override) advice(v View, a Refresh) string {
	list := a.endpoints(v)
	if v.livingIn(list, nil) == 0 {
		list = append(list, v.VoterURLs()...)
	}
	text := fmt.Sprintf("remove %s from %s, so that %s takes effect", o.Name, o.at, a.path())
	switch o.Name {
	case "PATRONI_ETCD3_HOSTS":
		for i, u := range list {
			list[i] = dialable(u)
		}
		fallthrough
	case "VIP_DCS_ENDPOINTS", "--dcs-endpoints":
		text += fmt.Sprintf(", or set %s=%s there", o.Name, strings.Join(list, ","))
	}
	if !strings.HasPrefix(o.Name, "PATRONI") {
		text += ", and restart vip-manager"
	}
	return text
}

// overrides describes every client of this cluster that uses an override instead of the file
// that etcdrill updates.
func (v View) overrides() (all []string) {
	for _, a := range foundFiles(v.Hosts...) {
		if s, why := v.standingOf(a); s == overridden {
			text := fmt.Sprintf("endpoint list: %s is not changed: %v", a.path(), why)
			if o, _ := overrideOf(v.hostView(a.Host), a.path()); !config.SameEndpoints(o.Endpoints, a.endpoints(v)) {
				text += "; " + o.advice(v, a)
			}
			all = append(all, text)
		}
	}
	return all
}
