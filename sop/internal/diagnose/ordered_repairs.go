package diagnose

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
)

// keepReturnOrder adapts the findings of a rule about clients that cannot use etcd. Whatever their commands
// repair, the Patronis that lack rows are stopped before them, and started once there is a leader.
func (s siteClients) keepReturnOrder(all []advice.Finding) {
	// The report joins the commands of the findings that offer the same decision.
	type decision struct{ keeps, onlyIf string }
	repairs := map[decision][]repairPart{}
	remedies := make([]advice.Remedy, len(all))
	choices := make([]advice.Choices, len(all))
	for i, f := range s.sortByPrecedence(all) {
		remedies[i] = f.Remedy()
		choices[i] = f.Choices()
		c := s.withFile(f.Host, f.Client.File)
		add := func(d decision, commands *[]advice.Command) {
			if needsOrder(*commands) {
				repairs[d] = append(repairs[d], repairPart{c, commands})
			}
		}
		add(decision{onlyIf: f.Condition()}, &remedies[i].Commands)
		for n, choice := range choices[i] {
			add(decision{choice.Keeps, choice.OnlyIf}, &choices[i][n].Commands)
		}
		if f.Severity != advice.SeverityInfo {
			all[i].Add(s.returnOrderOf(c).caution())
		}
	}
	for _, parts := range repairs {
		s.holdBackDuring(parts)
	}
	for i := range all {
		all[i].Advise(remedies[i], choices[i])
	}
}

// needsOrder is false for status, which changes nothing, and for enableAuth, which keeps the order itself.
func needsOrder(commands []advice.Command) bool {
	return slices.ContainsFunc(commands, func(c advice.Command) bool {
		return !c.Calls(advice.TargetStatus, advice.TargetEnableAuth)
	})
}

// A repairPart has the commands for one client.
type repairPart struct {
	client   siteClient
	commands *[]advice.Command
}

func hasCommand(commands []advice.Command, wanted advice.Command) bool {
	return slices.ContainsFunc(commands, func(c advice.Command) bool { return reflect.DeepEqual(c, wanted) })
}

// holdBackDuring puts the stops before the first part of a repair, and the starts after the last.
func (s siteClients) holdBackDuring(parts []repairPart) {
	var stops, starts []advice.Command
	for _, part := range parts {
		c := part.client
		order := s.returnOrderOf(c)
		haveUnits := c.Unit != "" && order.first.Unit != ""
		if !order.holdsBack(c) || !haveUnits || hasCommand(*part.commands, c.restartUnderLeader()) {
			continue
		}
		if start := order.first.systemctl("start"); !order.first.row.Process.IsPresent() && !hasCommand(starts, start) {
			starts = append(starts, start)
		}
		stops = append(stops, c.systemctl("stop"))
		starts = append(starts, c.restartUnderLeader())
	}
	first := *parts[0].commands
	last := *parts[len(parts)-1].commands
	for _, part := range parts { // equal parts stay equal, so that they are printed once
		own := *part.commands
		if areSame(own, first) {
			*part.commands = slices.Concat(stops, *part.commands)
		}
		if areSame(own, last) {
			*part.commands = slices.Concat(*part.commands, starts)
		}
	}
}

// caution is empty if any order is safe.
func (o returnOrder) caution() string {
	const risk = " has to reach etcd first, or another may be promoted without the last rows."
	switch first := "Patroni on " + o.first.host.Name; {
	case len(o.heldBack) == 0 && o.doubt == "":
		return ""
	case o.first.Path == "":
		return "The Patroni with the newest data" + risk + " Stop the others until it leads."
	case o.doubt != "":
		return first + risk + " Its data only seems to be the newest: " + o.doubt + "."
	default:
		return first + risk
	}
}

// sortByPrecedence orders findings as their clients have to get etcd back: a primary or the instance with the
// newest data comes first, and then the others by their WAL. vip-manager comes last.
func (s siteClients) sortByPrecedence(all []advice.Finding) []advice.Finding {
	type rank struct {
		class int
		wal   uint64
	}
	ranks := map[clientFile]rank{}
	for _, f := range all {
		c := s.withFile(f.Host, f.Client.File)
		order := s.returnOrderOf(c)
		r := rank{class: 1, wal: s.walOf(c)}
		switch {
		case c.Kind != clients.Patroni:
			r = rank{class: 3}
		case order.holdsBack(c):
			r.class = 2
		case c.row.Status.Leads(), order.first.is(c):
			r = rank{class: 0}
		}
		ranks[clientFile{f.Host, f.Client.File}] = r
	}
	slices.SortStableFunc(all, func(a, b advice.Finding) int {
		first, second := ranks[clientFile{a.Host, a.Client.File}], ranks[clientFile{b.Host, b.Client.File}]
		return cmp.Or(cmp.Compare(first.class, second.class), cmp.Compare(second.wal, first.wal))
	})
	return all
}
