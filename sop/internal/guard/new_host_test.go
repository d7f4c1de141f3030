package guard_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	. "github.com/etcdrill/etcdrill/sop/internal/viewtest"
	"github.com/etcdrill/etcdrill/sop/pki"
)

func TestHostsReachable(t *testing.T) {
	checkRows(t, guard.HostsReachable(C).Holds, []row{
		{"it answers", Voters(3), passes},
		{"it was not inspected", Voters(3, NotInspected(C)), "cannot be reached"},
	})
	require.Equal(t, []string{A}, guard.ReachableHostNames(Voters(3, Unreachable(B), NotInspected(C))))
}

func TestHostIsBlank(t *testing.T) {
	newHost := func(changes ...Change) view.View {
		return Voters(3, NotListed(C), Down(C), NoData(C), Together(changes...))
	}
	added := func(changes ...Change) view.View {
		return Voters(3, Learner(C), NeverStarted(C), Together(changes...))
	}
	hasRun := func(changes ...Change) view.View { return Voters(3, Learner(C), Down(C), Together(changes...)) }
	data := func(d host.Dir) Change { return DirOn(C, DataDir, d) }
	holds := func(entry string) Change { return data(host.Dir{Entries: []string{entry}}) }
	unconfigured := Installation(C, func(in *member.Installation) { in.Origin = member.FromInventory })
	used := func(dir string, stopped bool) Change {
		return packagedCluster(view.DefaultCluster{Dir: dir, Use: "3 keys", Stopped: stopped})
	}
	const notEmpty, foreign = "is not empty", "contains the data of member"
	checkRows(t, guard.HostIsBlank(C).Holds, []row{
		{"an empty host", newHost(), passes},
		{"the package's cluster runs, and has keys", newHost(used(packageDir, false)), "3 keys"},
		{"it is stopped, and has another directory", newHost(used(packageDir, true)), passes},
		{"it is stopped, and is in the data directory", newHost(used(DataDir+"/default", true)), "3 keys"},
		{"the package's etcd runs, and only root can see its data",
			newHost(hiddenData(C), UnitIs("active", C), unconfigured), needsRoot},
		{"a configured etcd runs, and only root can see its data", newHost(hiddenData(C), UnitIs("active", C)), "is active"},
		{"the learner's own data", hasRun(), passes},
		{"the learner has lost its data", hasRun(NoData(C)), "its data is missing"},
		{"only root can see the learner's data", hasRun(hiddenData(C)), needsRoot},
		{"the data of an earlier member", added(data(DataOf(99, ClusterID))), foreign},
		{"the same member ID in another cluster", added(data(DataOf(IDOf(C), OtherClusterID))), foreign},
		{"a WAL without a header", added(data(host.Dir{Entries: []string{"member"}, WAL: true})), notEmpty},
		{"the learner exited before it wrote a WAL", added(holds("member")), passes},
		{"it exited while it created the WAL", added(holds("wal.tmp")), passes},
		{"it has published its name, and restarts", hasRun(holds("member"), UnitIs("activating", C)), passes},
		{"other files on the learner's host", added(holds("dump.sql")), notEmpty},
		{"a database on a new host", newHost(holds("member")), notEmpty},
	})
}

func TestNoProxy(t *testing.T) {
	variable := func(name string) view.View {
		return Voters(1, UnitOn(A, func(u *host.Unit) { u.Env = []string{name + "=proxy:3128"} }))
	}
	checkRows(t, guard.NoProxy(A).Holds, []row{
		{"http_proxy", variable("http_proxy"), "sets http_proxy"},
		{"HTTPS_PROXY", variable("HTTPS_PROXY"), "sets HTTPS_PROXY"},
		{"ALL_PROXY", variable("ALL_PROXY"), "sets ALL_PROXY"},
		{"NO_PROXY", variable("NO_PROXY"), passes},
	})
}

func TestNotManagedByKubeadm(t *testing.T) {
	kubelet := func(load string) Change {
		return FactsOf(A, func(f *host.Facts) { f.Units[view.KubeletUnit] = host.Unit{Load: load} })
	}
	origin := func(o member.Origin) Change { return Installation(A, func(in *member.Installation) { in.Origin = o }) }
	podAside := func(changes ...Change) view.View {
		usesDir := func(v *view.View) { v.Wanted.Hosts[0].DataDir = view.KubeadmDataDir }
		return Voters(1, usesDir, DirOn(A, view.KubeadmDataDir, DataOf(99, ClusterID)), kubelet("loaded"), Down(A),
			origin(member.FromInventory), Together(changes...))
	}
	manifest := FileOn(B, view.KubeadmManifest, TextFile("kind: Pod"))
	const managed = "managed by kubeadm"
	checkRows(t, guard.NotManagedByKubeadm().Holds, []row{
		{"the manifest was moved away", podAside(), managed},
		{"the directory is empty", podAside(DirOn(A, view.KubeadmDataDir, host.Dir{})), passes},
		{"there is no kubelet", podAside(kubelet("not-found")), passes},
		{"a unit runs etcd beside the kubelet", podAside(UnitIs("active", A)), passes},
		{"such a unit is stopped", podAside(origin(member.FromHost)), passes},
		{"a member outside the inventory has the manifest", Voters(2, manifest, NotInInventory(B)), managed},
		{"a client's host has it", Voters(2, manifest, NotInInventory(B), NotListed(B)), passes},
	})
}

// ownCA puts a CA into files/pki.
func ownCA(ca *pki.CA) Change {
	return OnAdminHost(func(a *view.AdminView) { a.CA, a.CACert, a.Signer = "fingerprint", ca.CertPEM, ca.CertPEM })
}

func externalCA(v *view.View) { v.Admin.External = true }

func TestCertificatesThatCannotBeJudged(t *testing.T) {
	ca := newCA(t, 1)
	cert := FileOn(A, config.ServerCertPath, TextFile(string(issue(t, ca, "etcd-1", A).CertPEM)))
	trustsOther := FileOn(A, config.CAPath, TextFile(string(newCA(t, 2).CertPEM)))
	damaged := FileOn(A, config.CAPath, host.File{Exists: true, Problem: "Input/output error"})
	checkRows(t, guard.CertsValidFor(time.Hour).Holds, []row{
		{"another CA", Voters(1, cert, trustsOther), "unknown authority"},
		{"a CA file that only root can read", Voters(1, cert, Unreadable(A, config.CAPath)), needsRoot},
	})
	checkRows(t, guard.SameCA().Holds, []row{
		{"another CA in files/pki", Voters(1, ownCA(ca), trustsOther), "does not trust"},
		{"a CA file that cannot be read", Voters(1, ownCA(ca), damaged), passes},
	})
}

func TestCASignedMember(t *testing.T) {
	ca := newCA(t, 1)
	cert := FileOn(A, config.ServerCertPath, TextFile(string(issue(t, ca, "etcd-1", A).CertPEM)))
	expired := func(v *view.View) { v.Taken = pki.NotAfter(ca.CertPEM) }
	checkRows(t, guard.CASignedMember().Holds, []row{
		{"the cluster's CA", Voters(1, ownCA(ca), cert), passes},
		{"another CA", Voters(1, ownCA(newCA(t, 2)), cert), "no valid CA"},
		{"it has expired", Voters(1, ownCA(ca), cert, expired), "no valid CA"},
	})
	checkRows(t, guard.CanSignLocally().Holds, []row{
		{"a CA that has expired", Voters(1, ownCA(ca), expired), "the CA expires"},
		{"no CA yet", Voters(1), passes},
	})
}

func TestCertificatesProvided(t *testing.T) {
	plain := func(v *view.View) { v.Wanted.Scheme = "http" }
	hidden := Unreadable(A, config.ServerCertPath)
	const missing = "no certificate was issued"
	checkRows(t, guard.CertificatesProvided(A).Holds, []row{
		{"the host has none", Voters(1, externalCA), missing},
		{"a cluster without TLS", Voters(1, externalCA, plain), passes},
		{"only root can read the member's", Voters(1, externalCA, hidden), needsRoot},
		{"only root can read what an earlier member has left", Voters(1, externalCA, hidden, NotListed(A)), missing},
	})
}

func TestOneMachineUnderTwoNames(t *testing.T) {
	first := view.HostOrZero(Voters(1), A).Facts
	sameBoot := FactsOf(C, func(f *host.Facts) { f.BootID = first.BootID })
	sameName := FactsOf(C, func(f *host.Facts) { f.System.Hostname = first.System.Hostname })
	sameAddresses := FactsOf(C, func(f *host.Facts) { f.Addrs = first.Addrs })
	checkRows(t, inventoryAllows(plan.AddLearner{Host: C}), []row{
		{"the same machine", Voters(3, sameBoot, sameName, sameAddresses), "are the same machine"},
		{"clones of one image", Voters(3, sameName, sameAddresses), passes},
		{"containers on the host's network", Voters(3, sameBoot, sameAddresses), passes},
		{"containers with one host name", Voters(3, sameBoot, sameName), passes},
	})
}

func TestSuppliedCertificateOfAnotherIssuer(t *testing.T) {
	ca, other := newCA(t, 1), newCA(t, 2)
	present := issue(t, ca, "etcd-1", A).CertPEM
	installed := Together(ownCA(ca), FileOn(A, config.ServerCertPath, TextFile(string(present))))
	const otherIssuer = "would be from another CA"
	for _, c := range []struct {
		situation    string
		purpose      plan.CertPurpose
		begins, ends time.Duration // relative to the present certificate
		view         view.View
		found        string
	}{
		{"a newer one", plan.RenewsCerts, time.Hour, 0, Voters(1, installed), passes},
		{"in a command that is not about certificates", plan.KeepsCerts, time.Hour, 0, Voters(1, installed), otherIssuer},
		{"an older one", plan.RenewsCerts, -time.Hour, -time.Hour, Voters(1, installed, externalCA), otherIssuer},
		{"an external CA has backdated it", plan.RenewsCerts, -time.Hour, time.Hour, Voters(1, installed, externalCA), passes},
		{"the present one cannot be read", plan.RenewsCerts, 0, 0, Voters(1, Unreadable(A, config.ServerCertPath)), needsRoot},
		{"that is a former member's", plan.RenewsCerts, 0, 0, Voters(1, Unreadable(A, config.ServerCertPath), NotListed(A)), passes},
	} {
		t.Run(c.situation, func(t *testing.T) {
			old, supplied := certs.Leaf(present), *certs.Leaf(issue(t, other, "etcd-1", A).CertPEM)
			supplied.NotBefore, supplied.NotAfter = old.NotBefore.Add(c.begins), old.NotAfter.Add(c.ends)
			same := guard.SameCertificate(func(v view.View) guard.CertReplacement {
				return guard.CertReplacement{Pair: guard.ServerPair(v, A), New: &supplied, IsSupplied: true, Purpose: c.purpose}
			})
			requireFound(t, c.found, same.Holds(c.view))
		})
	}
}
