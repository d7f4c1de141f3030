package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PostgresExcluded is the ID of the rule for an instance that stays fenced until it has a new copy of the data.
const PostgresExcluded = "postgres-excluded"

// fencesLeft has no command for a cluster that is left paused, because the one that resumes it lifts its fences.
func fencesLeft(v view.View) (all []advice.Finding) {
	for _, problem := range step.FencesLeft(v) {
		f := findingOfFence(problem)
		if len(problem.Remedy) == 0 {
			f.Advice = advice.Steps{advice.Say("The command that ends the pause of this cluster also lifts the fence.")}
		}
		if problem.Manual != "" {
			f.Advice = advice.Steps{advice.Say("Decide whose tag it is: " + problem.Manual + "."), advice.Do(problem.Remedy...).Afterwards()}
		}
		all = append(all, f)
	}
	return all
}

func excludedInstances(v view.View) (all []advice.Finding) {
	for _, problem := range step.Exclusions(v) {
		f := findingOfFence(problem)
		if problem.Manual != "" {
			f.Advice = advice.Steps{
				advice.Say(problem.Manual + ". Otherwise the old rows come back with that disk."),
				advice.Do(problem.Remedy...).OnlyIf("the disk is mounted, and you have emptied the directory yourself"),
			}
		} else if len(problem.Remedy) > 1 {
			f.Advice = advice.Steps{
				advice.Say("Move its data aside, which keeps its rows. " +
					"startCluster then lifts the fence, and Patroni copies the primary's data."),
				advice.Do(problem.Remedy...).Afterwards(),
			}
		}
		all = append(all, f)
	}
	return all
}

func findingOfFence(problem step.PostgresProblem) advice.Finding {
	return advice.Finding{
		Host:             problem.Host,
		PostgresClusters: []string{problem.Cluster},
		Message:          problem.Text,
		Advice:           advice.Steps{advice.Do(problem.Remedy...)},
	}
}

// offerFailover adds the waiver for each silent last primary to the first command that starts members, as a choice.
func offerFailover(v view.View, all []Diagnosed) {
	if recovery.AcceptsWrites(v) {
		return
	}
	var scopes, hosts []string
	for _, s := range recovery.ScopesInUse(v) {
		choice := recovery.Live{Scope: s}.Choice(v)
		if last, isSilent := choice.SilentLastPrimary(); isSilent && s.WhyPrimaryMayServe() == "" {
			scopes = append(scopes, s.Name())
			hosts = append(hosts, last.Host)
		}
	}
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	startsMembers := func(c advice.Command) bool { return recovery.StartsMembers(string(c.Target)) }
	at := slices.IndexFunc(all, func(d Diagnosed) bool { return slices.ContainsFunc(d.Commands(), startsMembers) })
	if len(hosts) == 0 || at < 0 {
		return
	}
	d, silent := &all[at], strings.Join(hosts, ", ")
	commands := slices.Clone(d.Commands())
	start := slices.IndexFunc(commands, startsMembers)
	commands[start] = commands[start].WithWaivers("fail-over", advice.WaiversPerHost(safeguard.PostgresLeader, hosts)...)
	d.Add("The last primary of " + view.JoinClusters(scopes) + " may be on " + silent + ", which does not answer. " +
		"The repair keeps its rows, so there is no primary until you run it again with that host back.")
	d.AddChoices(advice.Choice{
		Keeps:    "the rows of the best replica, and fail over now",
		Loses:    "any rows that only " + silent + " has",
		OnlyIf:   "PostgreSQL on " + silent + " is down for good",
		Commands: commands,
	})
}
