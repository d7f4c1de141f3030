package guard_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestHostsReachable(t *testing.T) {
	row := ErrorRows(t, guard.HostsReachable(C).Holds)
	row("it answers", Voters(3), passes)
	row("it was not inspected", Voters(3).NotInspected(C), "cannot be reached")
	require.Equal(t, []string{A}, guard.ReachableHostNames(Voters(3).CutSSH(B).NotInspected(C).View()))
}

func TestHostIsBlank(t *testing.T) {
	newHost := func() *Site {
		return Voters(3).Unlist(C).Stop(C).Wipe(C)
	}
	added := func() *Site {
		return Voters(3).Learner(C).Unstarted(C)
	}
	hasRun := func() *Site { return Voters(3).Learner(C).Stop(C) }
	data := func(d host.Dir) Change { return DirOn(C, DataDir, d) }
	holds := func(entry string) Change { return data(host.Dir{Entries: []string{entry}}) }
	unconfigured := Installation(C, func(in *member.Installation) { in.Origin = member.FromInventory })
	used := func(dir string, stopped bool) Change {
		return packagedCluster(view.DefaultCluster{Dir: dir, Use: "3 keys", Stopped: stopped})
	}
	const notEmpty, foreign = "is not empty", "contains the data of member"
	row := ErrorRows(t, guard.HostIsBlank(C).Holds)
	row("an empty host", newHost(), passes)
	row("the package's cluster runs, and has keys", newHost().Edit(used(packageDir, false)), "3 keys")
	row("it is stopped, and has another directory", newHost().Edit(used(packageDir, true)), passes)
	row("it is stopped, and is in the data directory", newHost().Edit(used(DataDir+"/default", true)), "3 keys")
	row("the package's etcd runs, and only root can see its data",
		newHost().Edit(hiddenData(C)).UnitIs("active", C).Edit(unconfigured), needsRoot)
	row("a configured etcd runs, and only root can see its data",
		newHost().Edit(hiddenData(C)).UnitIs("active", C), "is active")
	row("the learner's own data", hasRun(), passes)
	row("the learner has lost its data", hasRun().Wipe(C), "its data is missing")
	row("only root can see the learner's data", hasRun().Edit(hiddenData(C)), needsRoot)
	row("the data of an earlier member", added().Edit(data(DataOf(99, ClusterID))), foreign)
	row("the same member ID in another cluster", added().Edit(data(DataOf(IDOf(C), OtherClusterID))), foreign)
	row("a WAL without a header", added().Edit(data(host.Dir{Entries: []string{"member"}, WAL: true})), notEmpty)
	row("the learner exited before it wrote a WAL", added().Edit(holds("member")), passes)
	row("it exited while it created the WAL", added().Edit(holds("wal.tmp")), passes)
	row("it has published its name, and restarts", hasRun().Edit(holds("member")).UnitIs("activating", C), passes)
	row("other files on the learner's host", added().Edit(holds("dump.sql")), notEmpty)
	row("a database on a new host", newHost().Edit(holds("member")), notEmpty)
}

func TestNoProxy(t *testing.T) {
	variable := func(name string) *Site {
		return Voters(1).Edit(UnitOn(A, func(u *host.Unit) { u.Env = []string{name + "=proxy:3128"} }))
	}
	row := ErrorRows(t, guard.NoProxy(A).Holds)
	row("http_proxy", variable("http_proxy"), "sets http_proxy")
	row("HTTPS_PROXY", variable("HTTPS_PROXY"), "sets HTTPS_PROXY")
	row("ALL_PROXY", variable("ALL_PROXY"), "sets ALL_PROXY")
	row("NO_PROXY", variable("NO_PROXY"), passes)
}

func TestNotManagedByKubeadm(t *testing.T) {
	kubelet := func(load string) Change {
		return FactsOf(A, func(f *host.Facts) { f.Units[view.KubeletUnit] = host.Unit{Load: load} })
	}
	origin := func(o member.Origin) Change { return Installation(A, func(in *member.Installation) { in.Origin = o }) }
	podAside := func() *Site {
		usesDir := func(v *view.View) { v.Wanted.Hosts[0].DataDir = view.KubeadmDataDir }
		return Voters(1).Edit(usesDir, DirOn(A, view.KubeadmDataDir, DataOf(99, ClusterID)), kubelet("loaded")).Stop(A).
			Edit(origin(member.FromInventory))
	}
	manifest := FileOn(B, view.KubeadmManifest, TextFile("kind: Pod"))
	const managed = "managed by kubeadm"
	row := ErrorRows(t, guard.NotManagedByKubeadm().Holds)
	row("the manifest was moved away", podAside(), managed)
	row("the directory is empty", podAside().Edit(DirOn(A, view.KubeadmDataDir, host.Dir{})), passes)
	row("there is no kubelet", podAside().Edit(kubelet("not-found")), passes)
	row("a unit runs etcd beside the kubelet", podAside().UnitIs("active", A), passes)
	row("such a unit is stopped", podAside().Edit(origin(member.FromHost)), passes)
	row("a member outside the inventory has the manifest", Voters(2).Edit(manifest).NotInInventory(B), managed)
	row("a client's host has it", Voters(2).Edit(manifest).NotInInventory(B).Unlist(B), passes)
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
	row := ErrorRows(t, guard.CertsValidFor(time.Hour).Holds)
	row("another CA", Voters(1).Edit(cert, trustsOther), "unknown authority")
	row("a CA file that only root can read", Voters(1).Edit(cert, Unreadable(A, config.CAPath)), needsRoot)
	row = ErrorRows(t, guard.SameCA().Holds)
	row("another CA in files/pki", Voters(1).Edit(ownCA(ca), trustsOther), "does not trust")
	row("a CA file that cannot be read", Voters(1).Edit(ownCA(ca), damaged), passes)
}

func TestCASignedMember(t *testing.T) {
	ca := newCA(t, 1)
	cert := FileOn(A, config.ServerCertPath, TextFile(string(issue(t, ca, "etcd-1", A).CertPEM)))
	expired := func(v *view.View) { v.Taken = pki.NotAfter(ca.CertPEM) }
	row := ErrorRows(t, guard.CASignedMember().Holds)
	row("the cluster's CA", Voters(1).Edit(ownCA(ca), cert), passes)
	row("another CA", Voters(1).Edit(ownCA(newCA(t, 2)), cert), "no valid CA")
	row("it has expired", Voters(1).Edit(ownCA(ca), cert, expired), "no valid CA")
	row = ErrorRows(t, guard.CanSignLocally().Holds)
	row("a CA that has expired", Voters(1).Edit(ownCA(ca), expired), "the CA expires")
	row("no CA yet", Voters(1), passes)
}

func TestCertificatesProvided(t *testing.T) {
	plain := func(v *view.View) { v.Wanted.Scheme = "http" }
	hidden := Unreadable(A, config.ServerCertPath)
	const missing = "no certificate was issued"
	row := ErrorRows(t, guard.CertificatesProvided(A).Holds)
	row("the host has none", Voters(1).Edit(externalCA), missing)
	row("a cluster without TLS", Voters(1).Edit(externalCA, plain), passes)
	row("only root can read the member's", Voters(1).Edit(externalCA, hidden), needsRoot)
	row("only root can read what an earlier member has left", Voters(1).Edit(externalCA, hidden).Unlist(A), missing)
}

func TestOneMachineUnderTwoNames(t *testing.T) {
	first := Voters(1).View().HostOrZero(A).Facts
	sameBoot := FactsOf(C, func(f *host.Facts) { f.BootID = first.BootID })
	sameName := FactsOf(C, func(f *host.Facts) { f.System.Hostname = first.System.Hostname })
	sameAddresses := FactsOf(C, func(f *host.Facts) { f.Addrs = first.Addrs })
	row := ErrorRows(t, inventoryAllows(plan.AddLearner{Host: C}))
	row("the same machine", Voters(3).Edit(sameBoot, sameName, sameAddresses), "are the same machine")
	row("clones of one image", Voters(3).Edit(sameName, sameAddresses), passes)
	row("containers on the host's network", Voters(3).Edit(sameBoot, sameAddresses), passes)
	row("containers with one host name", Voters(3).Edit(sameBoot, sameName), passes)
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
		{"a newer one", plan.RenewsCerts, time.Hour, 0, Voters(1).Edit(installed).View(), passes},
		{"in a command that is not about certificates", plan.KeepsCerts, time.Hour, 0, Voters(1).Edit(installed).View(), otherIssuer},
		{"an older one", plan.RenewsCerts, -time.Hour, -time.Hour, Voters(1).Edit(installed, externalCA).View(), otherIssuer},
		{"an external CA has backdated it", plan.RenewsCerts, -time.Hour, time.Hour, Voters(1).Edit(installed, externalCA).View(), passes},
		{"the present one cannot be read", plan.RenewsCerts, 0, 0, Voters(1).Edit(Unreadable(A, config.ServerCertPath)).View(), needsRoot},
		{"that is a former member's", plan.RenewsCerts, 0, 0, Voters(1).Edit(Unreadable(A, config.ServerCertPath)).Unlist(A).View(), passes},
	} {
		t.Run(c.situation, func(t *testing.T) {
			old, supplied := certs.Leaf(present), *certs.Leaf(issue(t, other, "etcd-1", A).CertPEM)
			supplied.NotBefore, supplied.NotAfter = old.NotBefore.Add(c.begins), old.NotAfter.Add(c.ends)
			same := guard.SameCertificate(func(v view.View) guard.CertReplacement {
				return guard.CertReplacement{Pair: guard.ServerPair(v, A), New: &supplied, IsSupplied: true, Purpose: c.purpose}
			})
			RequireError(t, c.found, same.Holds(c.view))
		})
	}
}
