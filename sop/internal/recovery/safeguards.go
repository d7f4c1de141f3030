package recovery

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// steadyTime is how long a WAL position has to stay the same.
const steadyTime = time.Second

// CanPause is the safeguard for Unpausable.
func CanPause(snapshot view.Saved, wasInUse bool) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.PostgresLeader,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			err := Unpausable(v, snapshot, wasInUse)
			for _, r := range plan.RefusalsIn(err) {
				r.Needed = "a Patroni that can be paused, with its present configuration"
				r.Hint = advice.Say("repair that, or restore a snapshot that has the keys of this PostgreSQL cluster. " +
					"Before you waive it, make sure that Patroni stays stopped on that host")
			}
			return err
		},
	})
}

// SafeguardsIfPaused are the Safeguards of a scope that is about to be paused, and that the run of a target has to resume.
func SafeguardsIfPaused(prefix, target string) []plan.Safeguard {
	return safeguardsFor(func(v view.View) (Paused, bool) {
		live, exists := LiveScope(v, prefix)
		p := live.Choice(v)
		p.pause.By = target
		p.pause = p.withExcused(p.pause)
		return p, exists && !live.IsPaused()
	})
}

// Safeguards must hold before anything is done to a paused scope.
func Safeguards(prefix string) []plan.Safeguard {
	return safeguardsFor(func(v view.View) (Paused, bool) { return PausedScope(v, prefix) })
}

func safeguardsFor(scopeIn func(view.View) (Paused, bool)) []plan.Safeguard {
	check := func(holds func(Paused) error) plan.Condition {
		return func(v view.View) error {
			if p, paused := scopeIn(v); paused {
				return holds(p)
			}
			return nil
		}
	}
	patroniIn := func(v view.View) show.Patroni {
		p, _ := scopeIn(v)
		return p.patroni()
	}
	list, config := show.Patronictl("list", patroniIn), show.Patronictl("show-config", patroniIn)
	return []plan.Safeguard{
		plan.Safeguard{Name: safeguard.PostgresLeader, Show: list, Holds: check(Paused.checkHasCandidate)},
		plan.Waivable(plan.Safeguard{Name: safeguard.PostgresLeader, Show: list, Holds: check(Paused.checkNoDoubt)}),
		plan.Safeguard{Name: safeguard.PostgresLeader, Show: list, Holds: check(Paused.checkWaiversSuffice)},
		plan.Safeguard{Name: safeguard.PostgresLeader, Show: list, Holds: check(Paused.checkIsSearched)},
		plan.Waivable(plan.Safeguard{Name: safeguard.PostgresConfig, Show: config, Holds: check(Paused.checkConfig)}),
	}
}

// patroni returns an instance that advice can run patronictl with. If none was found, it has no host and no file.
func (p Paused) patroni() show.Patroni {
	for _, i := range p.Instances {
		if i.Config.Path != "" {
			return show.Patroni{Host: i.Host, Config: i.Config}
		}
	}
	scope, group, isCitus := strings.Cut(p.Name(), "/")
	config := clients.PatroniInstance{Scope: scope, Prefix: p.Prefix, ScopePrefix: p.Prefix}
	if isCitus {
		config.ScopePrefix = strings.TrimSuffix(p.Prefix, group+"/")
	}
	return show.Patroni{Config: config}
}

// StateSafeguard checks that a paused scope is still in the state that the steps before have waited for.
func StateSafeguard(prefix string, hosts []string, holds func(Paused, view.View) error) plan.Safeguard {
	return plan.Safeguard{
		Name:       safeguard.PostgresLeader,
		Show:       show.Patronictl("list", func(v view.View) show.Patroni { return show.PatroniOfScope(v, prefix) }),
		OtherHosts: hosts,
		WaitsUpTo:  plan.Settling,
		Holds: func(v view.View) error {
			p, _ := PausedScope(v, prefix)
			if err := holds(p, v); err != nil {
				return &plan.Refusal{
					Found:  err.Error(),
					Needed: "instances whose state has settled",
					Hint:   advice.Say(runAgain),
				}
			}
			return nil
		},
	}
}

func (p Paused) checkHasCandidate() error {
	for _, i := range p.Instances {
		if plan.IsHiddenError(i.Unread) {
			return i.Unread
		}
	}
	if p.Primary.Host != "" {
		return nil
	}
	hindered := filter(p.Instances, Instance.hasReadableData)
	if len(hindered) > 0 {
		i := slices.MaxFunc(hindered, comparePreference)
		return &plan.Refusal{
			Found:  fmt.Sprintf("no instance of %s can lead: %s has data, but %s", p.Name(), i, p.hindranceOf(i)),
			Needed: "an instance that Patroni can make the leader",
			Hint:   p.hindranceOf(i).remedy(i),
		}
	}
	return &plan.Refusal{
		Found:  "the data of no instance of " + p.Name() + " can be read",
		Needed: "the role and the WAL position of its instances",
		Hint: advice.Say("bring its hosts back, or add them to the group patroni in the inventory, and "+runAgain+
			". Or check its configuration, see that its primary holds the leader key, and then: ").
			Add("%s", p.patroni().Ctl("resume")).Join(p.adviceIfGone()),
	}
}

// adviceIfGone offers to delete the keys of a scope, unless anything suggests that an instance still exists.
func (p Paused) adviceIfGone() advice.Text {
	mayExist := func(i Instance) bool { return !i.isGone() }
	if slices.ContainsFunc(p.Instances, mayExist) || len(p.keys.MemberAddresses()) > 0 {
		return advice.Text{}
	}
	return advice.Say(". If it does not use this etcd any more, delete its keys: %s",
		advice.Etcdctl("del", "--prefix", p.Prefix))
}

func (p Paused) checkNoDoubt() error {
	var refusals plan.RefusalList
	for _, d := range p.doubtsToReport() {
		if !slices.Contains(p.excusedHosts(p.pause), d.Host) {
			refusals = append(refusals, p.refusalFor(d))
		}
	}
	if len(p.pause.UndecodableKeys) > 0 {
		refusals = append(refusals, p.refuseUndecodableKeys())
	}
	if p.IsForRepair() && p.hasOtherDatabase(p.Primary) {
		refusals = append(refusals, p.refuseOtherDatabase())
	}
	return refusals.OrElse(nil)
}

func (p Paused) refuseUndecodableKeys() *plan.Refusal {
	return &plan.Refusal{
		Host: p.Name(),
		Found: fmt.Sprintf("these keys below %s could not be decoded, and may have named an instance or its position: %s",
			p.Prefix, strings.Join(p.pause.UndecodableKeys, ", ")),
		Needed: "every instance of " + p.Name(),
		Hint: advice.Say("check that no instance is missing, and that " + p.Primary.String() +
			" has the newest rows. Then add " + waiverFor(p.Name())),
	}
}

// refuseOtherDatabase keeps a repair from giving the clients another database: an election rewrites "initialize".
func (p Paused) refuseOtherDatabase() *plan.Refusal {
	return &plan.Refusal{
		Host:   p.Name(),
		Found:  fmt.Sprintf("%s has database %s", p.Primary, p.Primary.WAL.SystemID),
		Needed: "database " + p.keys.SystemID() + ", to which the keys of " + p.Name() + " belong",
		Hint: advice.Say("check that the right data disk is mounted, and " + runAgain +
			". If the old database is no longer needed, add " + waiverFor(p.Name())),
	}
}

func (p Paused) doubtsToReport() []Doubt { return withoutImpliedSnapshot(p.Doubts) }

// withoutImpliedSnapshot leaves out the snapshot if the instance that had its position is in doubt itself.
func withoutImpliedSnapshot(doubts []Doubt) []Doubt {
	return slices.DeleteFunc(slices.Clone(doubts), func(snapshot Doubt) bool {
		hadPosition := func(d Doubt) bool { return !d.standing.isSnapshot && d.Name == snapshot.Name }
		return snapshot.standing.isSnapshot && slices.ContainsFunc(doubts, hadPosition)
	})
}

// checkWaiversSuffice refuses what waivers cannot settle.
func (p Paused) checkWaiversSuffice() error {
	if open := unwaived(p.Doubts); len(open) > 0 {
		return &plan.Refusal{
			Found:  p.describeDoubt(open[0]) + ", and the waivers give up every instance that could lead",
			Needed: "waivers only for the instances that you give up",
			Hint:   advice.Say("remove the other waivers of this safeguard. Then, ").Join(p.choicesHint()),
		}
	}
	for _, d := range p.Doubts {
		if d.runsAsPrimary() {
			return &plan.Refusal{
				Host:   d.Host,
				Found:  fmt.Sprintf("%s is given up, but still runs as a primary", d),
				Needed: "only one instance that accepts writes",
				Hint:   advice.Say("stop it on that host, and "+runAgain).Add(": %s", advice.RunOnHost(d.Host, d.stopCommand())),
			}
		}
	}
	return nil
}

func (p Paused) checkConfig() error {
	if p.ConfigDoubt == "" {
		return nil
	}
	return &plan.Refusal{
		Host:   p.Name(),
		Found:  "the dynamic configuration of " + p.Name() + " may be outdated: " + p.ConfigDoubt,
		Needed: "a configuration that you have checked",
		Hint: advice.Say("check above all standby_cluster, slots and synchronous_mode, and correct them: %s",
			p.patroni().Ctl("edit-config")).
			Add(". Then add -waive=" + safeguard.OnHost(safeguard.PostgresConfig, p.Name())),
	}
}
