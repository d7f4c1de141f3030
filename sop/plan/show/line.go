package show

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Line is a command whose values are not known yet.
type Line struct {
	format   string
	values   []Value
	isOnHost bool
	build    func(v view.View, host string) advice.Command // if set, the format is only for String
}

// Shell returns a command for the admin host, with a Value in the place of each %s.
func Shell(format string, values ...Value) Line { return Line{format: format, values: values} }

// OnHost is Shell for a command that root runs on the host that a refusal is about.
func OnHost(format string, values ...Value) Line {
	return Line{format: format, values: values, isOnHost: true}
}

// Call returns a Line that is a call of etcdrill.
func Call(call advice.Command) Line {
	return Line{format: call.String(), build: func(view.View, string) advice.Command { return call }}
}

// AsLogin is OnHost without sudo. It tests the inventory's SSH settings for that host.
func AsLogin(command string) Line {
	build := func(v view.View, host string) advice.Command {
		if host == "" {
			return advice.StatusAsRoot()
		}
		spec, err := ssh.SpecOf(v.Spec(host))
		if err != nil || v.Caller.Embedded {
			spec = ssh.Spec{Addr: host}
		}
		spec.Become = false
		return advice.Command{Shell: spec.ByHand(command), Connects: true}
	}
	return Line{format: "ssh HOST " + command, build: build}
}

// On returns the command for a host. If the host is empty, the values of the inventory's group apply. If
// a value is not known, it returns status, which shows what etcdrill sees.
func (l Line) On(v view.View, host string) advice.Command {
	if l.build != nil {
		return l.build(v, host)
	}
	var c advice.Command
	var words []string
	for _, value := range l.values {
		word := value.on(v, host)
		if word == "" {
			return advice.StatusAsRoot()
		}
		words = append(words, shell.Quote(word))
		c.Connects = c.Connects || value.isAddress
	}
	c.Shell = l.fill(words)
	if !l.isOnHost {
		return c
	}
	if _, isHost := v.Host(host); !isHost { // a refusal can be about a member's ID, or about the cluster
		host = view.AnyHost
	}
	return advice.RunOnHost(host, c.Shell)
}

// IsEmpty reports whether l is the zero Line.
func (l Line) IsEmpty() bool { return l.format == "" && l.build == nil }

// String returns the command with placeholders.
func (l Line) String() string {
	var words []string
	for _, value := range l.values {
		words = append(words, value.placeholder)
	}
	return l.fill(words)
}

func (l Line) fill(words []string) string {
	var b strings.Builder
	rest := l.format
	for _, word := range words {
		var before string
		before, rest, _ = strings.Cut(rest, "%s")
		b.WriteString(before + word)
	}
	return b.String() + rest
}

// Systemctl returns a command such as "systemctl stop" for the unit that runs etcd on a host.
func Systemctl(v view.View, host, verb string) advice.Command {
	return OnHost("systemctl %s %s", Word(verb), Unit()).On(v, host)
}

// UnitAndData shows whether etcd runs on a host, and whether it has data.
func UnitAndData() Line { return OnHost("systemctl status %s; ls -A %s", Unit(), DataDir()) }

// Hashes shows the members' hashes at the last compacted revision.
func Hashes() Line { return Shell("etcdctl endpoint hashkv --cluster --rev=%s", Compacted()) }

// CertsIn lists the certificates in a PEM file.
func CertsIn(file string) Line {
	return OnHost("openssl crl2pkcs7 -nocrl -certfile %s | openssl pkcs7 -print_certs -noout", Word(file))
}
