package sop

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// reachable requires that the hosts can be observed. A host that cannot be observed cannot be
// changed.
func reachable(names ...string) Safeguard {
	return Safeguard{Name: "reachable", Show: "ssh HOST true",
		Holds: func(v View) error {
			for _, name := range names {
				if h, ok := v.Host(name); !ok || !h.Reachable() {
					return &Refusal{Host: name, Found: name + " cannot be reached: " + h.Problem, Needed: "SSH access to the host",
						Hint: h.accessAdvice("check that the host is up and accepts SSH logins") + ", then run the same command again"}
				}
			}
			return nil
		}}
}

// blankHost requires that no etcd runs on the host of a new member and that its ports are
// free. Its data directory may contain only what the pending member of this cluster wrote.
func blankHost(name string) Safeguard {
	return Safeguard{Name: "blank-host", Show: "systemctl status etcd; ss -ltnp; ls -A DATA",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			m, listed := v.At(name)
			spec := v.Spec(name)
			hidden := hiddenIn(name, facts, dataDirs(spec)...)
			if listed && hidden == nil && m.Started() && len(logOf(facts, spec)) == 0 && !facts.Units[v.unit(name)].Runs() {
				return &Refusal{Host: name, Found: fmt.Sprintf("member %s has run on this host before, and its data is missing", ID(m.ID)), Needed: "the member's own data, or a new member in its place",
					Hint: fmt.Sprintf("removeMember %s, then addMember %s: a member that restarts without its raft log corrupts the cluster", name, name)}
			}
			for _, path := range dataDirs(spec) {
				d := facts.Dirs[path]
				if lacksRights(d.Problem) {
					continue // reported as unknown
				}
				if d.Problem != "" {
					return &Refusal{Host: name, Found: fmt.Sprintf("%s cannot be read: %s", path, d.Problem), Needed: "a readable data directory",
						Hint: "check the directory and its disk, then run the same command again"}
				}
				if len(contents(d)) == 0 {
					continue
				}
				// The member exited before it could write its WAL, for example on a full disk.
				// If systemd keeps restarting it, it may have written the WAL and published
				// its name since the host was observed.
				if listed && !d.WAL && onlyBegun(contents(d)) && (!m.Started() || facts.Units[v.unit(name)].Runs()) {
					continue
				}
				own, err := Identify(d.WALHead)
				switch {
				case listed && d.WAL && err == nil && own.Member == m.ID && own.Cluster == v.ClusterID():
					continue
				case err == nil && d.WAL:
					hint := "if the data is no longer needed, delete it: purgeHost " + name
					if own.Cluster == v.ownID() {
						hint = fmt.Sprintf("to set the data aside: removeMember %s; %s", name, hint)
					}
					return &Refusal{Host: name, Found: fmt.Sprintf("%s contains the data of member %s of cluster %s", path, ID(own.Member), ID(own.Cluster)), Needed: "an empty data directory", Hint: hint}
				}
				hint := "move the contents elsewhere, or delete them if they are no longer needed: purgeHost " + name
				if unrelated(d) {
					hint = "move these files elsewhere, or set etcd_data for this host to another directory"
				}
				return &Refusal{Host: name, Found: fmt.Sprintf("%s is not empty: %s", path, strings.Join(contents(d), ", ")), Needed: "an empty data directory",
					Hint: hint, Show: shell.Join("ls", "-A", path)}
			}
			if listed {
				return hidden // a running etcd may be this cluster's learner; its responses identify it
			}
			if u := facts.Units[v.unit(name)]; u.Runs() {
				return &Refusal{Host: name, Found: fmt.Sprintf("%s is %s on this host (pid %d)", v.unit(name), u.Active, u.PID), Needed: "no running etcd on the new host", Hint: "check whether the host belongs to another " +
					"cluster; if its etcd is not needed, stop it and run the same command again"}
			}
			for _, port := range []int{spec.ClientPort, spec.PeerPort} {
				if by, taken := facts.Ports[port]; taken {
					return &Refusal{Host: name, Found: fmt.Sprintf("port %d is in use by %s (address already in use)", port, by), Needed: "free client and peer ports", Hint: "stop the process that listens on the port"}
				}
			}
			if l := v.LookAt(name); l.Answers() {
				return &Refusal{Host: name, Found: fmt.Sprintf("member %s of cluster %s answers on this host", ID(l.MemberID), ID(l.ClusterID)), Needed: "no running etcd on the new host",
					Hint: "choose another host, or stop that etcd if it is not needed and run the same command again"}
			}
			return hidden
		}}
}

// logHome is the directory that holds the WAL.
func logHome(h inventory.Host) string { return cmp.Or(h.WALDir, h.DataDir) }

func dataDirs(h inventory.Host) []string {
	if h.WALDir != "" {
		return []string{h.DataDir, h.WALDir}
	}
	return []string{h.DataDir}
}

// peersReach requires that the new member's host reaches the peer ports of the living voters,
// so that it can fetch the database.
func peersReach(name string) Safeguard {
	return Safeguard{Name: "peers-reach", Show: "nc -z HOST PEER_PORT",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			for _, m := range v.LivingVoters() {
				for _, u := range m.PeerURLs {
					if v.HostOf(m) == name {
						continue
					}
					if problem, asked := facts.Dials[dialable(u)]; asked && problem != "" {
						return &Refusal{Host: name, Found: fmt.Sprintf("the host cannot reach %s: %s", dialable(u), problem), Show: showPort(dialable(u)),
							Needed: "peer ports that are open in both directions", Hint: "open the peer port in the firewall, then run the same command again"}
					}
				}
			}
			return nil
		}}
}

// noProxy requires that the unit's environment sets no HTTP proxy, which peer traffic would
// use.
func noProxy(name string) Safeguard {
	return waivable(Safeguard{Name: "no-proxy", Show: "systemctl show -p Environment etcd",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			for _, e := range facts.Units[v.unit(name)].Env {
				key, _, _ := strings.Cut(e, "=")
				if k := strings.ToUpper(key); k == "HTTP_PROXY" || k == "HTTPS_PROXY" || k == "ALL_PROXY" {
					return &Refusal{Host: name, Found: "the systemd unit sets " + key, Needed: "no proxy between members", Hint: "remove the variable from the unit or its " +
						"drop-in; to find it: systemctl cat " + v.unit(name)}
				}
			}
			return nil
		}})
}
