//lint:file-ignore ST1005 Patroni is a proper name

package sop

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/patroni"
)

// A running Patroni discovers the members itself, as long as one member that it knows is
// running. A reload does not change its hosts: etcd3.hosts takes effect at the next start. So
// a wrong file may go unnoticed for months.
//
// etcdrill reloads Patroni anyway, the replicas first and the primary last, and checks it
// after each of the two. An unreadable file, or the effect of other changes in it, then shows
// up while an administrator is watching.

// TellPatroni reloads Patroni on a host, with systemctl reload, which sends SIGHUP.
type TellPatroni struct{ Host string }

func (a TellPatroni) String() string { return "reload Patroni on " + a.Host }

// ByHand implements Act.
func (a TellPatroni) ByHand(v View) []string {
	return []string{v.onHost(a.Host, shell.Sprintf("systemctl reload %s", v.hostView(a.Host).patroni().Unit))}
}

// heardWithin is how recently Patroni must have reached etcd. By default, its loop_wait is 10
// s and its ttl is 30 s.
const heardWithin = 60 * time.Second

// lately is how long after an action on a client a rerun still checks the result.
const lately = 5 * time.Minute

// patroniOn returns the status that Patroni on a host reports.
func (v View) patroniOn(name string) (patroni.Member, error) {
	facts, err := v.facts(name)
	if err != nil {
		return patroni.Member{}, err
	}
	r, asked := facts.HTTP[restURL(v, v.hostView(name), "patroni")]
	switch {
	case !asked:
		return patroni.Member{}, fmt.Errorf("Patroni on %s was not queried", name)
	case r.Status == 0:
		return patroni.Member{}, fmt.Errorf("Patroni on %s does not answer: %s", name, short(r.Problem))
	}
	m, err := patroni.ParseMember(r.Body)
	if err != nil {
		return patroni.Member{}, fmt.Errorf("Patroni on %s: status %d: %w", name, r.Status, err)
	}
	return m, nil
}

// A postgresView is the state of a PostgreSQL cluster, as its Patroni instances report it.
type postgresView struct {
	name     string
	taken    time.Time // time of the observation
	hosts    []string  // all hosts: replicas first, the leader last
	leader   string    // host; "" if unknown, or if several claim to be the leader
	timeline int       // the leader's; 0 when unknown
	says     map[string]patroni.Member
	silent   map[string]error // why a host did not respond
	problem  string           // a problem of the cluster as a whole
}

// postgres returns the state of one PostgreSQL cluster.
func (v View) postgres(cluster string) postgresView {
	p := postgresView{name: cluster, taken: v.Taken, says: map[string]patroni.Member{}, silent: map[string]error{}}
	var leaders, wanted []string
	for _, h := range v.Wanted.PostgresOf(cluster) {
		p.hosts = append(p.hosts, h.Host)
		if h.Role == "primary" {
			wanted = append(wanted, h.Host)
		}
		m, err := v.patroniOn(h.Host)
		if err != nil {
			p.silent[h.Host] = err
			continue
		}
		p.says[h.Host] = m
		if m.Leads() && m.Runs() {
			leaders = append(leaders, h.Host)
		}
	}
	switch len(leaders) {
	case 1:
		p.leader = leaders[0]
	case 0:
		p.leader = v.listedLeader(p)
		if p.leader == "" && len(p.says) > 0 {
			p.problem = "there is no leader in " + cluster
		}
	default:
		p.problem = fmt.Sprintf("%s each report being the leader of %s", strings.Join(leaders, " and "), cluster)
	}
	p.timeline = p.says[p.leader].Timeline
	for _, h := range p.hosts {
		if m, ok := p.says[h]; ok && p.problem == "" && (m.Failsafe || m.Unlocked) {
			p.problem = fmt.Sprintf("Patroni on %s does not see the leader key of %s in etcd", h, cluster)
		}
	}
	last := func(h string) bool { return h == p.leader || p.leader == "" && slices.Contains(wanted, h) }
	slices.SortStableFunc(p.hosts, func(a, b string) int {
		switch {
		case last(a) == last(b):
			return 0
		case last(a):
			return 1
		}
		return -1
	})
	return p
}

// listedLeader returns the leader's host according to what the instances have read from etcd.
// The leader's own Patroni may not respond.
func (v View) listedLeader(p postgresView) string {
	for _, h := range p.hosts {
		hv := v.hostView(h)
		if !hv.Reachable() || hv.clusterAsked.Before(hv.Taken) { // the page is of an earlier observation
			continue
		}
		c, err := patroni.ParseCluster(hv.Facts.HTTP[restURL(v, hv, "cluster")].Body)
		if err != nil || c.Leader == "" {
			continue
		}
		for _, l := range c.Members {
			if l.Name != c.Leader {
				continue
			}
			for _, other := range p.hosts {
				if m, ok := p.says[other]; l.Host == other || ok && m.Name == l.Name {
					return other
				}
			}
			if !describedByInventory(v, h) {
				return l.Host // the inventory need not list every database host
			}
		}
	}
	return ""
}

// unlistedInstances warns about the instances of a PostgreSQL cluster that Patroni reports on
// hosts that etcdrill does not know.
func unlistedInstances(v View, p postgresView) (warnings []string) {
	h := v.hostView(p.hosts[0])
	if describedByInventory(v, h.Name) || !usesCluster(v, change{}.of(h.Name, h.patroni())) {
		return nil
	}
	c, _ := patroni.ParseCluster(h.Facts.HTTP[restURL(v, h, "cluster")].Body) // no answer lists no instance
	for _, m := range c.Members {
		if !slices.ContainsFunc(p.hosts, func(name string) bool { return name == m.Host || v.instance(name) == m.Name }) {
			warnings = append(warnings, fmt.Sprintf("Patroni of %s also runs on %s, where its endpoint list is not updated; add that host to the group patroni in the inventory", p.name, m.Host))
		}
	}
	return warnings
}

// postgresClusters returns the names of the PostgreSQL clusters in the inventory.
func (v View) postgresClusters() []string {
	var names []string
	for _, p := range v.Wanted.Postgres {
		names = append(names, p.Cluster)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// patroniRefreshment returns the updates of Patroni's files in one PostgreSQL cluster.
func (v View) patroniRefreshment(c change, p postgresView) (r refreshment) {
	r.warn(PatroniConf, "", unlistedInstances(v, p)...)
	var reloaded []string
	checked := 0
	for _, h := range p.hosts {
		a := c.of(h, v.hostView(h).patroni())
		if !r.take(v, a) {
			continue
		}
		if h == p.leader && len(reloaded) > 0 { // check the replicas before the primary is updated
			r.add(PatroniConf, reloaded, goesOnStep(p, reloaded))
			checked = len(reloaded)
		}
		r.add(PatroniConf, []string{h}, refreshStep(a))
		was, stale := v.Admin.Clients.Patroni[h], isFresh(a)(v) != nil
		switch {
		case !v.unitRuns(h, v.hostView(h).patroni().Unit):
			continue // it reads its file when it starts
		case stale || was.Owed:
			r.add(PatroniConf, []string{h}, Step{ID: StepReloadPatroni, Title: "reload Patroni", Host: h, Also: p.hosts, Act: TellPatroni{h}, Until: wasTold(h, a),
				Needs: []Safeguard{postgresSound(p)}})
			r.needs = append(r.needs, postgresSound(p))
			r.warn(PatroniConf, h, v.pending(h)...)
		case was.Told.IsZero() || v.Taken.Sub(was.Told) > lately:
			continue
		}
		reloaded = append(reloaded, h)
	}
	if len(reloaded) > checked {
		r.add(PatroniConf, reloaded, goesOnStep(p, reloaded))
	}
	return r
}

func (v View) unitRuns(name, unit string) bool {
	facts, err := v.facts(name)
	return err == nil && facts.Units[unit].Runs()
}

// wasTold holds when Patroni's file is up to date, and Patroni has been reloaded since or is
// not running.
func wasTold(name string, a Refresh) Condition {
	return func(v View) error {
		if err := isFresh(a)(v); err != nil {
			return err
		}
		if v.Admin.Clients.Patroni[name].Owed && v.unitRuns(name, v.hostView(name).patroni().Unit) {
			return fmt.Errorf("Patroni on %s has not been reloaded yet", name)
		}
		return nil
	}
}

// goesOnStep returns a step that waits until PostgreSQL is seen to run as before. Patroni
// reads its file at the start of its next loop iteration, up to loop_wait later, and then
// contacts etcd.
func goesOnStep(p postgresView, told []string) Step {
	return Step{ID: StepCheckPostgres, Title: "check that " + p.name + " keeps running", Host: told[len(told)-1], Also: p.hosts, Until: goesOn(p, slices.Clone(told)), Patience: Settling, Longer: heardWithin / 2}
}

// goesOn holds when every Patroni that responded before still responds, with the same leader
// and timeline, and has reached etcd since it was reloaded. The baseline is the leader just
// before the first reload, because no reload can have caused an earlier change.
func goesOn(was postgresView, told []string) Condition {
	return func(v View) error {
		was, is := was, v.postgres(was.name)
		for _, h := range told {
			if at := v.Admin.Clients.Patroni[h]; at.Told.After(was.taken) {
				was.leader, was.timeline = at.Leader, at.Timeline
				break
			}
		}
		if was.leader != "" && is.leader != was.leader {
			return fmt.Errorf("%s was the leader of %s; now the leader is %s", was.leader, was.name, orNone(is.leader))
		}
		for _, h := range was.hosts {
			if _, ok := was.says[h]; !ok {
				continue // it did not respond before, so there is nothing to compare
			}
			if err := is.silent[h]; err != nil {
				return err
			}
			m, hv := is.says[h], v.hostView(h)
			clock := hv.Facts.Clock
			switch {
			case !m.Runs() && was.says[h].Runs():
				return fmt.Errorf("PostgreSQL on %s is %s", h, m.State)
			case m.Unlocked && !was.says[h].Unlocked, m.Failsafe && !was.says[h].Failsafe:
				return fmt.Errorf("Patroni on %s no longer sees the leader key of %s in etcd", h, was.name)
			case was.timeline != 0 && m.Timeline != 0 && m.Timeline != was.timeline && m.Timeline != was.says[h].Timeline:
				return fmt.Errorf("PostgreSQL on %s is on timeline %d, %s was on %d", h, m.Timeline, was.name, was.timeline)
			case !m.Fresh(clock, heardWithin):
				return fmt.Errorf("Patroni on %s last reached etcd %v ago", h, clock.Sub(m.LastSeen).Round(time.Second))
			case !slices.Contains(told, h):
				continue
			}
			reload := v.Admin.Clients.Patroni[h]
			if reload.Owed || reload.Told.IsZero() {
				return fmt.Errorf("Patroni on %s has not been reloaded yet", h)
			}
			if !reload.Applied && !m.LastSeen.IsZero() && !reloadApplied(v, hv, m, reload.Told) {
				return fmt.Errorf("Patroni on %s has not contacted etcd since it was reloaded", h)
			}
		}
		return nil
	}
}

// reloadApplied reports whether Patroni's main loop, which applies a reload, has contacted etcd
// since the reload. A contact that etcdrill's request for /cluster caused counts only after loop_wait.
func reloadApplied(v View, h HostView, m patroni.Member, reloaded time.Time) bool {
	loopWait := patroni.DefaultLoopWait
	if d, err := patroni.ParseDynamic(h.Facts.HTTP[restURL(v, h, "config")].Body); err == nil {
		loopWait = d.LoopWait
	}
	return laterOn(h, h.patroniLooped, reloaded) || laterOn(h, m.LastSeen, reloaded.Add(loopWait))
}

// laterOn reports whether a time that Patroni reports, in whole seconds by its host's clock, is
// after a time of the admin host.
func laterOn(h HostView, reported, than time.Time) bool {
	return reported.After(than.Add(h.Skew).Truncate(time.Second))
}

func (v View) hostView(name string) HostView {
	h, _ := v.Host(name)
	return h
}

// postgresSound checks that the PostgreSQL cluster has a leader and can reach etcd. Only then
// can a later check show whether a reload or restart did harm.
func postgresSound(p postgresView) Safeguard {
	return waivable(Safeguard{Name: "postgres-sound", Show: "patronictl list", Passing: Settling, Also: p.hosts,
		Holds: func(v View) error {
			now := v.postgres(p.name)
			if now.problem == "" {
				return nil
			}
			return &Refusal{Host: p.hosts[len(p.hosts)-1], Found: now.problem, Needed: "a PostgreSQL leader that holds its leader key in etcd", Hint: "repair the PostgreSQL cluster first"}
		}})
}

// pending returns a warning about what a reload would activate besides etcdrill's edit, as far
// as that can be known. It returns nil if a reload is already pending, or if the file has not
// changed since etcdrill last reloaded Patroni.
func (v View) pending(name string) []string {
	h := v.hostView(name)
	content := h.Facts.Files[h.patroni().Path].Content
	sum := sha256.Sum256(content)
	was := v.Admin.Clients.Patroni[name]
	if was.Owed || was.Sum == hex.EncodeToString(sum[:]) {
		return nil
	}
	var seen []string
	m, err := v.patroniOn(name)
	f, ferr := config.ParsePatroni(content)
	if err == nil && ferr == nil {
		c, _ := patroni.ParseCluster(h.Facts.HTTP[restURL(v, h, "cluster")].Body)
		differs := func(what, file, runs string) {
			if file != "" && runs != "" && file != runs {
				seen = append(seen, fmt.Sprintf("%s is %s in the file and %s in the running Patroni", what, file, runs))
			}
		}
		differs("scope", f.Scope, m.Scope)
		differs("name", f.Name, m.Name)
		for _, l := range c.Members {
			if l.Name == m.Name && l.Name != "" {
				host, _, _ := net.SplitHostPort(f.PostgresConnect)
				differs("postgresql.connect_address", host, l.Host)
			}
		}
		if len(m.Pending) > 0 {
			seen = append(seen, "PostgreSQL has a pending restart for "+strings.Join(m.Pending, ", "))
		}
	}
	text := fmt.Sprintf("reloading Patroni on %s also activates any other change made to %s since Patroni last read it; "+
		"Patroni does not report which configuration it has loaded", name, h.patroni().Path)
	if len(seen) > 0 {
		text += ". Known differences: " + strings.Join(seen, "; ")
	}
	return []string{text}
}
