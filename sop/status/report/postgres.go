package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A PostgresStatus describes one PostgreSQL cluster that uses etcd, in a Report.
type PostgresStatus struct {
	Name  string   `json:"name"`
	Hosts []string `json:"hosts"`
	// Primary is the host of the primary, or of the standby leader; empty if there is none, or
	// if it is not known.
	Primary  string   `json:"primary,omitempty"`
	VIP      string   `json:"vip,omitempty"`       // empty if there is none, or if it is not known
	VIPHosts []string `json:"vip_hosts,omitempty"` // the hosts that have the VIP
	// WithoutEtcd are the hosts whose Patroni cannot use etcd.
	WithoutEtcd []string `json:"without_etcd,omitempty"`
	// Unanswered are the hosts whose Patroni did not report its state.
	Unanswered []string `json:"unanswered,omitempty"`
	Paused     bool     `json:"paused"`
	// Failsafe is the state of Patroni's failsafe mode: off, on, or active while it keeps the
	// primary running. It is empty if it is not known.
	Failsafe string `json:"failsafe,omitempty"`
	// Activities says what the instance on each host is doing: primary, standby leader, replica, starting,
	// in crash recovery, promoting, stopping, restarting, rewinding, taking a base backup, bootstrapping,
	// stopped, failed, without data, or unknown.
	Activities map[string]string `json:"activities,omitempty"`

	keyHolder      string   // the host that holds the leader key, if it is no primary
	mayHavePrimary bool     // an instance of which that is not known may accept writes
	unusual        []string // describes the instances that are known not to serve

	reportsContact bool // a Patroni reports that it has reached etcd within the last minute

	primaries []string // the hosts that run as the primary
	unchecked []string // the hosts whose Patroni reports no problem, but was not probed
	unread    []string // those of Unanswered that could not be inspected
	keyless   []string // the hosts whose Patroni has no key in this etcd
	hung      []string // those of WithoutEtcd whose loop hangs
	// apiNeedsRoot and apiUnusable are those of Unanswered whose REST API listens, and could not be asked.
	apiNeedsRoot, apiUnusable []string
	// unconfirmed are the hosts whose Patroni shows neither that it uses etcd nor that it has lost it.
	unconfirmed []string
}

// The values of PostgresStatus.Failsafe.
const failsafeOff, failsafeOn, failsafeActive = "off", "on", "active"

func postgresStatuses(v view.View) (all []PostgresStatus) {
	uses := diagnose.EtcdUses(v)
	for _, name := range step.PostgresClusters(v) {
		p := health.PostgresState(v, name)
		if !slices.ContainsFunc(p.Hosts, func(h string) bool { return uses[h] != diagnose.UseUnknown }) {
			continue
		}
		s := PostgresStatus{Name: name, Hosts: slices.Sorted(slices.Values(p.Hosts))}
		for _, h := range s.Hosts {
			s.addPatroni(v, p, v.HostOrZero(h), uses[h])
			if ip := step.VIPOf(v, h); ip != "" && !view.IsLoopback(ip) {
				s.VIP = ip
			}
		}
		s.addPrimary(p)
		s.VIPHosts = slices.DeleteFunc(slices.Clone(s.Hosts), func(h string) bool { return !v.HasAddress(h, s.VIP) })
		all = append(all, s)
	}
	return all
}

// otherClusters returns the names and the hosts of the inventory's clusters that are not among some.
func otherClusters(v view.View, known []PostgresStatus) (others []PostgresStatus) {
	for _, name := range step.PostgresClusters(v) {
		if slices.ContainsFunc(known, func(s PostgresStatus) bool { return s.Name == name }) {
			continue
		}
		s := PostgresStatus{Name: name}
		for _, pg := range v.Wanted.PostgresOf(name) {
			s.Hosts = append(s.Hosts, pg.Host)
		}
		others = append(others, s)
	}
	return others
}

// addPrimary adds what the instances are doing. The holder of the leader key is no primary for that reason.
func (s *PostgresStatus) addPrimary(p health.PostgresView) {
	s.primaries = p.Primaries()
	switch {
	case slices.Contains(s.primaries, p.Leader):
		s.Primary = p.Leader
	case len(s.primaries) == 1:
		s.Primary = s.primaries[0]
	default:
		s.keyHolder = p.Leader
	}
	_, isListed := p.States[s.keyHolder]
	s.mayHavePrimary = s.keyHolder != "" && !isListed
	s.Activities = map[string]string{}
	for _, name := range s.Hosts {
		state := p.States[name]
		s.Activities[name] = string(state.Activity)
		s.mayHavePrimary = s.mayHavePrimary || state.Writes == activity.MayAcceptWrites
		if state.IsDown() || state.EndsByItself() {
			s.unusual = append(s.unusual, name+" is "+state.String())
		}
	}
}

// addPatroni adds what the Patroni on one host reports.
func (s *PostgresStatus) addPatroni(v view.View, p health.PostgresView, h view.HostView, use diagnose.EtcdUse) {
	m, answers := p.Reports[h.Name]
	if !h.Reachable() {
		s.unread = append(s.unread, h.Name)
	}
	if !answers {
		s.Unanswered = append(s.Unanswered, h.Name)
		if obstacle, exists := view.RESTObstacleOf(v, h, h.ManagedPatroni()); obstacle.NeedsRoot {
			s.apiNeedsRoot = append(s.apiNeedsRoot, h.Name)
		} else if exists {
			s.apiUnusable = append(s.apiUnusable, h.Name)
		}
		return
	}
	switch use {
	case diagnose.UseNoKey:
		s.keyless = append(s.keyless, h.Name)
	case diagnose.UseLost:
		s.WithoutEtcd = append(s.WithoutEtcd, h.Name)
	case diagnose.UseLoopHangs:
		s.WithoutEtcd = append(s.WithoutEtcd, h.Name)
		s.hung = append(s.hung, h.Name)
	case diagnose.UseUnconfirmed:
		s.unconfirmed = append(s.unconfirmed, h.Name)
	case diagnose.UseNotProbed, diagnose.UseUnknown:
		s.unchecked = append(s.unchecked, h.Name)
	}
	s.Paused = s.Paused || m.Paused
	if !m.LastSeen.IsZero() && m.Fresh(h.Facts.Clock, health.MaxPatroniSilence) {
		s.reportsContact = true
	}
	page := h.Facts.HTTP[v.PatroniRESTURL(h, "config")]
	config := dcs.ParseConfig(page.Body)
	switch {
	case m.Failsafe:
		s.Failsafe = failsafeActive
	case s.Failsafe != "" || page.Status != 200 || config == nil: // Patroni needs etcd for this page
	case config.IsOn("failsafe_mode"):
		s.Failsafe = failsafeOn
	default:
		s.Failsafe = failsafeOff
	}
}

// isNormal reports whether there is nothing to notice about the cluster.
func (s PostgresStatus) isNormal() bool {
	return s.Primary != "" && (s.VIP == "" || slices.Equal(s.VIPHosts, []string{s.Primary})) &&
		len(s.WithoutEtcd)+len(s.Unanswered)+len(s.unconfirmed)+len(s.keyless)+len(s.unusual) == 0 && !s.Paused && s.Failsafe != failsafeActive
}

func (s PostgresStatus) text() string {
	var parts []string
	add := func(applies bool, text string) {
		if applies {
			parts = append(parts, text)
		}
	}
	switch {
	case len(s.primaries) > 1:
		parts = append(parts, "SEVERAL PRIMARIES: "+strings.Join(s.primaries, ", "))
	case s.Primary != "":
		parts = append(parts, "primary "+s.Primary)
	case s.mayHavePrimary:
		parts = append(parts, "primary not known")
	default:
		parts = append(parts, "NO PRIMARY")
	}
	add(s.keyHolder != "", s.keyHolder+" holds the leader key")
	parts = append(parts, s.unusual...)
	add(s.VIP != "" && len(s.VIPHosts) > 0, "VIP "+s.VIP+" on "+strings.Join(s.VIPHosts, ", "))
	add(s.VIP != "" && len(s.VIPHosts) == 0, "VIP "+s.VIP+" not found on any host")
	inDoubt := len(s.WithoutEtcd) + len(s.unchecked) + len(s.unconfirmed) + len(s.keyless)
	answering := slices.DeleteFunc(slices.Clone(s.Hosts), func(h string) bool { return slices.Contains(s.Unanswered, h) })
	reaches := "Patroni reaches etcd"
	if len(s.Unanswered) > 0 {
		reaches += " on " + strings.Join(answering, ", ")
	}
	add(inDoubt == 0 && len(answering) > 0, reaches)
	add(len(s.unconfirmed) > 0, "Patroni has not recently seen a leader key on "+strings.Join(s.unconfirmed, ", "))
	add(len(s.WithoutEtcd) == 0 && len(s.unchecked) > 0, "Patroni's access to etcd not checked")
	lockedOut := slices.DeleteFunc(slices.Clone(s.WithoutEtcd), func(name string) bool { return slices.Contains(s.hung, name) })
	add(len(lockedOut) > 0, "Patroni cannot use etcd on "+strings.Join(lockedOut, ", "))
	add(len(s.hung) > 0, "Patroni's loop hangs on "+strings.Join(s.hung, ", "))
	add(len(s.keyless) > 0, "Patroni has no key in this etcd on "+strings.Join(s.keyless, ", "))
	explained := slices.Concat(s.unread, s.apiNeedsRoot, s.apiUnusable)
	silent := slices.DeleteFunc(slices.Clone(s.Unanswered), func(h string) bool { return slices.Contains(explained, h) })
	add(len(s.apiNeedsRoot) > 0, "Patroni was not asked on "+strings.Join(s.apiNeedsRoot, ", ")+", because that needs -sudo")
	add(len(s.apiUnusable) > 0, "Patroni's REST API cannot be used on "+strings.Join(s.apiUnusable, ", "))
	add(len(silent) > 0, "Patroni does not answer on "+strings.Join(silent, ", "))
	add(len(s.unread) > 0, strings.Join(s.unread, ", ")+" not inspected")
	add(s.Paused, "paused")
	add(s.Failsafe != "", "failsafe mode "+s.Failsafe)
	return statusLine("", "PostgreSQL "+s.Name+": "+strings.Join(parts, "; "))
}

// postgresText has a line for each cluster. Of many, it only counts the normal ones unless verbose is set.
func (s Report) postgresText(verbose bool, alike alikeClusters) string {
	var b strings.Builder
	omitted := 0
	for _, p := range s.Postgres {
		isPlain := p.isNormal() && len(alike.others[p.Name]) == 0
		switch {
		case alike.isCounted[p.Name]:
		case !verbose && len(s.Postgres) > view.ManyClusters && isPlain:
			omitted++
		default:
			b.WriteString(p.text() + alike.othersText(p.Name))
		}
	}
	for _, p := range s.uninspected {
		if others := alike.othersText(p.Name); others != "" {
			b.WriteString(statusLine("", "PostgreSQL "+p.Name+" on "+strings.Join(p.Hosts, ", ")+": its state is not known") + others)
		}
	}
	if omitted > 0 {
		b.WriteString(statusLine("", fmt.Sprintf("PostgreSQL: %s with a primary and no known problem; -verbose lists them", textfmt.Pluralize(omitted, "cluster"))))
	}
	return b.String()
}
