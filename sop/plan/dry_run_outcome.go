package plan

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// resultText is the result of a dry run. Under it is what the deciding safeguards have found. It
// names each of them once.
func resultText(checks []failedCheck) string {
	deciding, _ := splitDeciding(checks)
	names := safeguardsOf(deciding)
	result := checksResult(checks)
	if len(names) > 1 {
		result = resultNaming("these safeguards", checks)
	}
	text := textfmt.WrapText("result: ", "  ", textfmt.Plain(result, false))
	for _, name := range names {
		var found []advice.Note
		for _, c := range deciding {
			if c.safeguard.Name == name {
				found = append(found, c.findings()...)
			}
		}
		lines := textfmt.Plain(ShortenRPCErrors(strings.Join(advice.NoteTexts(found), "\n")), false)
		for i, line := range textfmt.Lines(lines) {
			switch {
			case len(names) == 1:
				text += textfmt.WrapText("  ! ", "    ", line)
			case i == 0:
				text += textfmt.WrapText("  ! "+name+": ", "      ", line)
			default:
				text += textfmt.WrapText("    ", "      ", line)
			}
		}
	}
	return text
}

// reloadsText continues the line of the restarts with the reloads of Patroni.
func reloadsText(steps []markedStep) string {
	var hosts []string
	var condition string
	for _, s := range steps {
		if KindOf(s.Act) != ActReloadPatroni {
			continue
		}
		hosts = textfmt.AppendNew(hosts, HostOfAct(s.Act))
		if s.mark == markUnknown {
			condition = " if its file is edited"
		}
	}
	if len(hosts) == 0 {
		return ""
	}
	return "; Patroni is reloaded on " + JoinFirstFew(hosts) + condition +
		", which also activates any other change in its file"
}

// interruptedServices lists the services that some steps restart, and those that they leave stopped.
func interruptedServices(steps []Step, v view.View) (restarts, stops string) {
	type service struct{ name, host string }
	var order []service
	runsAgain := map[service]bool{}
	for _, unit := range EffectsIn[ChangesUnit](steps, v) {
		s := service{strings.TrimSuffix(unit.Unit, ".service"), unit.Host}
		if unit.IsEtcd {
			s.name = "etcd"
		}
		_, wasInterrupted := runsAgain[s]
		if unit.EndsProcess() && !wasInterrupted {
			order = append(order, s)
		}
		if unit.EndsProcess() || (unit.Starts() && wasInterrupted) {
			runsAgain[s] = unit.Starts()
		}
	}
	list := func(again bool) string {
		var names []string
		hostsOf := map[string][]string{}
		for _, s := range order {
			if runsAgain[s] == again {
				names = textfmt.AppendNew(names, s.name)
				hostsOf[s.name] = append(hostsOf[s.name], s.host)
			}
		}
		for i, name := range names {
			names[i] += " on " + JoinFirstFew(hostsOf[name])
		}
		return strings.Join(names, "; ")
	}
	return list(true), list(false)
}

// postgresEffect says what some steps mean for the PostgreSQL clusters that use etcd.
func postgresEffect(v view.View, steps []Step, checks []failedCheck) string {
	var clusters []string
	for _, p := range v.Wanted.Postgres {
		clusters = textfmt.AppendNew(clusters, p.Cluster)
	}
	if len(clusters) == 0 {
		return "no Patroni is known to use this cluster"
	}
	has := func(kind ActKind) bool {
		return slices.ContainsFunc(steps, func(s Step) bool { return KindOf(s.Act) == kind })
	}
	const noFailover = "etcd loses its quorum, so no failover is possible"
	const demotion = "; without failsafe mode, Patroni demotes the primary if that outlasts its retry_timeout"
	var effect string
	switch {
	case slices.Contains(safeguardsOf(checks), safeguard.DependentUnits):
		effect = "its units depend on etcd's, and would go down with it"
	case !v.Votes().HasQuorum():
		effect = "no failover is possible until etcd has a quorum"
	case !EndsQuorum(steps, v) && len(vacatedHosts(steps, v)) > 0:
		effect = "etcd keeps its quorum; a switchover moves each primary away from " + JoinFirstFew(vacatedHosts(steps, v)) +
			", and ends its sessions"
	case !EndsQuorum(steps, v):
		effect = "etcd keeps its quorum; a run checks that the primary stays"
	case has(ActPausePatroni) || arePrimariesPaused(v):
		effect = noFailover + "; a paused Patroni keeps its primary running"
	default:
		effect = noFailover + demotion
	}
	if has(ActEnableAuth) {
		effect += "; Patroni has to log in from then on"
	}
	if has(ActStartPostgres) || has(ActWriteLeaderKeys) {
		effect += "; if no primary runs, the instance with the newest data becomes the primary"
	}
	return JoinFirstFew(clusters) + ": " + effect
}

// arePrimariesPaused reports whether the primary of each PostgreSQL cluster reports a pause.
func arePrimariesPaused(v view.View) bool {
	isPaused := map[string]bool{}
	for _, p := range v.Wanted.Postgres {
		status, _ := v.PatroniStatusOn(p.Host) // it is zero without an answer
		if v.PostgresStateOn(p.Host).Leads() {
			isPaused[p.Cluster] = status.Paused
		}
	}
	for _, p := range v.Wanted.Postgres {
		if !isPaused[p.Cluster] {
			return false
		}
	}
	return true
}

// vacatedHosts returns the hosts from which some steps move each primary.
func vacatedHosts(steps []Step, v view.View) (hosts []string) {
	for _, move := range EffectsIn[MovesPrimary](steps, v) {
		hosts = textfmt.AppendNew(hosts, move.From)
	}
	return hosts
}
