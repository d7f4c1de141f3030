package diagnose

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/show"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Once the keys of a scope are removed, the first Patroni that notices it becomes the leader, with whatever data it
// has. That is the founder. Patroni rewinds the other instances of the same database to the founder's data.

// A founder is an instance that may take over a scope.
type founder struct {
	view.ScopeInstance
	mayLackRows bool // another instance of its database may have newer data
}

// foundersAmong returns the last primary of each database. If that is not known, it returns all its instances.
func foundersAmong(instances []view.ScopeInstance) (all []founder) {
	for at, i := range instances {
		isOther := func(o view.ScopeInstance) bool { return o.SystemID != i.SystemID }
		copies := slices.DeleteFunc(slices.Clone(instances), isOther)
		primary, isKnown := lastPrimaryOf(copies)
		switch {
		case i.SystemID == "": // there is no data to choose between
			if at == 0 {
				all = append(all, founder{ScopeInstance: i})
			}
		case !isKnown:
			all = append(all, founder{ScopeInstance: i, mayLackRows: len(copies) > 1})
		case isSameInstance(i, primary):
			all = append(all, founder{ScopeInstance: i})
		}
	}
	return all
}

// lastPrimaryOf returns the only instance of a database whose data is that of a primary, if it is on the newest
// timeline. It needs pg_control of each instance.
func lastPrimaryOf(copies []view.ScopeInstance) (primary view.ScopeInstance, isKnown bool) {
	var primaries []view.ScopeInstance
	newest := 0
	for _, i := range copies {
		if i.Timeline == 0 {
			return primary, false
		}
		if i.WasPrimary {
			primaries = append(primaries, i)
		}
		newest = max(newest, i.Timeline)
	}
	if len(primaries) != 1 || primaries[0].Timeline != newest {
		return primary, false
	}
	return primaries[0], true
}

func isSameInstance(a, b view.ScopeInstance) bool {
	return a.Host == b.Host && a.Config.Path == b.Config.Path
}

// adviseRemoveKeys lets one of some instances found the scope again. Only a person knows which database is needed.
func (s siteClients) adviseRemoveKeys(f *advice.Finding, scope view.PatroniScope, instances []view.ScopeInstance) {
	if paused, isPaused := s.pausedInstance(scope); isPaused {
		f.Add("Do not remove the keys while the cluster is paused: no instance would take over.")
		if isDatabaseGone(scope) { // otherwise a replica of that database could be promoted
			f.Advise(advice.Do(paused.patronictl("resume")).OnlyIf("the pause is no longer needed"))
		} else {
			f.Advise(advice.Do(editFile(f.Host, instances[0].Config.Path)).OnlyIf("one of those settings is wrong"))
		}
		return
	}
	founders := foundersAmong(instances)
	for at, first := range founders {
		condition := "database " + scope.Initialize + " is gone or no longer needed"
		switch {
		case first.mayLackRows:
			condition += ", and " + first.Host + " has the newest data of the database that you want"
		case len(founders) > 1:
			condition += ", and " + first.Host + " has the database that you want"
		}
		commands, byHand := s.commandsThatFound(scope, first.ScopeInstance)
		if at == 0 {
			f.Advise(advice.Do(commands...).OnlyIf(condition + byHand).Losing(first.loses(scope)))
			continue
		}
		f.AddChoices(advice.Choice{
			Keeps:    "the database on " + first.Host,
			Loses:    first.loses(scope),
			OnlyIf:   condition + byHand,
			Commands: commands,
		})
	}
}

func (s siteClients) pausedInstance(scope view.PatroniScope) (c siteClient, found bool) {
	for _, i := range scope.Instances {
		if c = s.withFile(i.Host, i.Config.Path); c.row.Status.Paused {
			return c, true
		}
	}
	return siteClient{}, false
}

func (f founder) loses(scope view.PatroniScope) string {
	takesOver := "the database on " + f.Host
	if f.SystemID == "" {
		takesOver = "a new, empty database"
	}
	text := "the dynamic configuration, the history and the permanent slots under " + scope.Prefix
	if f.mayLackRows {
		text = "the rows that only another instance has; also " + text
	}
	return text + ". If database " + scope.Initialize + " is still needed, " + takesOver +
		" takes its place and its clients, without its rows, and Patroni refuses to start the old one"
}

// commandsThatFound keeps the other Patronis stopped until there is a leader, unless no instance has data. byHand
// continues the condition of the commands with what they cannot do.
func (s siteClients) commandsThatFound(scope view.PatroniScope,
	first view.ScopeInstance) (commands []advice.Command, byHand string) {
	var starts []advice.Command
	if unit := first.Config.Unit; unit != "" {
		starts = append(starts, advice.RunOnHost(first.Host, shell.Join("systemctl", "start", unit)))
	}
	for _, i := range scope.Instances {
		c := s.withFile(i.Host, i.Config.Path)
		isRival := first.SystemID != "" && !isSameInstance(i, first)
		switch {
		case !isRival || !view.RunsClient(c.host, c.Client):
		case c.Unit == "":
			commands = append(commands, advice.RunOnHost(i.Host, fmt.Sprint("kill ", c.MainPID(c.host.Facts))))
			byHand += ", and you start Patroni on " + i.Host + " again once there is a leader"
		default:
			commands = append(commands, c.systemctl("stop"))
			starts = append(starts, c.restartUnderLeader())
		}
	}
	commands = append(commands, show.Patroni{Host: first.Host, Config: first.Config}.Ctl("remove"))
	return append(commands, starts...), byHand
}
