package clientadvice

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
)

// Patroni may be about to elect a leader, and not every instance can be read. So each way to a primary is a choice.

// A postgresCluster is the instances of a PostgreSQL cluster, by what they report.
type postgresCluster struct {
	site                SiteClients
	Primaries, Replicas []SiteClient // they run; the replica with the most WAL is the first
	Down                []SiteClient // PostgreSQL is not known to run
}

// PostgresCluster returns the instances of a cluster, by what they report.
func (s SiteClients) PostgresCluster(p health.PostgresView) (pg postgresCluster) {
	pg.site = s
	for _, name := range slices.Backward(p.Hosts) { // the usual primary is the last
		c := s.WithFile(name, s.view.HostOrZero(name).PatroniClient().Path)
		c.Host.Name = name
		switch {
		case c.isPrimary():
			pg.Primaries = append(pg.Primaries, c)
		case c.Row.State.IsConfirmed:
			pg.Replicas = append(pg.Replicas, c)
		default:
			pg.Down = append(pg.Down, c)
		}
	}
	slices.SortStableFunc(pg.Replicas, func(a, b SiteClient) int {
		return recovery.CompareWAL(s.instanceOf(b), s.instanceOf(a))
	})
	return pg
}

func (s SiteClients) instanceOf(c SiteClient) recovery.Instance {
	return recovery.ReadInstance(s.view, c.Host, c.Row.Config)
}

// IsFenced reports whether only replicas run, and each has a fence.
func (pg postgresCluster) IsFenced() bool {
	lacksFence := func(c SiteClient) bool { return !pg.site.instanceOf(c).Fence.Exists() }
	return len(pg.Primaries) == 0 && len(pg.Replicas) > 0 && !slices.ContainsFunc(pg.Replicas, lacksFence)
}

func (c SiteClient) patronictl(verb string, args ...string) advice.Command {
	return show.Patroni{Host: c.Host.Name, Config: c.Row.Config}.Ctl(verb, args...)
}

// start returns the command that starts an instance. A Patroni that runs and is not paused does that by itself.
func (s SiteClients) start(c SiteClient) (command advice.Command, canStart bool) {
	if c.Row.Process.IsAbsent() {
		return s.StartCommand(c, host.Start), c.Unit != "" && !c.IsHeld()
	}
	isStopped := c.Row.State.Activity == activity.Stopped
	return c.patronictl("restart", c.Row.Name), c.Row.Status.Paused && isStopped && c.Row.Name != ""
}

// startChoices has one choice for each instance that is down, and can be started.
func (pg postgresCluster) startChoices() (all advice.Choices) {
	for _, c := range pg.Down {
		choice := advice.Choice{
			Keeps:  "all rows, and start that instance",
			OnlyIf: c.Host.Name + " was the last primary",
		}
		if len(pg.Primaries) > 0 {
			choice.OnlyIf = c.Host.Name + " is a replica that was not stopped on purpose"
		}
		if command, canStart := pg.site.start(c); canStart {
			choice.Commands = []advice.Command{command}
			all = append(all, choice)
		}
	}
	return all
}

// FailoverChoices promotes the running replica with the most WAL, unless a primary runs.
func (pg postgresCluster) FailoverChoices() advice.Choices {
	if len(pg.Primaries) > 0 || len(pg.Replicas) == 0 || pg.Replicas[0].Row.Name == "" {
		return nil
	}
	best := pg.Replicas[0]
	choice := advice.Choice{
		Keeps:    "the rows on " + best.Host.Name + ", the running replica with the most WAL, and promote it",
		Loses:    "the rows that " + best.Host.Name + " has not received from the last primary",
		OnlyIf:   "no PostgreSQL of this cluster runs as a primary anywhere",
		Commands: []advice.Command{best.patronictl("failover", "--candidate", best.Row.Name)},
	}
	if len(pg.Down) > 0 {
		choice.OnlyIf = "PostgreSQL on " + joinClientHosts(pg.Down) + " is stopped and stays so, and no other runs as a primary"
	}
	if pg.site.instanceOf(best).Fence.Exists() { // patronictl finds no candidate
		var givenUp []string
		for _, c := range pg.Down {
			givenUp = append(givenUp, c.Host.Name)
		}
		waivers := advice.WaiversPerHost(safeguard.PostgresLeader, givenUp)
		choice.Commands = []advice.Command{StartCluster().WithWaivers("fail-over", waivers...)}
	}
	return advice.Choices{choice}
}

// onePrimaryChoices has one choice for each of several primaries. Under a pause, stopping Patroni stops no writes.
func (pg postgresCluster) onePrimaryChoices() (all advice.Choices) {
	cannotStop := func(c SiteClient) bool { return c.Unit == "" || c.Row.Status.Paused }
	if len(pg.Primaries) < 2 || slices.ContainsFunc(pg.Primaries, cannotStop) {
		return nil
	}
	for i, kept := range pg.Primaries {
		others := slices.Delete(slices.Clone(pg.Primaries), i, i+1)
		choice := advice.Choice{
			Keeps: "the primary on " + kept.Host.Name,
			Loses: "the rows that only " + joinClientHosts(others) + " has, when it rejoins: copy its data directory before",
		}
		for _, c := range others {
			choice.Commands = append(choice.Commands, c.Systemctl("stop"))
		}
		all = append(all, choice)
	}
	return all
}

// RepairChoices are the ways to a single primary and its replicas that promote no instance.
func (pg postgresCluster) RepairChoices() advice.Choices {
	if len(pg.Primaries) > 1 {
		return pg.onePrimaryChoices()
	}
	return pg.startChoices()
}

func joinClientHosts(all []SiteClient) string {
	var names []string
	for _, c := range all {
		names = append(names, c.Host.Name)
	}
	return strings.Join(names, ", ")
}
