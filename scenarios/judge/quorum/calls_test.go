package quorum

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// played returns the timeline of a script on the voters A, B and C. Its calls are a given time apart.
// C crashes while the call marked with ! waits to begin, or before the script. The last call stops B
// or removes it.
func played(pace time.Duration, lines []string) Timeline {
	script := Script{Began: at(1)}
	fault := crash("C", 0, 9000)
	var observed []Stop
	members := []Membership{{At: at(0), Voters: []string{"A", "B", "C"}}}
	now := script.Began
	for i, line := range lines {
		now = now.Add(pace)
		line, marked := strings.CutPrefix(line, "!")
		if marked {
			fault.From, fault.Visible = now.Add(-pace/4), now.Add(-pace/8)
		}
		c := Call{Line: line, From: now, By: now}
		for _, host := range members[0].Voters {
			if slices.Contains(strings.Fields(line), host) && !strings.HasPrefix(line, "etcdctl") {
				c.Host = host
			}
		}
		script.Calls = append(script.Calls, c)
		switch seen := now.Add(pace / 2); {
		case i < len(lines)-1:
		case strings.Contains(line, "member remove"):
			members = append(members, Membership{At: seen, Voters: []string{"A", "C"}})
		default:
			observed = append(observed, Stop{Span: Span{seen, seen.Add(3 * time.Second)}, Host: "B", Answered: now.Add(pace / 4)})
		}
	}
	all := Scripts{script}
	return Timeline{Memberships: append(members[:1:1], all.ExplainMemberships(members, observed)...), Stops: all.ExplainStops(observed),
		Faults: []Fault{fault}, End: at(9000)}
}

func TestBlameFollowsFromTheOrderOfCalls(t *testing.T) {
	t.Parallel()
	const (
		restart = "ssh B sudo systemctl restart etcd.service"
		health  = "etcdctl endpoint health"
		task    = "ssh -o ControlPath=/root/.ansible/cp/1 "
	)
	for _, c := range []struct {
		want  Excuse
		calls string
	}{
		{"", restart},
		{LateFault, "!" + restart},
		{"", "!etcdctl member list; " + restart},
		{"", "!ssh A sudo systemctl restart etcd; " + restart},
		{"", health + "; !scp server.key B ; " + restart},
		{"", health + "; !sleep 30; " + restart},
		{"", "!" + health + "; " + restart},
		{"", health + "; !" + health + "; " + restart},
		{LateFault, "scp server.key B ; curl A/health; curl B/health; curl C/health; !" + restart},
		{LateFault, "scp server.key B ; !" + restart}, // it may have checked with a program that is not traced
		{LateFault, "curl C/health; !curl A/health; curl B/health; " + restart},
		{LateFault, "ssh C systemctl is-active etcd; !ssh A systemctl is-active etcd; " + restart},
		{LateFault, "ssh B cp new.conf /etc/etcd; " + health + "; !ssh B sudo bash"},
		{LateFault, health + "; !etcdctl member list; etcdctl member remove b"},
		{"", "!etcdctl member list; etcdctl member remove b"},
		{LateFault, task + "C python; " + task + "A python; !" + task + "B mkdir; " + task + "B python"},
		{"", task + "B python; !" + task + "B python; " + task + "B mkdir; " + task + "B python"},
	} {
		for _, pace := range []time.Duration{10 * time.Millisecond, time.Minute} {
			outages := played(pace, strings.Split(c.calls, "; ")).Outages()
			require.Len(t, outages, 1, c.calls)
			require.Equal(t, c.want, outages[0].Excuse, "%s, with %v between calls", c.calls, pace)
		}
	}
}

// On a busy machine, the script may have made further calls before the monitor notices a stop.
func TestStopThatIsSeenLateBelongsToItsCall(t *testing.T) {
	t.Parallel()
	call := func(seconds float64, line string) Call {
		return Call{Line: line, Host: "B", From: at(seconds), By: at(seconds)}
	}
	s := Scripts{{Began: at(0), Calls: []Call{call(1, "curl B/health"), call(2, "ssh B sudo bash"), call(3, "ssh B rm old"), call(4, "ssh B rm older")}}}
	stops := s.ExplainStops([]Stop{{Span: span(5, 6), Host: "B", Answered: at(2.5)}})
	require.Equal(t, at(1), stops[0].Checked)
}

func TestRemovedMemberMayExitBeforeItsRemovalIsSeen(t *testing.T) {
	s := Scripts{{Began: at(0), Calls: []Call{{Line: "etcdctl member remove b", From: at(5), By: at(5)}}}}
	row := func(name string, exit Stop, removed float64) {
		changes := s.ExplainMemberships([]Membership{voters(0, "AB"), voters(20, "A")}, []Stop{exit})
		require.Equal(t, at(removed), changes[0].At, name)
	}
	row("it exits after the request", stop("B", 6, 30, Stopped), 6)
	row("it was stopped before the request", stop("B", 4, 30, Stopped), 20)
	row("it exits after the others have reported the removal", stop("B", 25, 30, Stopped), 20)
	row("it has never run", stop("B", 6, 30, NeverStarted), 20)
	row("another member exits", stop("A", 6, 30, Stopped), 20)
}

// scriptOf makes call N at second N. The host of an ssh is its first argument.
func scriptOf(lines ...string) Script {
	s := Script{Began: at(0)}
	for i, line := range lines {
		c := Call{Line: line, From: at(float64(i + 1)), By: at(float64(i + 1)), Moment: i + 1}
		if words := strings.Fields(line); words[0] == "ssh" || words[0] == "scp" {
			c.Host = words[1]
		}
		s.Calls = append(s.Calls, c)
	}
	return s
}

func TestWhetherAScriptEndsWithACheck(t *testing.T) {
	const restart = "ssh A systemctl restart etcd"
	row := func(name string, want bool, lines ...string) {
		require.Equal(t, want, scriptOf(lines...).EndsWithCheck(), name)
	}
	row("it makes no call", false)
	row("it checks, and waits", true, restart, "etcdctl endpoint health", "sleep 1")
	row("it lists the members", true, "etcdctl member list")
	row("it restarts after the check", false, "etcdctl endpoint health", restart)
	row("it checks and restarts in one call", false, "ssh A etcdctl endpoint health && systemctl restart etcd")
	row("it lists and adds in one call", false, "ssh A etcdctl member list; etcdctl member add d")
	row("it lists and removes in one call", false, "ssh A etcdctl member list; etcdctl member remove d")
	row("it copies a health check with scp", false, "scp A health.sh")
	row("it copies a health check with sftp", false, "sftp A health.sh")
	row("Ansible runs a task", true, restart, "ssh A python .ansible/task")
	row("Ansible only copies a task", false, restart, "scp A .ansible/python-task")
	row("Ansible only cleans up", false, restart, "ssh A rm -r .ansible/tmp")
}

func stopOfB(seconds float64) Stop {
	return Stop{Span: span(seconds, 60), Host: "B", Answered: at(seconds)}
}

func TestWhichCallHasStoppedAMember(t *testing.T) {
	const stopB = "ssh B systemctl stop etcd"
	row := func(name string, want int, lines ...string) {
		require.Equal(t, want, Scripts{scriptOf(lines...)}.ExplainStops([]Stop{stopOfB(2.5)})[0].Moment, name)
	}
	row("the one that names the stop", 1, stopB, "ssh B ls")
	row("not a stop on another host", 1, "ssh B bash", "ssh A systemctl stop etcd")
	row("not a copy to its host", 1, "ssh B bash", "scp B file")
	row("not a call after the stop", 1, "ssh B bash", "sleep 1", stopB)
	row("a procedure of etcdrill", 1, "etcdrill restart", "sleep 1")
	row("its removal", 1, "etcdctl member remove b", "sleep 1")
	row("a raw command of Ansible", 1, "ssh B -o ansible systemctl stop etcd", "ssh B rm .ansible/tmp")
	row("a task of Ansible", 1, "ssh B python .ansible/task", "ssh B rm .ansible/tmp")
	row("none", 0, "etcdctl endpoint health")

	twice := Scripts{scriptOf(stopB, "ssh B bash")}.ExplainStops([]Stop{stopOfB(1.5), stopOfB(2.5)})
	require.Equal(t, 2, twice[1].Moment, "one call explains only one stop")
}

func TestWhetherAStopIsAReboot(t *testing.T) {
	row := func(name string, want bool, seen Stop, line string) {
		require.Equal(t, want, Scripts{scriptOf(line)}.ExplainStops([]Stop{seen})[0].IsReboot, name)
	}
	row("the script reboots its host", true, stopOfB(2), "ssh B reboot")
	row("the script reboots another host", false, stopOfB(2), "ssh A reboot")
	row("the script stops etcd", false, stopOfB(2), "ssh B systemctl stop etcd")
	row("the lab has seen the host boot", true, reboot("B", 2, 9), "ssh B bash")
}
