package advice

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
)

// An admin host without the cluster's CA or a client certificate can often get them from the
// members' hosts. etcdrill only prints the commands for that. It recognizes a CA's key by its
// file name, and never reads it.

// A CredentialSource is a member's host.
type CredentialSource struct {
	Host         string
	Installation *member.Installation
	Facts        host.Facts
}

// A RemoteFile is a file to copy from a host to the admin host.
type RemoteFile struct {
	Source   CredentialSource
	From, To string
}

// A Command is one command of a remedy: a call of etcdrill, or a shell command on a host
// or on the admin host.
type Command struct {
	// These describe a call of etcdrill. FormatCall turns them into text.
	Target    TargetName // empty if the advice is no call
	Operands  []string
	flags     []callFlag
	WaiversOf []string // safeguards
	reason    string   // for the waivers
	Group     string   // of the inventory; empty for the one that the caller has selected

	Host, Shell string
	Input       string      // a file on the admin host that is the standard input of Shell on Host
	Output      string      // a file on the admin host that gets the standard output of Shell on Host
	OnSomeHosts bool        // Shell is for the hosts that the text around it names
	Copy        *RemoteFile // instead of those: a file to fetch
	Connects    bool        // the command on the admin host connects to a member

	interrupts string // the file of the Patroni on Host that it stops, or whose PostgreSQL it stops
}

// Interrupting marks a command that stops or restarts a Patroni or its PostgreSQL. file is that Patroni's.
func (a Command) Interrupting(file string) Command {
	a.interrupts = file
	return a
}

// Interrupts reports whether the command has that mark for the Patroni with a file on a host.
func (a Command) Interrupts(host, file string) bool {
	return a.interrupts != "" && a.Host == host && a.interrupts == file
}

// RunOnHost advises a shell command that root runs on a host. Prefer Run: it has
// safeguards, and it works in an embedded lab, whose hosts have no shell.
// If the name is empty, the user has to pick the hosts.
func RunOnHost(name, line string) Command {
	return Command{Host: name, Shell: line, OnSomeHosts: name == ""}
}

// RunLocal advises a command on the admin host. The words are quoted when they are printed.
func RunLocal(words ...string) Command { return Command{Shell: QuoteWords(words)} }

// Shell advises a command line whose values are quoted already. It is printed as it is.
func Shell(line string) Command { return Command{Shell: line} }

// Etcdctl advises a call of etcdctl, in the environment that clientEnv sets.
func Etcdctl(args ...string) Command {
	return Shell(shell.Join(append([]string{"etcdctl"}, args...)...))
}

// EtcdctlAsRoot is Etcdctl for an environment that may have no login yet; etcdctl then asks for the password.
// It cannot use --user, which etcdctl rejects if ETCDCTL_USER is set.
func EtcdctlAsRoot(args ...string) Command {
	return Shell(`ETCDCTL_USER="${ETCDCTL_USER:-root}" ` + Etcdctl(args...).Shell)
}

// DisableAuth advises to roll back enableAuth.
func DisableAuth() Command { return EtcdctlAsRoot("auth", "disable") }

// IsEmpty reports whether a is the zero Command.
func (a Command) IsEmpty() bool { return !a.IsCall() && a.Shell == "" && a.Copy == nil }

// Calls reports whether the advice is a call of one of these targets.
func (a Command) Calls(targets ...TargetName) bool { return slices.Contains(targets, a.Target) }

// Flag returns the value of a flag of a call.
func (a Command) Flag(name flagName) (value string, given bool) {
	for _, f := range a.flags {
		if f.name == name {
			return f.value, true
		}
	}
	return "", false
}

// CallsAny reports whether a remedy calls one of some targets.
func CallsAny(remedy []Command, targets ...TargetName) bool {
	return slices.ContainsFunc(remedy, func(c Command) bool { return c.Calls(targets...) })
}
