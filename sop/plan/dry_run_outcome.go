package plan

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// outcomeText returns the last lines of a dry run. They follow from the plan's actions alone.
func (p Plan) outcomeText(v view.View, stages [][]markedStep, checks []failedCheck) string {
	steps := slices.DeleteFunc(slices.Concat(stages...), func(s markedStep) bool { return s.mark == markDone })
	var open []Step
	var listed []Act
	for _, s := range steps {
		open = append(open, s.Step)
		if s.Act != nil && s.possibleRestart() == "" {
			listed = append(listed, s.Act)
		}
	}
	restarts, stops := interruptedServices(listed)
	var b strings.Builder
	for _, row := range [][2]string{
		{"restarts: ", textfmt.OrNone(restarts) + reloadsText(steps)},
		{"may restart: ", possibleRestarts(steps)},
		{"stops: ", stops},
		{"PostgreSQL: ", postgresEffect(v, open, checks)},
		{"root would add: ", whatRootAdds(steps, checks)},
	} {
		if row[1] != "" {
			b.WriteString(textfmt.WrapText(row[0], "  ", textfmt.Plain(row[1], false)))
		}
	}
	return b.String() + resultText(checks)
}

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

// SystemctlOf returns the call of systemctl that an action makes, if any.
func SystemctlOf(a Act) (call host.Systemctl, isClient bool) {
	if client, ok := a.(RestartClient); ok {
		call, _ = client.Act.(host.Systemctl)
		return call, true
	}
	if TakesDown(a) {
		return host.Systemctl{Verb: host.Restart}, false
	}
	on, _ := a.(On)
	call, _ = on.Act.(host.Systemctl)
	return call, KindOf(a) == ActSystemctl
}

// interruptedServices lists the services that some actions restart, and those that they leave stopped.
func interruptedServices(acts []Act) (restarts, stops string) {
	type service struct{ name, host string }
	var order []service
	runsAgain := map[service]bool{}
	for _, a := range acts {
		call, isClient := SystemctlOf(a)
		s := service{"etcd", HostOfAct(a)}
		if isClient {
			s.name = strings.TrimSuffix(call.Unit, ".service")
		}
		_, wasInterrupted := runsAgain[s]
		interrupts := call.Verb == host.Stop || call.Verb == host.Restart
		if interrupts && !wasInterrupted {
			order = append(order, s)
		}
		if interrupts || call.Verb == host.Start && wasInterrupted {
			runsAgain[s] = call.Verb != host.Stop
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
