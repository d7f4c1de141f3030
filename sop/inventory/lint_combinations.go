package inventory

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// areValid reports whether each of some variables is unset or has a valid value. An invalid one is
// read as its default, so a check that compares it would quote a value that nobody has written.
func (l *linter) areValid(x values, names ...string) bool {
	trial := &linter{v: l.v, found: map[Finding]bool{}}
	for _, name := range names {
		y, isSet := x.get(x.strongest(name))
		if !isSet {
			continue
		}
		if y.unresolved != nil {
			return false
		}
		k, _ := known(name)
		trial.checkValue(y, k)
	}
	for f := range trial.found {
		if f.Level == Fault {
			return false
		}
	}
	return true
}

// checkValuesTogether runs the checks that need resolved values or several values together.
func (l *linter) checkValuesTogether() {
	g := l.group
	resolved := map[string]values{"": l.v.groupVars(l.name)}
	for _, h := range g.Hosts {
		resolved[h.Name] = l.v.hostVars(h.Name)
	}
	// at returns where a value is set, so that a group's value is reported only once.
	at := func(h Host, names ...string) (at place, on string) {
		for _, n := range names {
			if x, ok := resolved[h.Name].raw(n); ok {
				return x.at(), x.on
			}
		}
		return h.at(), "host " + h.Name
	}
	for _, h := range g.Hosts {
		x := resolved[h.Name]
		if h.ClientPort == h.PeerPort && l.areValid(x, "etcd_port", "etcd_peer_port") {
			where, on := at(h, "etcd_peer_port", "etcd_port")
			l.add(where, Fault, fmt.Sprintf("port %d on %s is both the client port and the peer port", h.PeerPort, on), "use two ports")
		}
		data, wal := path.Clean(h.DataDir), path.Clean(h.WALDir)
		overlap := strings.HasPrefix(wal+"/", data+"/") || strings.HasPrefix(data+"/", wal+"/")
		if h.WALDir != "" && overlap && l.areValid(x, "etcd_data", "etcd_wal_dir") {
			where, on := at(h, "etcd_wal_dir")
			l.add(where, Fault, fmt.Sprintf("etcd_wal_dir %s on %s and etcd_data %s overlap", wal, on, data), "use separate directories")
		}
		election := x.positive("etcd_election_timeout", defaultElection, maxElection)
		heartbeat := x.positive("etcd_heartbeat_interval", defaultHeartbeat, maxElection)
		timeoutIsKnown := l.numbered || x.has("etcd_election_timeout")
		timesAreValid := l.areValid(x, "etcd_election_timeout", "etcd_heartbeat_interval")
		if election < 5*heartbeat && timeoutIsKnown && timesAreValid {
			where, on := at(h, "etcd_election_timeout", "etcd_heartbeat_interval")
			l.add(where, Fault, fmt.Sprintf("the election timeout of %d ms on %s is less than 5 heartbeats of %d ms; etcd would not start", election, on, heartbeat),
				fmt.Sprintf("set this: etcd_election_timeout: %d", min(10*heartbeat, maxElection)))
		}
	}
	l.checkBinarySource(resolved)
	l.checkClientKeyPair(resolved)
	if l.numbered {
		l.checkPortSeenByClients(resolved)
	}
	l.checkSameOnAllMembers(resolved)
}

// checkSameOnAllMembers checks the variables for which a Group has one value for all members. A difference is only a warning,
// so that it stops no repair. The procedures that configure a member refuse it.
func (l *linter) checkSameOnAllMembers(resolved map[string]values) {
	for _, name := range varname.SameOnAllMembers() {
		hosts := l.group.Hosts
		if !slices.ContainsFunc(hosts, func(h Host) bool {
			return !reflect.DeepEqual(resolved[h.Name].value(name), resolved[hosts[0].Name].value(name))
		}) {
			continue
		}
		ofGroup, _ := resolved[""].get(name)
		if ofGroup.unresolved != nil && strings.HasPrefix(name, "etcd_") {
			l.add(ofGroup.at(), Fault, fmt.Sprintf("%s on %s gives the members different values, but they need the same one", name, ofGroup.on), "write one value")
			continue
		}
		for _, h := range hosts {
			if x, isSet := resolved[h.Name].raw(name); isSet && x.on != ofGroup.on {
				l.add(x.at(), Warning, fmt.Sprintf("%s is set only on %s, but members should have the same settings", name, x.on), "set it on the group")
			}
		}
	}
}

func (x values) at(name string) place {
	y, _ := x.raw(name)
	return y.at()
}

// checkBinarySource checks the variables for copying an etcd binary to the hosts.
func (l *linter) checkBinarySource(resolved map[string]values) {
	for _, h := range l.group.Hosts {
		x := resolved[h.Name]
		from, sum := x.text("etcd_binary_from", ""), x.text("etcd_binary_sha256", "")
		switch {
		case from != "" && sum == "":
			l.add(x.at("etcd_binary_from"), Fault, "etcd_binary_from needs etcd_binary_sha256", "compute it with: sha256sum "+from)
		case from != "" && x.text("etcd_version", "") == "":
			l.add(x.at("etcd_binary_from"), Note,
				"without etcd_version, etcd_binary_from is used only by upgrade and on hosts that have no etcd",
				"set etcd_version to replace another version")
		case from == "" && sum != "":
			l.add(x.at("etcd_binary_sha256"), Warning, "etcd_binary_sha256 has no effect without etcd_binary_from", "name the file")
		default:
			continue
		}
		return // report only once
	}
}

// checkClientKeyPair checks that a client certificate and its key are set together.
func (l *linter) checkClientKeyPair(resolved map[string]values) {
	x := resolved[""]
	if len(l.group.Hosts) > 0 {
		x = resolved[l.group.Hosts[0].Name]
	}
	for _, pair := range [][2]string{
		{"etcd_client_cert", "etcd_client_key"},
		{"etcd_client_key", "etcd_client_cert"},
		{varname.CAKeyFrom, varname.CACertFrom},
	} {
		if x.text(pair[0], "") != "" && x.text(pair[1], "") == "" {
			l.add(x.at(pair[0]), Fault, pair[0]+" is set without "+pair[1], "set both")
		}
	}
}

// checkPortSeenByClients warns about a client port that is set where PostgreSQL hosts do not see it.
func (l *linter) checkPortSeenByClients(resolved map[string]values) {
	for _, x := range resolved {
		port, set := x.raw("etcd_port")
		if !set || port.on == "all.vars" || !l.areValid(x, "etcd_port") {
			continue
		}
		all := l.v.groupVars("all")
		if !l.areValid(all, "etcd_port") {
			l.add(all.at("etcd_port"), Warning, "etcd_port on all.vars, which PostgreSQL and infra hosts use, is not a known port", "set it to the members' port")
			continue
		}
		here := x.port("etcd_port", defaultClientPort)
		if there := all.port("etcd_port", defaultClientPort); here != there {
			l.add(port.at(), Warning, fmt.Sprintf("etcd_port %d is set only on %s, so PostgreSQL and infra hosts would connect to port %d", here, port.on, there),
				"set it in all.vars")
		}
	}
}
