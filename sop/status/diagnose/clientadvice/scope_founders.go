package clientadvice

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Once the keys of a scope are removed, the first Patroni that notices it becomes the leader, with whatever data it
// has. So that is advised only if no other instance competes. Otherwise startCluster chooses the primary.

// oneOfEachDatabase leaves out the instances without data, unless the first has none.
func oneOfEachDatabase(instances []view.ScopeInstance) (all []view.ScopeInstance) {
	for at, i := range instances {
		isListed := slices.ContainsFunc(all, func(o view.ScopeInstance) bool { return o.SystemID == i.SystemID })
		if at == 0 || (i.SystemID != "" && !isListed) {
			all = append(all, i)
		}
	}
	return all
}

func isSameInstance(a, b view.ScopeInstance) bool {
	return a.Host == b.Host && a.Config.Path == b.Config.Path
}

// AdviseRemoveKeys lets one of some instances found the scope again. Only a person knows which database is needed.
func (s SiteClients) AdviseRemoveKeys(f *advice.Finding, scope view.PatroniScope, instances []view.ScopeInstance) {
	if paused, isPaused := s.pausedInstance(scope); isPaused {
		f.Add("Do not remove the keys while the cluster is paused: no instance would take over.")
		if IsDatabaseGone(scope) { // otherwise a replica of that database could be promoted
			f.Advise(advice.Do(paused.patronictl("resume")).OnlyIf("the pause is no longer needed"))
		} else {
			f.Advise(advice.Do(EditFile(f.Host, instances[0].Config.Path)).OnlyIf("one of those settings is wrong"))
		}
		return
	}
	databases := oneOfEachDatabase(instances)
	for at, i := range databases {
		choice := removeKeysFor(scope, i)
		if s.hasRival(scope, i) {
			choice = electAmongCopies(scope, i)
		}
		choice.Keeps = "the database on " + i.Host
		choice.OnlyIf = "database " + scope.Initialize + " is gone or no longer needed"
		if len(databases) > 1 {
			choice.OnlyIf += ", and " + i.Host + " has the database that you want"
		}
		if at == 0 {
			f.Advise(advice.Do(choice.Commands...).OnlyIf(choice.OnlyIf).Losing(choice.Loses))
		} else {
			f.AddChoices(choice)
		}
	}
}

func (s SiteClients) pausedInstance(scope view.PatroniScope) (c SiteClient, found bool) {
	for _, i := range scope.Instances {
		if c = s.WithFile(i.Host, i.Config.Path); c.Row.Status.Paused {
			return c, true
		}
	}
	return SiteClient{}, false
}

// hasRival reports whether another instance may have newer data of the same database, or could take the keys first.
func (s SiteClients) hasRival(scope view.PatroniScope, i view.ScopeInstance) bool {
	return i.SystemID != "" && slices.ContainsFunc(scope.Instances, func(other view.ScopeInstance) bool {
		c := s.WithFile(other.Host, other.Config.Path)
		competes := other.SystemID == i.SystemID || c.Host.RunsClient(c.Client)
		return competes && !isSameInstance(i, other)
	})
}

func removeKeysFor(scope view.PatroniScope, i view.ScopeInstance) advice.Choice {
	commands := []advice.Command{show.Patroni{Host: i.Host, Config: i.Config}.Ctl("remove")}
	if i.Config.Unit != "" {
		commands = append(commands, advice.RunOnHost(i.Host, shell.Join("systemctl", "start", i.Config.Unit)))
	}
	return advice.Choice{
		Loses: "the dynamic configuration, the history and the permanent slots under " + scope.Prefix + ". " +
			describeTakeover(scope, i),
		Commands: commands,
	}
}

// electAmongCopies gives up the database of the keys, and each instance that does not have the database of i.
func electAmongCopies(scope view.PatroniScope, i view.ScopeInstance) advice.Choice {
	name := recovery.Scope{Prefix: scope.Prefix}.Name()
	givenUp := []string{name}
	for _, other := range scope.Instances {
		if other.SystemID != i.SystemID {
			givenUp = append(givenUp, other.Host)
		}
	}
	waivers := advice.WaiversPerHost(safeguard.PostgresLeader, givenUp)
	return advice.Choice{
		Loses:    "the history under " + scope.Prefix + ". " + describeTakeover(scope, i),
		Commands: []advice.Command{PausePatroni(name), StartCluster().WithWaivers("new database", waivers...)},
	}
}

func describeTakeover(scope view.PatroniScope, i view.ScopeInstance) string {
	successor := "the database on " + i.Host
	if i.SystemID == "" {
		successor = "a new, empty database"
	}
	return "If database " + scope.Initialize + " is still needed, " + successor +
		" takes its place and its clients, without its rows, and Patroni refuses to start the old one"
}
