package recovery

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Each choice is written as what it keeps, the hosts that it waives, and what it loses.
func TestTheChoicesOfAPrimary(t *testing.T) {
	row := viewtest.RowsOf(t, func(p Paused) (all []string) {
		for _, c := range p.Choices() {
			waivers := strings.Join(c.Commands[len(c.Commands)-1].WaiversOf, ",")
			all = append(all, c.Keeps+"|"+strings.ReplaceAll(waivers, "postgres-leader:", "")+"|"+c.Loses)
		}
		return all
	})
	of := func(instances ...Instance) Paused { return pausedWith(scopeOf("", instances...), view.Pause{}) }
	silent, lagging := instance("a silent", 0, 0), instance("c stopped replica", 1, 5)
	best, tagged := instance("b stopped replica", 1, 9), instance("b stopped replica nofailover", 1, 9)
	const keepAll, ofA = "all rows||", "any rows that only a has"

	row("there is no doubt", of(best, lagging), nil)
	row("it is waived", pausedWith(scopeOf("", silent, best), view.Pause{}, givingUp("a")...), nil)
	row("a host is silent", of(silent, best, lagging), []string{keepAll, "b on b|a|" + ofA})
	withTag := []string{keepAll, "b on b|a|" + ofA, "c on c|a,b|" + ofA + "; the last 4 B of the WAL of b"}
	row("and the best replica has nofailover", of(silent, tagged, lagging), withTag)
	row("and one waiver was given", pausedWith(scopeOf("", silent, tagged, lagging), view.Pause{}, givingUp("a")...), withTag)
	row("and the silent host is excused", pausedWith(scopeOf("", silent, tagged, lagging), view.Pause{Excused: []string{"a"}}),
		[]string{keepAll, "b on b||" + ofA, "c on c|b|" + ofA + "; the last 4 B of the WAL of b"})
	row("a lagging replica has nofailover", of(silent, best, instance("c stopped replica nofailover", 1, 5)),
		[]string{keepAll, "b on b|a|" + ofA})
	row("two have diverged", of(instance("a stopped primary", 1, 9), instance("b stopped primary", 2, 9)),
		[]string{"b on b|a|the rows that only a has", "a on a|b|the rows that only b has"})
	row("one is behind, with other records", of(instance("a stopped primary", 1, 9), instance("b stopped replica diverged", 1, 5)),
		[]string{"a on a|b|the rows that only b has", "b on b|a|the rows that only a has"})
	row("all are behind the snapshot", pausedWith(scopeOf("", lagging), ledInSnapshot("c", 1, 9)), []string{
		keepAll, "c on c|shop|the WAL that c had when the snapshot was taken, as in a point-in-time recovery",
	})
}

func TestTheWaiversOfAChoiceLeadToItsInstance(t *testing.T) {
	scope := scopeOf("", instance("a stopped primary", 1, 9), instance("b stopped primary", 2, 9), instance("c silent", 0, 0))
	choices := pausedWith(scope, view.Pause{}).Choices()
	require.Len(t, choices, 2)
	for _, c := range choices {
		p := pausedWith(scope, view.Pause{}, c.Commands[len(c.Commands)-1].WaiversOf...)
		require.Equal(t, c.Keeps, p.Primary.String())
		require.True(t, p.IsChosen(p.Primary))
		require.Contains(t, c.Commands[0].Shell, "cp -aLT", "the other one is saved first")
		require.NotEqual(t, p.Primary.Host, c.Commands[0].Host)
	}
}

func TestTheListOfInstancesShowsTheLag(t *testing.T) {
	scope := scopeOf("", instance("a silent", 0, 0), instance("b stopped replica nofailover", 1, 9), instance("c stopped replica", 1, 5))
	require.Equal(t, []string{
		"a on a: unknown, because silent",
		"b on b: replica that may be running, timeline 1, at 0/9; its tags forbid a promotion",
		"c on c: replica that may be running, timeline 1, at 0/5; 4 B behind b",
	}, pausedWith(scope, view.Pause{}).Describe())
}

func TestWhenALagIsKnown(t *testing.T) {
	row := viewtest.RowsOf(t, func(pair [2]Instance) string {
		lag, _ := pair[0].lagBehind(pair[1])
		return lag
	})
	behind, ahead := instance("a stopped replica", 1, 5), instance("b stopped replica", 1, 9)
	row("it is behind", [2]Instance{behind, ahead}, "4 B")
	row("its end is not known", [2]Instance{instance("a stopped replica uninspected", 1, 5), ahead}, "")
	row("that of the other is not", [2]Instance{behind, instance("b stopped replica uninspected", 1, 9)}, "")
	row("the other is another database", [2]Instance{behind, instance("b stopped replica foreign", 1, 9)}, "")
}

func TestOnlyARunningPatroniHasToReloadItsTags(t *testing.T) {
	require.Contains(t, tagsForbidPromotion.commands(instance("b running replica", 1, 9))[0].Shell, " reload ")
	require.Empty(t, tagsForbidPromotion.commands(instance("b stopped replica", 1, 9)))
	require.Empty(t, patroniFileIsUnusable.commands(instance("b running replica", 1, 9)))
}
