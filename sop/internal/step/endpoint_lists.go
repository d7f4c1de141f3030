package step

import (
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A updatePart holds the steps that update one kind of file on some hosts, and that notify the
// programs that read it.
type updatePart struct {
	kind     view.File
	hosts    []string
	steps    []plan.Step
	warnings []advice.Note
}

// An EndpointUpdate is a complete update of the endpoint lists: its parts in order, and the
// safeguards that must hold before the first part.
type EndpointUpdate struct {
	parts []updatePart
	Needs []plan.Safeguard
}

func (r *EndpointUpdate) add(kind view.File, hosts []string, steps ...plan.Step) {
	r.parts = append(r.parts, updatePart{kind: kind, hosts: hosts, steps: steps})
}

func (r *EndpointUpdate) warn(kind view.File, host string, notes ...advice.Note) {
	r.parts = append(r.parts, updatePart{kind: kind, hosts: []string{host}, warnings: notes})
}

// warnf adds a warning about the host of a file.
func (r *EndpointUpdate) warnf(a plan.Refresh, format string, args ...any) {
	r.warn(a.File, a.Host, advice.NoteOn(a.Host, format, args...))
}

func (r *EndpointUpdate) merge(o EndpointUpdate) {
	r.parts, r.Needs = append(r.parts, o.parts...), append(r.Needs, o.Needs...)
}

// forPostgres marks the steps as those of one PostgreSQL cluster.
func (r EndpointUpdate) forPostgres(cluster string) EndpointUpdate {
	for _, p := range r.parts {
		for i := range p.steps {
			p.steps[i].PostgresCluster = cluster
		}
	}
	return r
}

// Warnings returns the warnings of all parts, in order.
func (r EndpointUpdate) Warnings() (all []advice.Note) {
	for _, p := range r.parts {
		all = append(all, p.warnings...)
	}
	return all
}

// Steps returns the steps of all parts, in order.
func (r EndpointUpdate) Steps() []plan.Step {
	var all []plan.Step
	for _, p := range r.parts {
		all = append(all, p.steps...)
	}
	return all
}

// SplitByPostgres divides the steps into those of PostgreSQL clusters and the others.
func (r EndpointUpdate) SplitByPostgres() (postgres, others []plan.Step) {
	for _, s := range r.Steps() {
		if s.PostgresCluster != "" {
			postgres = append(postgres, s)
		} else {
			others = append(others, s)
		}
	}
	return postgres, others
}

// Only keeps the parts whose kind, or one of whose hosts, is in names.
func (r EndpointUpdate) Only(names []string) EndpointUpdate {
	named := func(p updatePart) bool {
		isNamed := func(name string) bool { return slices.Contains(names, name) }
		return isNamed(string(p.kind)) || slices.ContainsFunc(p.hosts, isNamed)
	}
	r.parts = slices.DeleteFunc(slices.Clone(r.parts), func(p updatePart) bool { return !named(p) })
	return r
}

// UpdateEndpoints returns all updates that a membership change requires.
func UpdateEndpoints(v view.View, c plan.EndpointChange) EndpointUpdate {
	var r EndpointUpdate
	for _, name := range plan.ClientEnvHosts(v, c.With...) {
		goes := slices.Contains(c.Without, name)
		if goes && !slices.Contains(c.Departing, name) && !slices.Contains(plan.InfraHosts(v), name) {
			continue
		}
		for _, f := range []view.File{view.Conf, view.EnvFile} {
			if f == view.Conf && goes || f == view.Conf && !slices.Contains(c.With, name) && !plan.IsMemberHost(v, name) {
				continue
			}
			a := plan.Refresh{
				Host:     name,
				File:     f,
				Without:  c.Without,
				With:     c.With,
				AsWanted: c.AsWanted,
				At:       v.CustomPath(name, f),
			}
			title := "update " + string(f)
			if f == view.Conf {
				title = "update " + v.ConfName(name)
			}
			r.add(f, []string{name}, plan.Step{
				ID:         plan.RefreshStepIDs[f],
				Title:      title,
				Host:       name,
				Act:        a,
				Until:      UnlessUnreachable(v, name, guard.EndpointsCurrent(a)),
				InParallel: true,
				Batched:    true,
			})
			r.Needs = append(r.Needs, ownFileEditable(a))
			if f == view.Conf {
				r.add(f, []string{name}, ReloadEditedUnit(v, name)...)
			}
		}
	}
	r.merge(patronictlUpdate(v, c))
	for _, cluster := range PostgresClusters(v) {
		p := health.PostgresState(v, cluster)
		r.merge(patroniUpdate(v, c, p).forPostgres(cluster))
		r.merge(vipUpdate(v, c, p).forPostgres(cluster))
	}
	r.merge(otherClientsUpdate(v, c))
	r.merge(targetsUpdate(v, c))
	return r
}

// UnlessUnreachable returns c, or a condition that always holds if the host was unreachable when the plan
// was made. That host's endpoint lists become a pending update, which status shows and a rerun
// applies.
func UnlessUnreachable(v view.View, name string, c plan.Condition) plan.Condition {
	if h, ok := v.Host(name); !ok || !h.Reachable() {
		return func(view.View) error { return nil }
	}
	return c
}

// EndpointFileKinds returns the kinds of files that -only accepts.
func EndpointFileKinds() []string {
	var names []string
	for _, f := range []view.File{view.Conf, view.EnvFile, view.PatroniConf, view.VIPConf, view.PatronictlConf, view.Targets, plan.OtherClientConf} {
		names = append(names, string(f))
	}
	return names
}

// include reports whether a client's file must be updated, and adds the safeguards and warnings
// for it. A file that could not be read without root is assumed to belong to this cluster
// until a run reads it.
func (r *EndpointUpdate) include(v view.View, a plan.Refresh) bool {
	switch s, why := plan.ListStatusOf(v, a); s {
	case plan.ListForeign, plan.ListOverridden:
		r.warnf(a, "%s on %s is not changed: %v", path.Base(plan.RefreshPath(a)), a.Host, why)
	case plan.ListNotEditable:
		r.Needs = append(r.Needs, clientFileEditable(a))
		return plan.IsHiddenError(why)
	case plan.ListEditable:
		r.Needs = append(r.Needs, ClientCanConnect(a, false))
		r.warn(a.File, a.Host, unfollowedSettings(v, a)...)
		return true
	}
	return false
}

// unfollowedSettings names the settings because of which it is not enough to update a Patroni's list.
func unfollowedSettings(v view.View, a plan.Refresh) (warnings []advice.Note) {
	if a.File != view.PatroniConf {
		return nil
	}
	h := v.HostOrZero(a.Host)
	for _, key := range plan.ClientReading(h, plan.RefreshPath(a)).Patroni(h.Facts).Unfollowed {
		warnings = append(warnings, advice.NoteOn(a.Host, "Patroni on %s has the setting %s: %s",
			a.Host, key.Name, key.Consequence))
	}
	return warnings
}

// Refresh returns the step that updates the endpoints in a file.
func Refresh(a plan.Refresh) plan.Step {
	return plan.Step{
		ID:    plan.RefreshStepIDs[a.File],
		Title: "update " + string(a.File),
		Host:  a.Host,
		Act:   a,
		Until: guard.EndpointsCurrent(a),
	}
}

// refreshStep returns the step that edits a client's file. The step is refused if the host
// cannot connect to one of the members with the client's certificate.
func refreshStep(a plan.Refresh) plan.Step {
	return WithSafeguards(Refresh(a), enoughLiveEndpoints(a), ClientCanConnect(a, false))
}

// patronictlUpdate returns the updates of patronictl's own file on infra hosts. No reload
// is needed, because each command reads the file.
func patronictlUpdate(v view.View, c plan.EndpointChange) (r EndpointUpdate) {
	for _, name := range plan.InfraHosts(v) {
		for _, a := range plan.PatronictlFiles(name) {
			a.Without, a.With, a.AsWanted = c.Without, c.With, c.AsWanted
			if r.include(v, a) {
				r.add(view.PatronictlConf, []string{name}, refreshStep(a))
			}
		}
	}
	return r
}
