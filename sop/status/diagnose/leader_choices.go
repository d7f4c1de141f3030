package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Patroni may be about to elect a leader, and not every instance can be read. So each way to a primary is a choice.

// A postgresCluster is the instances of a PostgreSQL cluster, by what they report.
type postgresCluster struct {
	site                siteClients
	primaries, replicas []siteClient // they run; the replica with the most WAL is the first
	down                []siteClient // PostgreSQL is not known to run
}

func (s siteClients) postgresCluster(p health.PostgresView) (pg postgresCluster) {
	pg.site = s
	for _, name := range slices.Backward(p.Hosts) { // the usual primary is the last
		c := s.withFile(name, s.view.HostOrZero(name).PatroniClient().Path)
		c.host.Name = name
		switch {
		case c.isPrimary():
			pg.primaries = append(pg.primaries, c)
		case c.row.State.IsConfirmed:
			pg.replicas = append(pg.replicas, c)
		default:
			pg.down = append(pg.down, c)
		}
	}
	slices.SortStableFunc(pg.replicas, func(a, b siteClient) int {
		return recovery.CompareWAL(s.instanceOf(b), s.instanceOf(a))
	})
	return pg
}

func (s siteClients) instanceOf(c siteClient) recovery.Instance {
	return recovery.ReadInstance(s.view, c.host, c.row.Config)
}

// isFenced reports whether only replicas run, and each has a fence.
func (pg postgresCluster) isFenced() bool {
	lacksFence := func(c siteClient) bool { return !pg.site.instanceOf(c).Fence.Exists() }
	return len(pg.primaries) == 0 && len(pg.replicas) > 0 && !slices.ContainsFunc(pg.replicas, lacksFence)
}

// adviseByRule replaces the choices if one instance is known to have all rows. Otherwise it names the doubt.
func adviseByRule(v view.View, f *advice.Finding, cluster string) {
	for _, scope := range recovery.LiveScopes(v) {
		choice := scope.Choice(v)
		if scope.Cluster(v) != cluster || scope.NeedsRoot() || choice.Primary.Host == "" {
			continue
		}
		if doubt := describeDoubt(choice); doubt != "" {
			f.Instruct("If a failover is in progress, wait for it. " + doubt)
			continue
		}
		f.Advise(advice.Choices{{
			Keeps:    "all rows, and make " + choice.Primary.String() + " the primary; it has the WAL of all others",
			OnlyIf:   "no failover is in progress",
			Commands: []advice.Command{pausePatroni(scope.Name()), startCluster()},
		}})
	}
}

func (c siteClient) patronictl(verb string, args ...string) advice.Command {
	return show.Patroni{Host: c.host.Name, Config: c.row.Config}.Ctl(verb, args...)
}

// start returns the command that starts an instance. A Patroni that runs and is not paused does that by itself.
func (s siteClients) start(c siteClient) (command advice.Command, canStart bool) {
	if c.row.Process.IsAbsent() {
		return s.startCommand(c, host.Start), c.Unit != "" && !c.isHeld()
	}
	isStopped := c.row.State.Activity == activity.Stopped
	return c.patronictl("restart", c.row.Name), c.row.Status.Paused && isStopped && c.row.Name != ""
}

// startChoices has one choice for each instance that is down, and can be started.
func (pg postgresCluster) startChoices() (all advice.Choices) {
	for _, c := range pg.down {
		choice := advice.Choice{
			Keeps:  "all rows, and start that instance",
			OnlyIf: c.host.Name + " was the last primary",
		}
		if len(pg.primaries) > 0 {
			choice.OnlyIf = c.host.Name + " is a replica that was not stopped on purpose"
		}
		if command, canStart := pg.site.start(c); canStart {
			choice.Commands = []advice.Command{command}
			all = append(all, choice)
		}
	}
	return all
}

// failoverChoices promotes the running replica with the most WAL, unless a primary runs.
func (pg postgresCluster) failoverChoices() advice.Choices {
	if len(pg.primaries) > 0 || len(pg.replicas) == 0 || pg.replicas[0].row.Name == "" {
		return nil
	}
	best := pg.replicas[0]
	choice := advice.Choice{
		Keeps:    "the rows on " + best.host.Name + ", the running replica with the most WAL, and promote it",
		Loses:    "the rows that " + best.host.Name + " has not received from the last primary",
		OnlyIf:   "no PostgreSQL of this cluster runs as a primary anywhere",
		Commands: []advice.Command{best.patronictl("failover", "--candidate", best.row.Name)},
	}
	if len(pg.down) > 0 {
		choice.OnlyIf = "PostgreSQL on " + joinClientHosts(pg.down) + " is stopped and stays so, and no other runs as a primary"
	}
	if pg.site.instanceOf(best).Fence.Exists() { // patronictl finds no candidate
		var givenUp []string
		for _, c := range pg.down {
			givenUp = append(givenUp, c.host.Name)
		}
		waivers := advice.WaiversPerHost(safeguard.PostgresLeader, givenUp)
		choice.Commands = []advice.Command{startCluster().WithWaivers("fail-over", waivers...)}
	}
	return advice.Choices{choice}
}

// onePrimaryChoices has one choice for each of several primaries. Under a pause, stopping Patroni stops no writes.
func (pg postgresCluster) onePrimaryChoices() (all advice.Choices) {
	cannotStop := func(c siteClient) bool { return c.Unit == "" || c.row.Status.Paused }
	if len(pg.primaries) < 2 || slices.ContainsFunc(pg.primaries, cannotStop) {
		return nil
	}
	for i, kept := range pg.primaries {
		others := slices.Delete(slices.Clone(pg.primaries), i, i+1)
		choice := advice.Choice{
			Keeps: "the primary on " + kept.host.Name,
			Loses: "the rows that only " + joinClientHosts(others) + " has, when it rejoins: copy its data directory before",
		}
		for _, c := range others {
			choice.Commands = append(choice.Commands, c.systemctl("stop"))
		}
		all = append(all, choice)
	}
	return all
}

// repairChoices are the ways to a single primary and its replicas that promote no instance.
func (pg postgresCluster) repairChoices() advice.Choices {
	if len(pg.primaries) > 1 {
		return pg.onePrimaryChoices()
	}
	return pg.startChoices()
}

func joinClientHosts(all []siteClient) string {
	var names []string
	for _, c := range all {
		names = append(names, c.host.Name)
	}
	return strings.Join(names, ", ")
}
