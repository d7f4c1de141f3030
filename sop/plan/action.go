package plan

import (
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An Act is an action: one change, described as a value. It refers to hosts and files,
// never to IDs that are not known yet. The Runner resolves it against a fresh View just
// before it executes it.
type Act interface {
	// String describes the action, in the imperative and in lower case.
	String() string
	// ByHand returns the equivalent manual commands, for the admin host unless a line says
	// otherwise.
	ByHand(v view.View) []string
	// Effects returns all that the action may change. Rules, dry runs and rehearsals go by them.
	Effects(v view.View) []Effect
	traits() ActionTraits
}

// On executes an action that needs only the host.
type On struct {
	Host string
	Act  host.Act
}

func (a On) String() string { return a.Act.String() + " on " + a.Host }

// ByHand implements Act.
func (a On) ByHand(v view.View) []string {
	act := a.Act
	if w, writes := act.(host.WriteFile); writes && w.KeepAccess {
		if f := v.HostOrZero(a.Host).Facts.Files[w.Path]; f.Exists && f.Owner != "" {
			w.Owner, w.Group, w.Mode = f.Owner, f.Group, f.Mode
			act = w
		}
	}
	var lines []string
	for _, c := range act.Commands() {
		lines = append(lines, CommandOnHost(v, a.Host, c))
	}
	return lines
}

// Effects implements Act.
func (a On) Effects(v view.View) []Effect { return hostEffects(v, a.Host, a.Act) }

func (a On) traits() ActionTraits {
	t := hostActionTraits(a.Act)
	t.Host, t.ChangesHost = a.Host, true
	return t
}

// CommandOnHost returns what to type on the admin host to run a line as root on a host, with the
// inventory's SSH and sudo settings. The values in line must be quoted: see package shell.
func CommandOnHost(v view.View, name, line string) string {
	spec, err := ssh.SpecOf(v.Spec(name))
	if err != nil { // reported when the host is contacted
		spec = ssh.Spec{Addr: name, Become: true}
	}
	return spec.ByHand(line)
}

// An Outcome classifies the response to a membership call. A call without a response is
// Unknown: the member list then decides, and the call is not repeated blindly.
type Outcome int

// The outcomes.
const (
	Applied   = Outcome(etcdclient.Applied)   // the change was made, now or earlier
	Rejected  = Outcome(etcdclient.Rejected)  // not made, and a retry will not help
	Postponed = Outcome(etcdclient.Postponed) // not made; it can be retried
	Unknown   = Outcome(etcdclient.Unknown)   // may or may not have been made
)

// Judge classifies the response to a membership call.
func Judge(err error) Outcome { return Outcome(etcdclient.Judge(err)) }

// JudgeEtcdError classifies the response to any call other than a membership call.
func JudgeEtcdError(err error) Outcome { return Outcome(etcdclient.JudgeAnswer(err)) }

// RestartClient restarts a client's unit. The engine takes an On for any unit but the usual
// ones as an action on etcd.
type RestartClient struct{ On }

// Effects implements Act.
func (a RestartClient) Effects(view.View) []Effect {
	call, _ := a.Act.(host.Systemctl)
	return []Effect{ChangesUnit{Host: a.Host, Unit: call.Unit, Verb: call.Verb}}
}

func (a RestartClient) traits() ActionTraits {
	return ActionTraits{Kind: ActSystemctl, Host: a.Host, ChangesHost: true, FilesOnly: true}
}
