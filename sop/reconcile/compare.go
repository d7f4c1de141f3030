package reconcile

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Kind is a group of differences that one command removes.
type Kind string

// The kinds of differences.
const (
	Cluster        Kind = "cluster" // there is none
	Passwords      Kind = "passwords"
	Addresses      Kind = "addresses"
	Members        Kind = "members"
	Settings       Kind = "settings" // with ports, directories and names
	Version        Kind = "version"
	Certificates   Kind = "certificates"
	Authentication Kind = "authentication"
	Endpoints      Kind = "endpoints"
	Drifted        Kind = "drift" // it has no command; see Drift
)

// A Difference is one way in which the cluster is not as the inventory says.
type Difference struct {
	Text string `json:"text"` // for people; it has no password
	// Goal identifies it for as long as any part of it remains. It is empty for a difference that the commands
	// themselves cause while they run.
	Goal string `json:"goal,omitempty"`
}

// A Change is a built-in command, with the differences that it removes.
type Change struct {
	Kind        Kind         `json:"kind"`
	Differences []Difference `json:"differences"`
	Command     []string     `json:"command"`
}

// A Comparison is what separates a cluster from its inventory.
type Comparison struct {
	Changes []Change `json:"changes"` // in the order in which they run
	// Joining are the inventory's hosts that have no voter. Leaving are the hosts of the members that it lacks.
	Joining []string `json:"joining,omitempty"`
	Leaving []string `json:"leaving,omitempty"`
}

// Asks adds what Compare reads to a scope. The subjects of that scope have to be the LeavingHosts.
func Asks(s *view.Scope) { s.Auth = true }

// Compare returns the changes that make the cluster match the inventory. A variable that the inventory does not
// set is no difference. If there is no cluster, it refuses, unless it may create one.
func Compare(v view.View, mayCreate bool) (Comparison, error) {
	if !v.Exists() {
		return compareWithoutCluster(v, mayCreate)
	}
	c := Comparison{Joining: joiningHosts(v), Leaving: LeavingHosts(v)}
	members, settings, version := memberChange(v, c), settingsChange(v), versionChange(v)
	middle := []Change{members, settings, version}
	if mustPrepareMembers(v, c) {
		middle = []Change{settings, version, members}
	}
	all := slices.Concat(
		[]Change{addressChange(v), passwordChange(v)}, // every other command needs all voters, and a login
		middle,
		[]Change{certificateChange(v), authenticationChange(v)}, // 3.4 cannot be upgraded with authentication
	)
	c.Changes = slices.DeleteFunc(all, Change.isEmpty)
	if !c.Has(Addresses) && !c.Has(Members) && !c.Has(Settings) { // their commands update the lists too
		c.Changes = slices.DeleteFunc(append(c.Changes, endpointChange(v)), Change.isEmpty)
	}
	return c, nil
}

// mustPrepareMembers reports whether the present members have to change before a host can join. Otherwise the
// members change first: that replaces a dead one, adds votes for the restarts, and restarts no member that leaves.
func mustPrepareMembers(v view.View, c Comparison) bool {
	needsQuota := guard.QuotaHasHeadroom().Holds(v) != nil
	return len(c.Joining) > 0 && (changesMinorVersion(v) || changesPorts(v) || needsQuota)
}

func compareWithoutCluster(v view.View, mayCreate bool) (Comparison, error) {
	refusal := guard.RefuseNoCluster(v, advice.Say("apply repairs and restores nothing; for the commands that do: %s. ",
		advice.StatusAsRoot()).Add("If these hosts have never had a cluster, add -create"))
	if !mayCreate || len(view.HostsShowingEtcd(v)) > 0 || len(view.Outsiders(v)) > 0 {
		return Comparison{}, refusal
	}
	create := advice.Run(advice.TargetCreateCluster).WithValue(advice.FlagClean, "false")
	if v.Wanted.RootPassword != "" {
		create = create.With(advice.FlagAuth)
	}
	none := Difference{Text: "none on " + plan.JoinFirstFew(wantedHosts(v)), Goal: "create"}
	return Comparison{Changes: []Change{newChange(Cluster, create, none)}}, nil
}

func newChange(kind Kind, command advice.Command, differences ...Difference) Change {
	return Change{Kind: kind, Differences: differences, Command: command.Words()}
}

func (c Change) isEmpty() bool { return len(c.Differences) == 0 }

// CommandLine is the command as a user would type it.
func (c Change) CommandLine() string { return advice.QuoteWords(c.Command) }

// Text lists the differences.
func (c Change) Text() string {
	var texts []string
	for _, d := range c.Differences {
		texts = append(texts, d.Text)
	}
	return strings.Join(texts, "; ")
}

// Has reports whether there are differences of a kind.
func (c Comparison) Has(kind Kind) bool { return c.index(kind) >= 0 }

func (c Comparison) index(kind Kind) int {
	return slices.IndexFunc(c.Changes, func(change Change) bool { return change.Kind == kind })
}

// Uncovered returns the differences of a later comparison that the commands of c were not chosen for. They are due
// to somebody else's change of the site.
func (c Comparison) Uncovered(later Comparison) (texts []string) {
	if c.Has(Cluster) { // a cluster that is half created differs in any way
		return nil
	}
	goals := map[string]bool{"": true}
	for _, change := range c.Changes {
		for _, d := range change.Differences {
			goals[d.Goal] = true
		}
	}
	for _, change := range later.Changes {
		if change.Kind == Passwords && c.Has(Authentication) { // enableAuth changes them after it has enabled that
			continue
		}
		for _, d := range change.Differences {
			if !goals[d.Goal] {
				texts = append(texts, d.Text)
			}
		}
	}
	return texts
}

// A tally collects the hosts that have the same difference.
type tally struct {
	order []Difference
	hosts map[Difference][]string
}

func (t *tally) add(host string, d Difference) {
	if t.hosts == nil {
		t.hosts = map[Difference][]string{}
	}
	if t.hosts[d] == nil {
		t.order = append(t.order, d)
	}
	t.hosts[d] = append(t.hosts[d], host)
}

// differences names the hosts of each difference, unless it is on all of them.
func (t *tally) differences(all []string) (found []Difference) {
	for _, d := range t.order {
		if hosts := t.hosts[d]; !slices.Equal(hosts, all) {
			d.Text += " on " + plan.JoinFirstFew(hosts)
		}
		found = append(found, d)
	}
	return found
}
