package guard_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Each case sets up a state that causes a refusal. The refusal must name the safeguard and the
// finding, and must change nothing.
func TestRefusals(t *testing.T) {
	testenv.Slow(t)
	add := func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }
	removeOf := func(i int) func(*fake.Rig) plan.Procedure {
		return func(*fake.Rig) plan.Procedure {
			return membership.RemoveMember{Host: fake.Hosts[i], Stamp: fake.StampNow()}
		}
	}
	restart := func(*fake.Rig) plan.Procedure { return maintenance.Restart{Since: time.Now()} }
	m := func(g *fake.Rig, i int) *fake.Machine { return g.World.Machines[fake.Hosts[i]] }
	pending := func(start bool) func(g *fake.Rig) {
		return func(g *fake.Rig) {
			c := g.Etcd()
			_, err := c.AddLearner(c.Leader, "https://"+fake.Hosts[4]+":2380", time.Now())
			require.NoError(g.T, err)
			if start {
				for _, e := range c.Members {
					if e.Learner {
						e.Name, e.ClientURL = "etcd-5", "https://"+fake.Hosts[4]+":2379"
					}
				}
			}
		}
	}
	allOff := func(g *fake.Rig) {
		require.NoError(g.T, g.Operator().Site.StateDir().ForgetCluster(), "an inventory that has never met its cluster")
		for _, h := range fake.Hosts {
			g.World.Machines[h].PowerOff()
		}
	}
	kubeadm := func(i int) func(g *fake.Rig) {
		return func(g *fake.Rig) {
			m(g, i).Mkdir("/etc/kubernetes/manifests", "root", "root", 0o700)
			m(g, i).Files[view.KubeadmManifest] = &fake.Node{Content: []byte("kind: Pod\n"), Owner: "root", Group: "root", Mode: 0o600}
			m(g, i).Mkdir("/data/etcd/member", "root", "root", 0o700)
		}
	}
	for _, c := range []struct {
		name      string
		hosts     int
		vars      string // group variables, set after the cluster is up
		prepare   func(g *fake.Rig)
		procedure func(g *fake.Rig) plan.Procedure
		safeguard string
		found     string // expected substring of Found
	}{
		{"add a member", 3, "", nil, func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[1]} }, "no-member-yet", "the host is already a voter"},
		{"add data of another cluster", 3, "", func(g *fake.Rig) {
			m(g, 3).Mkdir("/data/etcd/member/wal", "etcd", "etcd", 0o700)
			m(g, 3).Files["/data/etcd/member/wal/0.wal"] = &fake.Node{Content: fake.WALHead(0xabc, 0xdef), Owner: "etcd"}
		}, add, "blank-host", "contains the data of member abc of cluster def"},
		{"add data of no cluster", 3, "", func(g *fake.Rig) {
			m(g, 3).Mkdir("/data/etcd/postgres", "postgres", "postgres", 0o700)
		}, add, "blank-host", "postgres"},
		{"add an unreachable host", 3, "", func(g *fake.Rig) { m(g, 3).PowerOff() }, add, "reachable", "cannot be reached"},
		{"add a host where etcd runs", 3, "", func(g *fake.Rig) {
			m(g, 3).Write(unitOn("/data/etcd"))
			m(g, 3).Start(time.Now())
		}, add, "blank-host", "etcd.service is activating on this host"},
		{"add a host whose port is taken", 3, "", func(g *fake.Rig) { m(g, 3).Listeners[2379] = "kube-apiserver" }, add, "blank-host", "address already in use"},
		{"add with another learner pending", 3, "", pending(true), add, "nothing-pending", "learner"},
		{"add with another unstarted", 3, "", pending(false), add, "nothing-pending", fake.Hosts[4]},
		{"remove with another pending", 4, "", pending(false), removeOf(1), "nothing-pending", fake.Hosts[4]},
		{"restart with one pending", 3, "", pending(true), restart, "nothing-pending", fake.Hosts[4]},
		{"add with one of three dead", 3, "", func(g *fake.Rig) { m(g, 2).Kill() }, add, "votes", "1 of 3 voters are down"},
		{"remove a living one with one of three dead", 3, "", func(g *fake.Rig) { m(g, 2).Kill() }, removeOf(1), "votes", "1 of 3 voters are down"},
		{"remove the last", 1, "", nil, removeOf(0), "votes", "this member is the last voter"},
		{"remove a stranger", 3, "", nil, removeOf(5), "known-host", "not in the inventory and is not a member"},
		{"remove what is no host", 3, "", nil, func(*fake.Rig) plan.Procedure { return membership.RemoveMember{Host: "a host"} }, "valid-host", "is not a valid host name"},
		{"add what is no host", 3, "", nil, func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: "10.10.10.*"} }, "valid-host", "is not a valid host name"},
		{"remove down to two", 3, "", nil, removeOf(1), "spare", "would tolerate no failure"},
		{"add with a smaller quota", 3, "        etcd_quota_backend_bytes: 2147483648\n", nil, add, "quota", "2147483648"},
		{"create with a host that could come back", 3, "", func(g *fake.Rig) { g.Must(lifecycle.PurgeCluster{}); m(g, 2).PowerOff() },
			func(g *fake.Rig) plan.Procedure { return g.Create() }, "unreachable", "cannot be reached"},
		{"destroy with a host that could come back", 3, "", func(g *fake.Rig) { m(g, 2).PowerOff() },
			func(*fake.Rig) plan.Procedure { return lifecycle.DestroyCluster{Stamp: fake.StampNow()} }, "unreachable", "cannot be reached"},
		{"purge with a host that could come back", 3, "", func(g *fake.Rig) { m(g, 2).PowerOff() },
			func(*fake.Rig) plan.Procedure { return lifecycle.PurgeCluster{} }, "unreachable", "cannot be reached"},
		{"destroy when no host can be looked at", 3, "", allOff, func(*fake.Rig) plan.Procedure { return lifecycle.DestroyCluster{Stamp: fake.StampNow()} }, "unreachable", "cannot be reached"},
		{"purge when no host can be looked at", 3, "", allOff, func(*fake.Rig) plan.Procedure { return lifecycle.PurgeCluster{} }, "unreachable", "cannot be reached"},
		{"destroy again with a host that could come back", 3, "", func(g *fake.Rig) { g.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()}); m(g, 2).PowerOff() },
			func(*fake.Rig) plan.Procedure { return lifecycle.DestroyCluster{Stamp: fake.StampNow()} }, "unreachable", "cannot be reached"},
		{"purge again with a host that could come back", 3, "", func(g *fake.Rig) { g.Must(lifecycle.PurgeCluster{}); m(g, 2).PowerOff() },
			func(*fake.Rig) plan.Procedure { return lifecycle.PurgeCluster{} }, "unreachable", "cannot be reached"},
		{"add with a member's host unreachable", 3, "", func(g *fake.Rig) { m(g, 2).Reach = false }, add, "references-reachable", "cannot be reached"},
		{"add under an alarm", 3, "", func(g *fake.Rig) { c := g.Etcd(); c.Alarms[c.Leader] = "NOSPACE" }, add, "no-alarm", "NOSPACE"},
		{"remove under an alarm", 4, "", func(g *fake.Rig) { c := g.Etcd(); c.Alarms[c.Leader] = "CORRUPT" }, removeOf(1), "no-alarm", "CORRUPT"},
		{"restart under an alarm", 3, "", func(g *fake.Rig) { c := g.Etcd(); c.Alarms[c.Leader] = "NOSPACE" }, restart, "no-alarm", "NOSPACE"},
		{"add with two cluster IDs", 3, "", func(g *fake.Rig) {
			g.Lie(fake.Hosts[2], func(r *pb.StatusResponse) { r.Header.ClusterId = 0xbad })
		}, add, "one-cluster", "cluster ID mismatch"},
		{"remove with two cluster IDs", 4, "", func(g *fake.Rig) {
			g.Lie(fake.Hosts[2], func(r *pb.StatusResponse) { r.Header.ClusterId = 0xbad })
		}, removeOf(1), "one-cluster", "bad"},
		{"add with two leaders", 3, "", func(g *fake.Rig) {
			g.Lead(fake.Hosts[0])
			g.Lie(fake.Hosts[2], func(r *pb.StatusResponse) { r.Leader = r.Header.MemberId })
		}, add, "one-cluster", "do not agree on a leader"},
		{"add with an inventory that contradicts", 3, "", func(g *fake.Rig) {
			g.Write(strings.Replace(g.Read(), "        10.10.10.12: { etcd_seq: 2 } # host 2\n", "", 1))
		}, add, "inventory-agrees", "in the cluster but not in the inventory: 10.10.10.12"},
		{"add where a file that names the members cannot be edited", 3, "", func(g *fake.Rig) {
			f := g.World.Machines[fake.Hosts[1]].Files[config.EnvPath]
			f.Content = append(f.Content, f.Content...)
		}, add, "own-references", config.EnvPath},
		{"add with a stale inventory", 3, "", func(g *fake.Rig) {
			g.Write(strings.Replace(g.Read(), "      vars:", "        10.10.10.16: { etcd_seq: 9 }\n      vars:", 1))
		}, add, "inventory-agrees", "in the inventory but not in the cluster: 10.10.10.16"},
		{"add to a faulty inventory", 3, "", func(g *fake.Rig) {
			g.Write(strings.Replace(g.Read(), "etcd_seq: 2", "etcd_seq: 1", 1))
		}, add, "inventory-sound", "etcd_seq"},
		{"add to an inventory that cannot be written", 3, "", lockInventory, add, "inventory-writable", "writable"},
		{"remove from an inventory that cannot be written", 4, "", lockInventory, removeOf(1), "inventory-writable", "writable"},
		{"another cluster than before", 3, "", func(g *fake.Rig) {
			require.NoError(g.T, os.WriteFile(g.Dir+"/.etcdrill/cluster-id.etcd", []byte("1234\n"), 0o600))
		}, add, "remembered-cluster", "the ID recorded for this inventory is 1234"},
		{"destroy another cluster than before", 3, "", func(g *fake.Rig) {
			require.NoError(g.T, os.WriteFile(g.Dir+"/.etcdrill/cluster-id.etcd", []byte("1234\n"), 0o600))
		}, func(*fake.Rig) plan.Procedure { return lifecycle.DestroyCluster{Stamp: fake.StampNow()} }, "remembered-cluster", "the ID recorded for this inventory is 1234"},
		{"destroy two clusters at once", 3, "", func(g *fake.Rig) {
			g.Lie(fake.Hosts[2], func(r *pb.StatusResponse) { r.Header.ClusterId = 0xbad })
		}, func(*fake.Rig) plan.Procedure { return lifecycle.DestroyCluster{Stamp: fake.StampNow()} }, "one-cluster", "bad"},
		{"no quorum", 3, "", func(g *fake.Rig) { m(g, 1).Kill(); m(g, 2).Kill(); time.Sleep(3 * time.Second) }, add, "quorum", "1 of 3 voters answer"},
		{"nobody answers", 3, "", func(g *fake.Rig) { m(g, 0).Kill(); m(g, 1).Kill(); m(g, 2).Kill() }, add, "quorum", "no etcd member"},
		{"remove, nobody answers", 3, "", func(g *fake.Rig) { m(g, 0).Kill(); m(g, 1).Kill(); m(g, 2).Kill() }, removeOf(1), "quorum", "no etcd member"},
		{"restart without quorum to spare", 4, "", func(g *fake.Rig) { m(g, 3).Kill() }, restart, "voters-answer", "does not answer"},
		{"a leader that is elected again and again", 3, "", func(g *fake.Rig) {
			c, at := g.Etcd(), time.Now()
			g.World.Hazards = func(string, string) fake.Fault {
				if time.Since(at) > 900*time.Millisecond {
					at = time.Now()
					c.NextTerm()
				}
				return fake.Fault{}
			}
		}, add, "one-cluster", "was re-elected"},
		{"lists that differ", 3, "", func(g *fake.Rig) {
			c := g.Etcd()
			for id, e := range c.Members {
				if view.HostOfURL(e.PeerURL) == fake.Hosts[1] {
					c.Lists[id] = []view.Member{{ID: 1, PeerURLs: []string{"https://10.10.10.11:2380"}}}
				}
			}
		}, add, "same-list", "differs"},
		{"hashes that differ", 3, "", func(g *fake.Rig) {
			c := g.Etcd()
			c.Compacted = 1
			c.Hashes[c.Voters()[1]] = 1
		}, add, "same-hash", "the data is corrupt"},
		{"a backend near its quota", 3, "", func(g *fake.Rig) { g.Etcd().DBSize = 7 << 30 }, add, "quota-headroom", "bytes"},
		{"add a host of kubeadm", 3, "", kubeadm(3), add, "no-kubeadm", "managed by kubeadm: /etc/kubernetes/manifests/etcd.yaml exists"},
		{"remove a member of kubeadm", 3, "", kubeadm(1), removeOf(1), "no-kubeadm", "kubeadm"},
		{"restart members of kubeadm", 3, "", kubeadm(1), restart, "no-kubeadm", "kubeadm"},
		{"destroy with a safeguard that is misspelt", 3, "        etcd_safegaurd: true\n", nil,
			func(*fake.Rig) plan.Procedure { return lifecycle.DestroyCluster{Stamp: fake.StampNow()} }, "inventory-sound", "did you mean etcd_safeguard?"},
		{"destroy with a safeguard beside the inventory", 3, "", func(g *fake.Rig) {
			require.NoError(g.T, os.Mkdir(g.Dir+"/group_vars", 0o700))
			require.NoError(g.T, os.WriteFile(g.Dir+"/group_vars/etcd.yml", []byte("etcd_safeguard: true\n"), 0o600))
		}, func(*fake.Rig) plan.Procedure { return lifecycle.DestroyCluster{Stamp: fake.StampNow()} }, "etcd_safeguard", "etcd_safeguard is true"},
		{"destroy members of kubeadm", 3, "", kubeadm(1), func(*fake.Rig) plan.Procedure { return lifecycle.DestroyCluster{Stamp: fake.StampNow()} }, "no-kubeadm", "kubeadm"},
		{"purge members of kubeadm", 3, "", kubeadm(1), func(*fake.Rig) plan.Procedure { return lifecycle.PurgeCluster{} }, "no-kubeadm", "kubeadm"},
		{"purge a host of kubeadm", 3, "", kubeadm(4), func(*fake.Rig) plan.Procedure { return lifecycle.PurgeHost{Host: fake.Hosts[4]} }, "no-kubeadm", "kubeadm"},
		{"two minors", 3, "", func(g *fake.Rig) { m(g, 1).Is("3.6.16") }, add, "versions", "3.6.16"},
		{"a newcomer of another minor", 3, "", func(g *fake.Rig) { m(g, 3).Version = "3.6.16" }, add, "newcomer-version", "3.6.16"},
		{"a newcomer that is to have another minor", 3, "        etcd_version: 3.6.16\n", nil, add, "newcomer-version", "etcd_version requires 3.6.16, but the members run 3.7.3"},
		{"a newcomer without etcd, and no binary for it", 3, "        etcd_binary_from: none\n        etcd_binary_sha256: " + strings.Repeat("0", 64) + "\n",
			func(g *fake.Rig) { m(g, 3).Version = "" }, add, "installed", "no such file"},
		{"a newcomer without etcd, and another binary", 3, "        etcd_binary_from: pigsty.yml\n        etcd_binary_sha256: " + strings.Repeat("0", 64) + "\n",
			func(g *fake.Rig) { m(g, 3).Version = "" }, add, "installed", "etcd_binary_sha256 is 0000"},
		{"a newcomer with a small disk", 3, "", func(g *fake.Rig) {
			g.Etcd().DBSize = 3 << 30
			m(g, 3).Free = 4 << 30
			m(g, 3).Mkdir("/data/etcd", "etcd", "etcd", 0o700)
		}, add, "disk", "4.0 GiB are free for /data/etcd, and the database size is 3.0 GiB"},
		{"a newcomer without room for the log", 3, "", func(g *fake.Rig) { m(g, 3).Free = 100 << 20 }, add, "disk", "100.0 MiB are free"},
		{"a newcomer behind a firewall", 3, "", func(g *fake.Rig) { m(g, 3).Unresponsive[fake.Hosts[1]+":2380"] = true }, add, "peers-reach", "i/o timeout"},
		{"a newcomer with a unit and a proxy", 3, "", func(g *fake.Rig) {
			m(g, 3).Files[config.UnitPath] = &fake.Node{}
			m(g, 3).Env = []string{"https_proxy=http://proxy:3128"}
		}, add, "no-proxy", "https_proxy"},
		{"a clock that is off", 3, "", func(g *fake.Rig) { m(g, 1).Skew = 3 * time.Second }, add, "clocks", "by 3s"},
		{"no CA", 3, "", func(g *fake.Rig) { require.NoError(g.T, os.RemoveAll(g.Dir+"/files")) }, add, "ca", "there is no CA"},
		{"another CA", 3, "", func(g *fake.Rig) {
			require.NoError(g.T, os.RemoveAll(g.Dir+"/files"))
			ca, err := pki.NewCA(g.Operator().Site.Random, time.Now())
			require.NoError(g.T, err)
			require.NoError(g.T, pki.DirAt(g.Dir+"/files/pki").Save(ca))
		}, add, "ca", "does not trust the CA in files/pki"},
		{"a number that was another's", 4, "", func(g *fake.Rig) {
			g.Must(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
			g.Write(strings.Replace(fake.InventoryText(4, "", ""), fake.Hosts[3], fake.Hosts[4], 1))
		}, func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[4]} }, "certificate-name", "would be named etcd-4, but " +
			"files/pki/etcd/etcd-4.crt already exists: it is for another host: " + fake.Hosts[3]},
		{"create with a number that was another's", 1, "", func(g *fake.Rig) {
			g.Must(lifecycle.PurgeCluster{})
			g.Write(strings.Replace(g.Read(), fake.Hosts[0], fake.Hosts[1], 1))
		}, func(g *fake.Rig) plan.Procedure { return g.Create() }, "certificate-name", "etcd-1.crt already exists: it is for another host: " + fake.Hosts[0]},
		{"auth is on", 3, "", func(g *fake.Rig) { g.Etcd().Auth = true }, add, "auth", "user name is empty"},
		{"auth is on, remove", 4, "", func(g *fake.Rig) { g.Etcd().Auth = true }, removeOf(1), "auth", "user name is empty"},
		{"voters that lag", 3, "", func(g *fake.Rig) {
			g.Etcd().Head += 100_000
			g.Lead(fake.Hosts[0])
			g.Lie(fake.Hosts[1], func(r *pb.StatusResponse) { r.RaftAppliedIndex = 10 })
		}, add, "voters-keep-up", "entries behind the leader"},
		{"restart what cannot be reached", 3, "", func(g *fake.Rig) { m(g, 1).Reach = false }, restart, "reachable", "cannot be reached"},
		{"destroy more than the inventory has", 3, "", func(g *fake.Rig) { g.Write(fake.InventoryText(2, "", "")) },
			func(*fake.Rig) plan.Procedure { return lifecycle.DestroyCluster{Stamp: fake.StampNow()} }, "inventory-agrees", fake.Hosts[2]},
		{"purge two clusters", 3, "", func(g *fake.Rig) {
			g.Lie(fake.Hosts[2], func(r *pb.StatusResponse) { r.Header.ClusterId = 0xbad })
		}, func(*fake.Rig) plan.Procedure { return lifecycle.PurgeCluster{} }, "one-cluster", "cluster ID mismatch"},
		{"add where etcd is to be installed, with one of five dead", 5, "", func(g *fake.Rig) { m(g, 4).Kill(); m(g, 5).Version = "" },
			func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[5]} }, "voters-answer", "does not answer"},
		{"create without room for the log", 1, "", func(g *fake.Rig) { g.Must(lifecycle.PurgeCluster{}); m(g, 0).Free = 100 << 20 },
			func(g *fake.Rig) plan.Procedure { return g.Create() }, "disk", "100.0 MiB are free for /data/etcd"},
		{"create where a port is taken", 1, "", func(g *fake.Rig) { g.Must(lifecycle.PurgeCluster{}); m(g, 0).Listeners[2380] = "consul" },
			func(g *fake.Rig) plan.Procedure { return g.Create() }, "ports-free", "consul"},
		{"reload what is no reference", 3, "", nil, func(*fake.Rig) plan.Procedure { return rollout.ReloadConfig{Only: []string{"10.9.9.9"}} }, "known-reference", "10.9.9.9"},
		{"purge a member's host", 3, "", nil, func(*fake.Rig) plan.Procedure { return lifecycle.PurgeHost{Host: fake.Hosts[1]} }, "no-member", "the host runs member"},
		{"purge an unreachable host", 3, "", func(g *fake.Rig) { m(g, 4).PowerOff() }, func(*fake.Rig) plan.Procedure { return lifecycle.PurgeHost{Host: fake.Hosts[4]} }, "reachable", "cannot be reached"},
		{"purge a host when nobody answers", 3, "", func(g *fake.Rig) { m(g, 0).Kill(); m(g, 1).Kill(); m(g, 2).Kill() },
			func(*fake.Rig) plan.Procedure { return lifecycle.PurgeHost{Host: fake.Hosts[1]} }, "no-member", "no member answers"},
		{"snapshot when nobody answers", 1, "", func(g *fake.Rig) { m(g, 0).Kill() }, func(g *fake.Rig) plan.Procedure { return backup.Snapshot{File: g.Dir + "/x.db"} }, "voters-answer", "no voter answers"},
		{"create without a CA on hosts that have one", 1, "", func(g *fake.Rig) {
			g.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
			require.NoError(g.T, os.RemoveAll(g.Dir+"/files"))
		}, func(g *fake.Rig) plan.Procedure { return g.Create() }, "ca", "there is no CA"},
		{"create without etcd, from an archive", 1, "", func(g *fake.Rig) {
			g.Must(lifecycle.PurgeCluster{})
			m(g, 0).Version = ""
			require.NoError(g.T, os.WriteFile(g.Dir+"/etcd.tar.gz", []byte("\x1f\x8b and more"), 0o600))
			g.Write(fake.InventoryText(1, "", "        etcd_binary_from: etcd.tar.gz\n        etcd_binary_sha256: "+strings.Repeat("0", 64)+"\n"))
		}, func(g *fake.Rig) plan.Procedure { return g.Create() }, "installed", "is an archive"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, c.hosts, func(g *fake.Rig) {
				g.UpWith()
				if c.vars != "" {
					g.Write(fake.InventoryText(c.hosts, "", c.vars))
				}
				if c.prepare != nil {
					c.prepare(g)
					time.Sleep(3 * time.Second) // time for an election, if one is due
				}
				r := g.Refusal(g.Operator(), c.procedure(g), c.safeguard)
				require.Contains(g.T, r.Found, c.found)
				require.True(g.T, !r.ShowCommand().IsEmpty() || !r.Hint.IsEmpty(), "%+v", r)
				require.NotContains(g.T, r.Error(), "%!", "a format that went wrong")
			})
		})
	}
}

// A problem that arises during a run stops the run before the change that it would affect. The
// refusal reports that changes were made.
func TestRefusalsInTheMiddle(t *testing.T) {
	testenv.Slow(t)
	m := func(g *fake.Rig, i int) *fake.Machine { return g.World.Machines[fake.Hosts[i]] }
	after := func(title, host string, do func(g *fake.Rig)) func(g *fake.Rig, r journal.Record) {
		return func(g *fake.Rig, r journal.Record) {
			if r.State == journal.Done && r.Title == title && (host == "" || r.Host == host) {
				do(g)
			}
		}
	}
	foreign := func(g *fake.Rig, i int) {
		m(g, i).Mkdir("/data/etcd/member/wal", "etcd", "etcd", 0o700)
		m(g, i).Files["/data/etcd/member/wal/9.wal"] = &fake.Node{Content: fake.WALHead(0xabc, 0xdef), Owner: "etcd"}
	}
	for _, c := range []struct {
		name      string
		hosts     int
		blank     bool // there is no cluster yet
		leader    int
		prepare   func(g *fake.Rig)
		event     func(g *fake.Rig, r journal.Record)
		procedure func(g *fake.Rig) plan.Procedure
		safeguard string
		never     string // a change that must not be sent
	}{
		{"a voter dies while another is about to restart", 3, false, 0, nil, after("restart etcd", fake.Hosts[1], func(g *fake.Rig) { go m(g, 0).Kill() }),
			func(*fake.Rig) plan.Procedure { return maintenance.Restart{Since: time.Now(), Soak: 5 * time.Second} }, "votes", "systemctl restart etcd.service on " + fake.Hosts[2]},
		{"one of five dies while another is about to restart", 5, false, 0, nil, after("restart etcd", fake.Hosts[1], func(g *fake.Rig) { go m(g, 4).Kill() }),
			func(*fake.Rig) plan.Procedure { return maintenance.Restart{Since: time.Now(), Soak: 5 * time.Second} }, "voters-answer", "systemctl restart etcd.service on " + fake.Hosts[2]},
		{"voters do not reach the newcomer", 3, false, 0, nil, after("add as learner", "", func(g *fake.Rig) { m(g, 0).Unresponsive[fake.Hosts[3]+":2380"] = true }),
			func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }, "peers-reach", "promote at"},
		{"the leadership comes back", 4, false, 1, nil, after("transfer the leadership", "", func(g *fake.Rig) { g.Lead(fake.Hosts[1]) }),
			func(*fake.Rig) plan.Procedure {
				return membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}
			}, "leader-handed-over", "remove at"},
		{"nobody can take the leadership", 4, false, 1, func(g *fake.Rig) {
			c := g.Etcd()
			c.Head += 10_000
			for _, i := range []int{0, 2, 3} {
				g.Lie(fake.Hosts[i], func(r *pb.StatusResponse) { r.RaftAppliedIndex -= 1000 })
			}
			g.World.Hazards = func(string, string) fake.Fault { // the followers never catch up
				c.Head++
				return fake.Fault{}
			}
		}, nil, func(*fake.Rig) plan.Procedure {
			return membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}
		}, "heir", "move at"},
		{"the host is another cluster's now", 4, false, 0, func(g *fake.Rig) { m(g, 1).Kill(); foreign(g, 1) }, nil,
			func(*fake.Rig) plan.Procedure {
				return membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}
			}, "own-data", "set aside /data/etcd on " + fake.Hosts[1]},
		{"the host runs another cluster's etcd, on other data", 4, false, 0, func(g *fake.Rig) {
			m(g, 1).Kill()
			require.NoError(g.T, m(g, 1).Do(host.Delete{Path: "/data/etcd"}))
			m(g, 1).Proc = &fake.Process{M: m(g, 1), Pid: 4711, Since: time.Now(), Version: "3.7.3", Booted: true, Ready: true} // it rejects certificates from our CA
		}, nil, func(*fake.Rig) plan.Procedure {
			return membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}
		}, "own-data", "etcd.service on " + fake.Hosts[1]},
		{"another etcd runs on the data", 4, false, 0, func(g *fake.Rig) { m(g, 1).Listeners[2379] = "etcd" }, nil,
			func(*fake.Rig) plan.Procedure {
				return membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}
			}, "stopped", "set aside /data/etcd on " + fake.Hosts[1]},
		{"foreign data comes up before the start", 3, true, 0, nil, after("write etcd.conf", fake.Hosts[2], func(g *fake.Rig) { foreign(g, 2) }),
			func(g *fake.Rig) plan.Procedure { return g.Create() }, "blank-host", "systemctl start etcd.service on " + fake.Hosts[2]},
		{"a proxy in a drop-in", 3, false, 0, func(g *fake.Rig) { m(g, 3).Env = []string{"HTTPS_PROXY=http://proxy:3128"} }, nil,
			func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }, "no-proxy", "systemctl start etcd.service on " + fake.Hosts[3]},
		{"a proxy in a drop-in of a founder", 3, true, 0, func(g *fake.Rig) { m(g, 2).Env = []string{"HTTPS_PROXY=http://proxy:3128"} }, nil,
			func(g *fake.Rig) plan.Procedure { return g.Create() }, "no-proxy", "systemctl start etcd.service on " + fake.Hosts[2]},
		{"an alarm before the promotion", 3, false, 0, nil, after("wait until the member answers", fake.Hosts[3], func(g *fake.Rig) { c := g.Etcd(); c.Alarms[c.Leader] = "CORRUPT" }),
			func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }, "no-alarm", "promote at"},
		{"the quota fills before the promotion", 3, false, 0, nil, after("wait until the member answers", fake.Hosts[3], func(g *fake.Rig) { g.Etcd().DBSize = 7 << 30 }),
			func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }, "quota-headroom", "promote at"},
		{"the quota fills before anybody is announced", 3, false, 0, func(g *fake.Rig) { m(g, 3).Version = "" }, after("save a snapshot", "", func(g *fake.Rig) { g.Etcd().DBSize = 7 << 30 }),
			func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }, "quota-headroom", "add at"},
		{"a voter dies before the promotion", 3, false, 0, nil, after("wait until the member answers", fake.Hosts[3], func(g *fake.Rig) { m(g, 1).Kill() }),
			func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }, "voters-answer", "promote at"},
		{"the newcomer loses etcd's user", 3, false, 0, func(g *fake.Rig) { m(g, 3).Version = "" }, after("save a snapshot", "", func(g *fake.Rig) { delete(m(g, 3).Users, "etcd") }),
			func(*fake.Rig) plan.Procedure { return membership.AddMember{Host: fake.Hosts[3]} }, "etcd-user", "add at"},
		{"restored data is lost before its member starts", 3, false, 0, (*fake.Rig).LoseQuorum, after("write etcd.conf", fake.Hosts[2], func(g *fake.Rig) {
			require.NoError(g.T, m(g, 0).Do(host.Delete{Path: "/data/etcd"}))
		}), func(g *fake.Rig) plan.Procedure { return g.Restore(time.Now()) }, "restored", "systemctl start etcd.service on " + fake.Hosts[0]},
		{"another operator's learner", 4, false, 0, nil, after("save a snapshot", "", func(g *fake.Rig) {
			c := g.Etcd()
			_, err := c.AddLearner(c.Leader, "https://"+fake.Hosts[5]+":2380", time.Now())
			require.NoError(g.T, err)
		}), func(*fake.Rig) plan.Procedure {
			return membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}
		}, "nothing-pending", "remove at"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, c.hosts, func(g *fake.Rig) {
				if !c.blank {
					g.UpWith()
					g.Lead(fake.Hosts[c.leader])
					time.Sleep(time.Second)
				}
				if c.prepare != nil {
					c.prepare(g)
				}
				op := g.Operator()
				if c.event != nil {
					op.On = func(r journal.Record) { c.event(g, r) }
				}
				from := len(g.World.Sent)
				_, err := op.Do(c.procedure(g))
				var r *plan.Refusal
				require.ErrorAs(g.T, err, &r, op.Transcript())
				require.Equal(g.T, c.safeguard, r.Safeguard, op.Transcript())
				require.True(g.T, r.Changed, "it is no clean refusal")
				for _, s := range g.World.Sent[from:] {
					require.NotContains(g.T, s, c.never)
				}
			})
		})
	}
}

// lockInventory makes the inventory file unwritable, even for root.
func lockInventory(g *fake.Rig) {
	g.T.Helper()
	if os.Geteuid() != 0 {
		require.NoError(g.T, os.Chmod(g.Inventory(), 0o444))
		return
	}
	fake.MakeImmutable(g.T, g.Inventory())
}

// addMember continues for a host that is already a pending learner.
func TestPendingHostGoesOn(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := g.Etcd()
		_, err := c.AddLearner(c.Leader, "https://"+fake.Hosts[3]+":2380", time.Now())
		require.NoError(g.T, err)
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
	})
}

// addMember continues for a host that was added as a voter by other means and has never
// started.
func TestPendingVoterGoesOn(t *testing.T) {
	for _, inFile := range []int{3, 4} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.Write(fake.InventoryText(inFile, "", ""))
			c := g.Etcd()
			e, err := c.AddLearner(c.Leader, "https://"+fake.Hosts[3]+":2380", time.Now())
			require.NoError(g.T, err)
			e.Learner = false
			p := membership.AddMember{Host: fake.Hosts[3]}
			require.Contains(g.T, g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[4]}, "nothing-pending").Hint.String(), p.String())
			g.Must(p)
			require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
			g.ReferencesName(1, 2, 3, 4)
			g.NothingToDo(p)
		})
	}
}

// A waiver skips only the safeguard that it names.
func TestWaivers(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].Skew = 3 * time.Second
		g.World.Machines[fake.Hosts[1]].Is("3.6.16")
		op := g.Operator()
		op.Runner.Waive = []string{"clocks"}
		g.Refusal(op, membership.AddMember{Host: fake.Hosts[3]}, "versions")
		op = g.Operator()
		op.Runner.Waive = []string{"clocks", "versions", "newcomer-version"}
		// The newcomer-version safeguard has no Risk, so it cannot be waived.
		g.Refusal(op, membership.AddMember{Host: fake.Hosts[3]}, "newcomer-version")
	})
}

// A waiver for one host does not apply to another, whichever host is checked first.
func TestWaiverOfOneHost(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		ail func(m *fake.Machine)
		p   plan.Procedure
	}{
		"unreachable":   {(*fake.Machine).PowerOff, lifecycle.DestroyCluster{Stamp: "20260102T150405Z"}},
		"voters-answer": {(*fake.Machine).Kill, maintenance.Restart{Soak: plan.Soak}},
		"clocks":        {func(m *fake.Machine) { m.Skew = 3 * time.Second }, membership.AddMember{Host: fake.Hosts[5]}},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 5, func(g *fake.Rig) {
				g.UpWith()
				for _, h := range fake.Hosts[1:3] {
					c.ail(g.World.Machines[h])
				}
				time.Sleep(3 * time.Second)
				for i, h := range fake.Hosts[1:3] {
					op := g.Operator()
					op.Runner.Waive = []string{name + ":" + h}
					require.Equal(t, fake.Hosts[2-i], g.Refusal(op, c.p, name).Host)
				}
				plan, v, err := g.Operator().Runner.Explain(context.Background(), c.p)
				require.NoError(t, err)
				refused := plan.Record("", v, name+":"+fake.Hosts[1], name+":"+fake.Hosts[2]).Refused
				require.NotContains(t, refused, name, "both are named")
			})
		})
	}
}

// A cluster that was created without a waived host counts as the wanted cluster. A rerun does
// not set its data aside.
func TestCreateWithoutAHostThatIsWaived(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.World.Machines[fake.Hosts[2]].PowerOff()
		waive := []string{"unreachable:" + fake.Hosts[2]}
		var made uint64
		for range 2 {
			p, op := g.Create(), g.Operator()
			p.Waive, op.Runner.Waive = waive, waive
			res, err := op.Do(p)
			require.NoError(t, err, op.Transcript())
			require.Equal(t, made != 0, res.Plan.Empty())
			made = g.Etcd().ID
		}
	})
}

// The cases cover the tables of etcd_clean and etcd_safeguard in docs/tasks/create.md.
func TestSafeguardTable(t *testing.T) {
	yes, no := true, false
	const (
		nowhere   = "nowhere"
		healthy   = "healthy"
		crashed   = "crashed"   // one member's process has exited; its data remains
		dataOnly  = "data only" // all members are stopped
		peersOnly = "listed"    // a wiped host that its peers still list
	)
	create := func(clean, safeguard *bool) func(g *fake.Rig) plan.Procedure {
		return func(g *fake.Rig) plan.Procedure {
			p := g.Create()
			p.Clean, p.Safeguard = clean, safeguard
			return p
		}
	}
	destroy := func(clean, safeguard *bool) func(g *fake.Rig) plan.Procedure {
		return func(*fake.Rig) plan.Procedure {
			return lifecycle.DestroyCluster{Clean: clean, Safeguard: safeguard, Stamp: fake.StampNow()}
		}
	}
	purge := func(*fake.Rig) plan.Procedure { return lifecycle.PurgeCluster{} }
	const (
		protect = "        etcd_safeguard: true\n"
		keep    = "        etcd_clean: false\n"
	)
	for _, c := range []struct {
		procedure string
		make      func(g *fake.Rig) plan.Procedure
		state     string
		vars      string
		outcome   string // created, nothing, rebuilt, down, or the refusing safeguard
	}{
		{"create", create(nil, nil), nowhere, "", "created"},
		{"create", create(nil, nil), nowhere, keep, "created"},
		{"create", create(nil, nil), nowhere, protect, "created"},
		{"create", create(nil, nil), healthy, "", "nothing"},
		{"create", create(nil, nil), healthy, keep, "nothing"},
		{"create", create(nil, nil), healthy, protect, "nothing"},
		{"create -clean=true", create(&yes, nil), healthy, "", "rebuilt"},
		{"create -clean=true", create(&yes, nil), healthy, keep, "rebuilt"},
		{"create -clean=true", create(&yes, nil), healthy, protect, "etcd_safeguard"},
		{"create -clean=true -safeguard=false", create(&yes, &no), healthy, keep + protect, "rebuilt"},
		{"create", create(nil, nil), crashed, "", "rebuilt"},
		{"create", create(nil, nil), crashed, keep, "etcd_clean"},
		{"create", create(nil, nil), crashed, protect, "etcd_safeguard"},
		{"create", create(nil, nil), crashed, keep + protect, "etcd_safeguard"},
		{"create -clean=false", create(&no, nil), crashed, "", "etcd_clean"},
		{"create -safeguard=true", create(nil, &yes), crashed, "", "etcd_safeguard"},
		{"create", create(nil, nil), dataOnly, "", "rebuilt"},
		{"create", create(nil, nil), dataOnly, keep, "etcd_clean"},
		{"create", create(nil, nil), dataOnly, protect, "etcd_safeguard"},
		{"create", create(nil, nil), peersOnly, keep, "etcd_clean"},
		{"create", create(nil, nil), peersOnly, protect, "etcd_safeguard"},
		{"destroy", destroy(nil, nil), healthy, "", "down"},
		{"destroy", destroy(nil, nil), crashed, "", "down"},
		{"destroy", destroy(nil, nil), dataOnly, "", "down"},
		{"destroy", destroy(nil, nil), healthy, keep, "etcd_clean"},
		{"destroy", destroy(nil, nil), dataOnly, keep, "etcd_clean"},
		{"destroy", destroy(nil, nil), healthy, protect, "etcd_safeguard"},
		{"destroy", destroy(nil, nil), healthy, keep + protect, "etcd_safeguard"},
		{"destroy -clean=true", destroy(&yes, nil), healthy, keep, "down"},
		{"destroy -safeguard=false", destroy(nil, &no), healthy, protect, "down"},
		{"destroy", destroy(nil, nil), nowhere, "", "nothing"},
		{"destroy", destroy(nil, nil), nowhere, keep + protect, "nothing"},
		{"purge", purge, healthy, "", "down"},
		{"purge", purge, healthy, keep + protect, "down"},
		{"purge", purge, crashed, protect, "down"},
		{"purge", purge, dataOnly, protect, "down"},
		{"purge", purge, nowhere, protect, "nothing"},
	} {
		t.Run(fmt.Sprintf("%s, %s, %s", c.procedure, c.state, strings.ReplaceAll(c.vars, "\n", "")), func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				var first uint64
				if c.state != nowhere {
					g.UpWith()
					first = g.Etcd().ID
				}
				last := g.World.Machines[fake.Hosts[2]]
				switch c.state {
				case crashed:
					last.Kill()
				case dataOnly:
					for _, h := range fake.Hosts[:3] {
						g.World.Machines[h].Kill()
					}
				case peersOnly:
					last.Kill()
					for _, p := range last.Under("/data/etcd") {
						delete(last.Files, p)
					}
				}
				g.Write(fake.InventoryText(3, "", c.vars))
				op := g.Operator()
				p := c.make(g)
				switch c.outcome {
				case "created":
					g.Must(p)
					require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
				case "nothing":
					g.NothingToDo(p)
				case "rebuilt", "down":
					_, err := op.Do(p)
					require.NoError(g.T, err, op.Transcript())
					require.Len(g.T, op.Consent, 1, "a human agreed")
					require.Equal(g.T, view.ID(first), op.Consent[0].Code)
					require.Equal(g.T, c.state != dataOnly, strings.Contains(op.Transcript(), "save a snapshot"), "what can be saved is saved")
					for _, h := range fake.Hosts[:3] {
						d := g.World.Machines[h].DirFacts("/data/etcd")
						if c.procedure == "purge" {
							require.Empty(g.T, d.Aside)
						} else {
							require.Len(g.T, d.Aside, 1, "what was there is kept")
						}
						if c.outcome == "down" {
							require.Empty(g.T, d.Entries)
							require.Nil(g.T, g.World.Machines[h].Proc)
						}
					}
					if c.outcome == "rebuilt" {
						require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
						require.NotEqual(g.T, first, g.Etcd().ID, "with a fresh token")
					}
				default:
					r := g.Refusal(op, p, c.outcome)
					require.Empty(g.T, op.Consent, "nobody is asked for what is forbidden")
					require.NotEmpty(g.T, r.Hint.String())
				}
			})
		})
	}
}

func TestSafeguardDoesNotClaimEtcdOnAnUnreachableHost(t *testing.T) {
	v := view.View{Hosts: []view.HostView{{Name: fake.Hosts[0], Problem: "connection timed out"}}}
	v.Wanted.Safeguard, v.Wanted.Hosts = true, []inventory.Host{{Name: fake.Hosts[0]}}
	require.ErrorContains(t, step.CheckMayReplace(v, nil, nil), "etcd may exist on "+fake.Hosts[0])
}

// An unreachable host blocks create, destroy and purge, unless it is waived.
func TestUnreachableHostStopsAll(t *testing.T) {
	for name, p := range map[string]func(g *fake.Rig) plan.Procedure{
		"create":  func(g *fake.Rig) plan.Procedure { return g.Create() },
		"destroy": func(*fake.Rig) plan.Procedure { return lifecycle.DestroyCluster{Stamp: fake.StampNow()} },
		"purge":   func(*fake.Rig) plan.Procedure { return lifecycle.PurgeCluster{} },
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.World.Machines[fake.Hosts[2]].PowerOff()
				time.Sleep(3 * time.Second)
				r := g.Refusal(g.Operator(), p(g), "unreachable")
				require.NotEmpty(g.T, r.Risk)
				if name == "create" {
					return // two hosts cannot run all three members
				}
				op := g.Operator()
				op.Runner.Waive = []string{"unreachable"}
				_, err := op.Do(p(g))
				require.NoError(g.T, err, op.Transcript())
				require.Nil(g.T, g.World.Machines[fake.Hosts[0]].Proc)
				require.True(g.T, g.World.Machines[fake.Hosts[2]].DirFacts("/data/etcd").WAL, "the other is as it was")
			})
		})
	}
}

// Certificates that expire soon are detected before a member is locked out.
func TestCertificatesThatEnd(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		time.Sleep(19*365*24*time.Hour + 350*24*time.Hour) // the validity is 20 years
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r, op.Transcript())
		require.Equal(g.T, "certificates", r.Safeguard)
		require.NotEmpty(g.T, r.Risk)
	})
}

// unitOn returns an action that writes a unit file, as another tool would.
func unitOn(dataDir string) (f host.WriteFile) {
	f.Path, f.Owner, f.Group, f.Mode = config.UnitPath, "root", "root", 0o644
	f.Content = config.Unit(config.UnitSpec{DataDir: dataDir})
	return f
}

// After remembered-cluster is waived once, the new cluster ID is recorded and needs no further
// waiver.
func TestAnotherClusterFromNowOn(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		require.NoError(g.T, os.WriteFile(g.Dir+"/.etcdrill/cluster-id.etcd", []byte("1234\n"), 0o600))
		g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "remembered-cluster")
		op := g.Operator()
		op.Runner.Waive = []string{"remembered-cluster"}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		g.Settle()
		g.Must(membership.AddMember{Host: fake.Hosts[4]})
	})
}

// If hosts trust Pigsty's CA and the admin host lacks it, no second CA is created.
func TestSecondCA(t *testing.T) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		g.Must(lifecycle.PurgeCluster{})
		ca, err := os.ReadFile(g.Dir + "/files/pki/ca/ca.crt")
		require.NoError(t, err)
		g.World.Machines[fake.Hosts[0]].Lay(config.InfraCAPath, "root", "root", 0o644, string(ca))
		require.NoError(t, os.Rename(g.Dir+"/files", g.Dir+"/elsewhere"))
		r := g.Refusal(g.Operator(), g.Create(), "ca")
		require.Contains(t, r.Found, config.InfraCAPath)
		require.Contains(t, r.Hint.String(), "copy files/pki from")
		require.NoError(t, os.Rename(g.Dir+"/elsewhere", g.Dir+"/files"))
		g.Must(g.Create())
	})
}

// Likely mistakes in the inventory are reported before a cluster is created from it. They are
// not repeated by procedures that create nothing.
func TestLikelyMistakes(t *testing.T) {
	fake.InFakeTime(t, 2, func(g *fake.Rig) {
		g.Write(fake.InventoryText(2, "", "        etcd_port: 12379\n"))
		said := strings.Join(g.Must(g.Create()).Plan.WarningTexts(), "\n")
		require.Contains(t, said, "pigsty.yml:10: etcd_port 12379 is set only on group etcd, so PostgreSQL and infra hosts would connect to port 2379 (set it in all.vars)")
		require.Contains(t, said, "2 members: they tolerate no failure")
		require.NotContains(t, strings.Join(g.Must(maintenance.Restart{Since: time.Now()}).Plan.WarningTexts(), "\n"), "etcd_port")
	})
}

// A refusal's hint must name a next step that works and does no harm.
func TestHints(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	t.Run("one that is out of sight is not to be removed", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.Lead(fake.Hosts[0])
			for _, p := range []plan.Procedure{membership.AddMember{Host: fake.Hosts[3]}, maintenance.Restart{Since: time.Now()}} {
				op := g.Reaching(fake.Hosts[0], fake.Hosts[1])
				_, err := op.Do(p)
				var r *plan.Refusal
				require.ErrorAs(g.T, err, &r)
				require.Contains(g.T, r.Hint.String(), "-tunnel", p)
				require.NotContains(g.T, r.Hint.String(), "removeMember", p)
			}
		})
	})
	t.Run("members that only do not run are to be started", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			for _, h := range fake.Hosts[:3] {
				g.World.Machines[h].Kill()
			}
			time.Sleep(2 * time.Second)
			for _, p := range []plan.Procedure{membership.AddMember{Host: fake.Hosts[3]}, membership.RemoveMember{Host: fake.Hosts[1]}, fake.To(4, 5, 6)} {
				require.Contains(g.T, g.Refusal(g.Operator(), p, "quorum").Hint.String(), "systemctl enable --now", p)
			}
		})
	})
	t.Run("what is to be cleared is not given up by clearing it", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			yes := true
			p := g.Create()
			p.Clean = &yes
			plan, _, err := g.Operator().Runner.Explain(context.Background(), p)
			require.NoError(g.T, err)
			require.Empty(g.T, plan.GiveUp.String())
		})
	})
	t.Run("a database near its quota is defragmented", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.Etcd().DBSize = 7 << 30
			g.Waste(2<<30, fake.Hosts[:3]...)
			require.Contains(g.T, g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "quota-headroom").Hint.String(), "defrag")
			g.Must(maintenance.Defragment{})
			require.Len(g.T, g.Did("defrag"), 3)
		})
	})
	t.Run("a patch release on the way up beside a newer minor", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.Runs("3.6.16")
			g.UpWith()
			g.KillAtNth(maintenance.Upgrade{Version: "3.5.16", Down: true}, "restart etcd", 2)
			r := g.Refusal(g.Operator(), maintenance.Upgrade{Version: "3.6.16"}, "patch-level")
			require.Equal(g.T, "first: upgrade 3.5.37 -downgrade", r.Hint.String())
			r = g.Refusal(g.Operator(), maintenance.Upgrade{Version: "3.6.13", Down: true}, "not-newer")
			require.Contains(g.T, r.Found, "the oldest member runs 3.5.16")
			require.Equal(g.T, "first: upgrade 3.6.16", g.Refusal(g.Operator(), maintenance.Upgrade{Version: "3.6.13"}, "not-older").Hint.String())
			g.Must(maintenance.Upgrade{Version: "3.5.35", Down: true})
			g.Must(maintenance.Upgrade{Version: "3.6.16"})
			require.Equal(g.T, fake.RunningText("3.6.16", 3), g.Running())
		})
	})
}
