package incident

import (
	"math/rand/v2"
	"slices"
	"strconv"
)

// The values that the events of a life name.
const (
	FirstVersion = "3.6.16"
	NextVersion  = "3.7.3"
	OtherDataDir = "/srv/etcd"
	Backups      = "backups/" // beside the inventory
	LastSnapshot = "last"     // stands for the file that a snapshot event has saved last
)

// DrawLife returns a site, and the episodes of some years. Each episode is a few events that belong together.
func DrawLife(seed uint64) Incident {
	d := drawer{Rand: rand.New(rand.NewPCG(seed, 2))}
	d.Cluster = d.site()
	for i := range d.Members {
		d.members = append(d.members, i)
	}
	for range 3 + d.IntN(4) {
		first := len(d.Events)
		episodes[d.IntN(len(episodes))](&d)
		d.disturb(first)
	}
	return d.Incident
}

// A drawer expects each command to succeed. Where one is refused, later ones may be refused too, which is no harm.
type drawer struct {
	*rand.Rand
	Incident
	members   []int
	passwords int // how many there have been
	isNewer   bool
}

func (d *drawer) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d *drawer) site() Cluster {
	c := Cluster{Members: 3, Layout: Pigsty, New: d.oneIn(2), Root: true, Records: !d.oneIn(4)}
	switch d.IntN(4) {
	case 0: // no TLS, and so no Patroni: the fake one knows only HTTPS
		c.Layout = pick(d.Rand, YAML, Env, Flags)
	case 1:
		c.Installer = 1 + d.IntN(100)
		c.Patroni = true
	default:
		c.Patroni = !d.oneIn(4)
		c.Shared = c.Patroni && d.oneIn(3)
		c.TwoDatabases = c.Patroni && d.oneIn(4)
		c.Unlisted = c.Patroni && !c.Shared && d.oneIn(6)
	}
	c.Auth = d.oneIn(3)
	c.AuthByHand = !c.Auth && d.oneIn(4)
	return c
}

func (d *drawer) add(kind Kind, hosts []int, words ...string) {
	words = slices.DeleteFunc(words, func(word string) bool { return word == "" })
	d.Events = append(d.Events, Event{Kind: kind, Hosts: slices.Clone(hosts), Words: words})
}

// sometimes returns an option, or "".
func (d *drawer) sometimes(option string) string { return pick(d.Rand, option, "", "") }

func (d *drawer) member() []int { return []int{d.members[d.IntN(len(d.members))]} }

func (d *drawer) majority() []int { return d.members[:len(d.members)/2+1] }

// join returns a host that is no member, and counts it as one. The hosts after the fourth have the databases.
func (d *drawer) join() []int {
	for _, host := range []int{3, 2, 1, 0} {
		if !slices.Contains(d.members, host) {
			d.members = append(d.members, host)
			slices.Sort(d.members)
			return []int{host}
		}
	}
	return []int{3}
}

// leave returns a member, and counts it as gone if two others remain.
func (d *drawer) leave() []int {
	host := d.member()
	if len(d.members) > 2 {
		d.members = slices.DeleteFunc(d.members, func(m int) bool { return m == host[0] })
	}
	return host
}

func (d *drawer) newPassword() string {
	d.passwords++
	return "secret-" + strconv.Itoa(d.passwords)
}

// disturb may kill or suspend a command of the last episode, or run it in another way.
func (d *drawer) disturb(first int) {
	var commands []int
	for i := first; i < len(d.Events); i++ {
		if d.Events[i].Kind.IsProcedure() {
			commands = append(commands, i)
		}
	}
	if len(commands) == 0 {
		return
	}
	at := commands[d.IntN(len(commands))]
	e, point := &d.Events[at], 1+d.IntN(pick(d.Rand, 10, 40, 120))
	switch d.IntN(12) {
	case 0, 1:
		e.Kill = point
		d.Events = slices.Insert(d.Events, at+1, Event{Kind: Again})
	case 2:
		e.Kill = point
		d.Events = slices.Insert(d.Events, at+1, Event{Kind: Status})
	case 3:
		e.Suspend = point
		d.Events = slices.Insert(d.Events, at+1, Event{Kind: Again})
	case 4:
		e.FromSecondHost = true
	case 5:
		e.InRunbook = !slices.Contains([]Kind{"apply", "clientEnv", Snapshot, "restore"}, e.Kind)
	}
}
