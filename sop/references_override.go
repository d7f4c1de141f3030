package sop

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Patroni goes by variables, and vip-manager by variables and options, before it
// goes by its file. They come from its unit, among passwords and much that is
// nobody's business, so they are read and for a person to edit.

// An override is such a list, and where it stands.
type override struct {
	config.Override
	on      string    // host
	at      string    // a file; the unit where that is not known
	changed time.Time // that file, by its host's clock; zero where it is not known
}

func (o override) String() string {
	names := orNone(strings.Join(o.Endpoints, ", "))
	if strings.HasSuffix(o.Name, "_SRV") {
		names = "endpoints from DNS"
	}
	return fmt.Sprintf("%s in %s on %s lists %s", o.Name, o.at, o.on, names)
}

// clientUnit is what runs the program of a client's file; empty for one that is run
// by hand.
func clientUnit(f File) string {
	switch f {
	case PatroniConf:
		return config.PatroniUnit
	case VIPConf:
		return config.VIPManagerUnit
	}
	return ""
}

// overrideOf finds what a client goes by instead of its file.
func overrideOf(name string, facts host.Facts, f File) (o override, found bool) {
	u := facts.Units[clientUnit(f)]
	env := unitEnv(facts, u)
	switch f {
	case PatroniConf:
		_, err := config.PatroniEndpoints(facts.Files[f.Path()].Content)
		o.Override, found = config.PatroniOverride(env, err == nil)
	case VIPConf:
		o.Override, found = config.VIPManagerOverride(u.Args, env)
	}
	if !found {
		return override{}, false
	}
	o.on, o.at = name, "the unit "+clientUnit(f)
	for i, p := range slices.Concat([]string{u.Path}, u.DropIns, u.EnvFiles) { // the last that has it counts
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

// overriding are the files that tell it, but for those that are asked for already: what
// the units of clients take their variables from, and where there is an override, the
// units' own, one of which may have it.
func overriding(facts host.Facts, asked []string) []string {
	var all []string
	for _, f := range []File{PatroniConf, VIPConf} {
		u := facts.Units[clientUnit(f)]
		all = append(all, u.EnvFiles...)
		if _, found := overrideOf("", facts, f); found {
			all = append(append(all, u.Path), u.DropIns...)
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(p string) bool { return p == "" || slices.Contains(asked, p) })
}

// overruled tells how a client stands to this cluster that goes by an override; own
// are the endpoints that are in its file.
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

// outlives says what is wrong with an override once members have changed: with the
// list that the client starts with the next time, and with vip-manager's, which goes
// on with what it was started with. One that was short before may stay so.
func (v View) outlives(a Refresh, o override) error {
	after, least := v.livingIn(o.Endpoints, a.Without), min(2, len(a.endpoints(v)))
	for _, h := range a.With { // voters by then
		if m, ok := v.At(h); (!ok || m.Learner) && config.MeetsCluster(o.Endpoints, []string{v.ClientURL(h)}) {
			after++
		}
	}
	if after == 0 || after < least && after < v.livingIn(o.Endpoints, nil) {
		return fmt.Errorf("%s, which overrides %s: only %d of them would be available voters after the change", o, a.path(), after)
	}
	if u := v.hostView(a.Host).Facts.Units[clientUnit(a.File)]; a.File == VIPConf && len(a.Without) > 0 && u.PID != 0 && o.changed.After(u.Since) {
		return fmt.Errorf("%s, and vip-manager was started before that file was changed, so its current endpoints are unknown", o)
	}
	return nil
}

// advice says what to do about an override. A program that starts before members
// have changed has to find living ones, too.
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

// overrides tells of every client of this cluster that goes by something else than
// the file that is refreshed.
func (v View) overrides() (all []string) {
	for _, pg := range v.Wanted.Postgres {
		for _, f := range []File{PatroniConf, VIPConf} {
			a := Refresh{Host: pg.Host, File: f}
			if s, why := v.standingOf(a); s == overridden {
				text := fmt.Sprintf("endpoint list: %s is not changed: %v", a.path(), why)
				if o, _ := overrideOf(pg.Host, v.hostView(pg.Host).Facts, f); !config.SameEndpoints(o.Endpoints, a.endpoints(v)) {
					text += "; " + o.advice(v, a)
				}
				all = append(all, text)
			}
		}
	}
	return all
}
