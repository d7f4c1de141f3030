package scenarios

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
)

// A Sweep kills the operator of a scenario at its kill points: the scenario is
// played once as it is, then once for each point, on a lab of its own, with the
// operator killed there and the same command typed again. What is left has to
// be what the undisturbed operator left.
//
// Some steps are called for by a race, in one run and not in the next: a member that
// was removed may end before it is stopped. A point that does not come for that reason
// is skipped, aloud.
type Sweep struct {
	Points int // how many are tried, by the seed; 0 is all
	// Elsewhere has the command typed again on another admin host, which has
	// no journal.
	Elsewhere bool
	// Unseat has another voter lead by the time that it is typed again.
	Unseat bool
}

// killed are the states of a step at which an operator is killed.
func killed() []sop.State {
	return []sop.State{sop.Began, sop.Recorded, Applied, sop.Sent, sop.Answered}
}

// sweep are the rows of the kill sweep: all points of every procedure each
// night, and of some of them one by the seed on each pull request.
func sweep() []Scenario {
	const trustCA, signCA = "rotateCerts -ca=trust", "rotateCerts -ca=sign -waive=unknown-clients -reason=scenario"
	var all []Scenario
	for _, s := range []Scenario{
		{Name: "create", Start: Start{Blank: true}, Procedure: "createCluster", Quiet: true},
		{Name: "destroy", Procedure: "destroyCluster -confirm=CLUSTERID", Quiet: true},
		{Name: "add", Start: grows(), Procedure: addSpare},
		// The same one each time, or what is left could not be compared.
		{Name: "remove-leader", Procedure: removeThird, Strikes: []Strike{from(fault.Lead(third))}},
		{Name: "migrate", Tier: Nightly, Procedure: toSpares, Start: moves(), Strikes: []Strike{from(fault.Lead("10.10.10.10"))}},
		{Name: "replace", Procedure: replaceIt, Start: grows(), Strikes: []Strike{from(fault.Lead(third))}},
		{Name: "restart", Procedure: "restart"},
		{Name: "upgrade", Start: Start{Etcd: "3.6.16"}, Procedure: "upgrade 3.7.3", Inspections: []Inspection{allRun("3.7.3")}},
		{Name: "defragment", Start: Start{Waste: 8}, Procedure: "defrag -least=1MiB"},
		{Name: "enable-auth", Start: Start{Users: true}, Procedure: "enableAuth", Inspections: []Inspection{asksForUsers()}},
		{Name: "reload", Procedure: "reloadConfig -restart=true",
			Strikes: []Strike{from(fault.Edit("10.10.10.11", config.EnvPath, "https://"+third+":2379", "https://10.10.10.99:2379"))}},
		{Name: "client-env", Tier: Nightly, Procedure: "clientEnv -install",
			Strikes: []Strike{from(fault.Edit("10.10.10.11", config.EnvPath, "https://"+third+":2379", "https://10.10.10.99:2379"))}},
		{Name: "purge", Tier: Nightly, Procedure: "purgeCluster -confirm=CLUSTERID", Quiet: true},
		{Name: "purge-host", Tier: Nightly, Start: Start{Spares: 1, Before: []string{addSpare, "removeMember " + spare}}, Procedure: "purgeHost " + spare + " -confirm=CONSENT"},
		{Name: "downgrade", Tier: Nightly, Start: Start{Etcd: "3.7.3"}, Procedure: "upgrade 3.6.16 -downgrade", Inspections: []Inspection{allRun("3.6.16")}},
		{Name: "move-leader", Tier: Nightly, Procedure: "moveLeader"},
		{Name: "compact", Tier: Nightly, Procedure: "compact -revision=5"},
		// A quota that was too small for a while leaves an alarm without a cause.
		{Name: "disarm", Tier: Nightly, Procedure: "alarm:disarm", Quiet: true, Strikes: []Strike{lasts(At{}, fault.Crash(third)), lasts(At{}, fault.SmallQuota(third, 1<<10)),
			from(fault.Write(1)), from(fault.AwaitAlarm()), lasts(At{}, fault.SmallQuota(third, 8<<30)), from(fault.AwaitAlarm())}},
		{Name: "rotate", Tier: Nightly, Procedure: "rotateCerts"},
		{Name: "rotate-ca-trust", Tier: Nightly, Procedure: trustCA},
		{Name: "rotate-ca-sign", Tier: Nightly, Start: Start{Before: []string{trustCA}}, Procedure: signCA},
		{Name: "rotate-ca-retire", Tier: Nightly, Start: Start{Before: []string{trustCA, signCA}}, Procedure: "rotateCerts -ca=retire -waive=unknown-clients -reason=scenario"},
		{Name: "rotate-ca-abandon", Tier: Nightly, Start: Start{Before: []string{trustCA}}, Procedure: "rotateCerts -ca=abandon"},
		{Name: "snapshot", Tier: Nightly, Procedure: "snapshot DIR/s.db"},
		{Name: "restore", Tier: Nightly, Quiet: true, Start: Start{Before: []string{"clientEnv -check", "snapshot DIR/s.db"}},
			Strikes: []Strike{lasts(At{}, fault.Crash(fault.Voters))}, Procedure: "restore DIR/s.db -confirm=CONSENT"},
	} {
		s.Suites = []string{"operator"}
		name := s.Name
		if s.Tier != Nightly { // those take long, or other rows of tier pr kill their operators
			s.Name, s.Tier, s.Sweep = "sample-"+name, PR, &Sweep{Points: 1}
			all = append(all, s)
		}
		s.Name, s.Tier, s.Sweep = "sweep-"+name, Nightly, &Sweep{Unseat: name == "migrate"}
		all = append(all, s)
		if name == "add" || name == "remove-leader" || name == "migrate" {
			s.Name, s.Sweep = "sweep-"+name+"-elsewhere", &Sweep{Elsewhere: true}
			all = append(all, s)
		}
	}
	return all
}

// trailingID is the ID that the title of a removal ends in.
var trailingID = regexp.MustCompile(` [0-9a-f]{8,16}$`)

// points gives the scenarios of a sweep from its undisturbed playing. One that
// is picked by name is among them if it was come by.
func (s Scenario) points(base Result, seed int64) []Scenario {
	var all []Scenario
	counted := visits{}
	for _, m := range base.Points {
		if !slices.Contains(killed(), m.State) {
			continue
		}
		a := At{Step: trailingID.ReplaceAllString(unstamped(m.Title), ""), State: m.State}
		nth, again := counted.count(a, m)
		if again {
			continue
		}
		a.Nth = nth
		k := s
		k.Sweep, k.like = nil, base.Remains
		k.Name = fmt.Sprintf("%s.%s.%s.%d", s.Name, slug(a.Step), a.State, a.Nth)
		k.Strikes = append(slices.Clone(s.Strikes), Strike{At: a, Fault: fault.KillOperator()})
		if s.Sweep.Unseat {
			k.Strikes = append(k.Strikes, at(afterwards(), fault.Unseat()))
		}
		k.Ending = Ending{MayDie: true}.then(sameAgain) // where he does not, the striker tells why
		if s.Sweep.Elsewhere {
			k.Ending = k.Ending.then(elsewhere + sameAgain)
		}
		all = append(all, k)
	}
	n := s.Sweep.Points
	if n == 0 || n >= len(all) {
		return all
	}
	// One of each of equal parts.
	random := rand.New(rand.NewPCG(uint64(seedOf(seed, s.Name)), 2))
	var some []Scenario
	for i := range n {
		from, to := i*len(all)/n, (i+1)*len(all)/n
		some = append(some, all[from+random.IntN(to-from)])
	}
	return some
}

func slug(title string) string {
	mapped := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '-'
	}, strings.ToLower(title))
	return strings.Trim(regexp.MustCompile("-+").ReplaceAllString(mapped, "-"), "-")
}

// retired is what a CA is called that was put aside, with the moment.
var retired = regexp.MustCompile(`retired-` + stampForm)

// undated gives remains under names without moments.
func undated(remains map[string]string) map[string]string {
	all := map[string]string{}
	for name, left := range remains {
		all[retired.ReplaceAllString(name, "retired")] = left
	}
	return all
}

// differ tells what of two remains differs, one line each.
func differ(want, got map[string]string) []string {
	want, got = undated(want), undated(got)
	var lines []string
	for k, w := range want {
		if g, ok := got[k]; !ok {
			lines = append(lines, fmt.Sprintf("%s is missing, it was %q", k, w))
		} else if g != w {
			lines = append(lines, fmt.Sprintf("%s is %q, undisturbed it is %q", k, g, w))
		}
	}
	for k, g := range got {
		if _, ok := want[k]; !ok {
			lines = append(lines, fmt.Sprintf("%s is left: %q", k, g))
		}
	}
	slices.Sort(lines)
	return lines
}
