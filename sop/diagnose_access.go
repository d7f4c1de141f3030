package sop

import (
	"cmp"
	"fmt"
	"path/filepath"
)

// accessRules are about the admin host's own way into the cluster. The members may be fine.
func accessRules() []rule {
	access := []string{"quorum", "auth", "same-list", "voters-answer", "ca"}
	return []rule{
		{id: "credentials-missing", severity: SeverityError, explains: access, detect: credentialsMissing,
			cause: "Authentication is enabled, and no password was given."},
		{id: "credentials-rejected", severity: SeverityError, explains: access, detect: credentialsRejected,
			cause: "Authentication is enabled, and the password is wrong or the user lacks the root role."},
		{id: "ca-expired", severity: SeverityCritical, explains: append(access, "certificates", "ca-key"), detect: expiredCA,
			cause: "No certificate is valid without its CA. Existing connections go on, and new ones fail."},
		{id: "client-certificate-unusable", severity: SeverityError, explains: access, detect: clientCertificateUnusable,
			cause: "The admin host has no client certificate that the members accept."},
		{id: "ca-mismatch", severity: SeverityError, explains: append(access, "certificates"), detect: caMismatch,
			cause: "files/pki next to the inventory does not contain the CA that signed the members' certificates."},
		{id: "inventory-urls-wrong", severity: SeverityError, explains: append(access, "inventory-agrees", "no-member"), detect: inventoryURLsWrong,
			cause: "The members use a different scheme, port or address than the inventory says."},
		{id: "cluster-changed", severity: SeverityError, explains: []string{"remembered-cluster"}, detect: clusterChanged,
			cause: "The cluster was rebuilt by other means, or this is the wrong inventory."},
	}
}

func credentialsMissing(v View) []finding {
	l := v.denied()
	if l == nil || v.Admin.User != "" {
		return nil
	}
	return []finding{{message: "the members answer, but authentication is enabled and no credentials were given: " + short(l.Denied),
		manual: "Set ETCDCTL_USER=root and ETCDCTL_PASSWORD, or etcd_root_password in the inventory. If the members have /etc/etcd/etcd.pass, -sudo reads the password from there. If it is lost, set the one that you want: status then shows how to reset it.",
		remedy: []advice{checkAgain().with(flagSudo)}}}
}

func credentialsRejected(v View) []finding {
	l := v.denied()
	if l == nil || v.Admin.User == "" {
		return nil
	}
	return []finding{{message: fmt.Sprintf("the member on %s does not accept user %s as an administrator: %s", l.Host, v.Admin.User, short(l.Denied)),
		manual: "Correct ETCDCTL_USER and ETCDCTL_PASSWORD, or etcd_root_password in the inventory.", choices: resettingPassword(v)}}
}

func clientCertificateUnusable(v View) []finding {
	problem := clientCertificateProblem(v)
	if problem == "" {
		return nil
	}
	return withCredentialSources(v, finding{message: "no member can be queried: " + problem,
		manual: "Copy files/pki from the admin host that created the cluster, or name a valid client certificate with ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY."})
}

func caMismatch(v View) []finding {
	problem := v.everyAttemptFails(failedUnknownAuthority)
	if r := v.firstRefusal([]Safeguard{sameCA()}, nil); problem == "" && r != nil && v.Exists() {
		problem = r.Found
	}
	if problem == "" || v.ownCAInUse() {
		return nil
	}
	return withCredentialSources(v, finding{message: "the cluster's CA is not in files/pki: " + problem,
		manual: "Copy files/pki from the admin host that created the cluster to " + filepath.Dir(v.Inventory.Path) + ". Do not create a new CA: the members would reject its certificates."})
}

func inventoryURLsWrong(v View) []finding {
	example := inventoryURLMismatch(v)
	if example == "" {
		return nil
	}
	return []finding{{message: "no member matches the inventory: " + example,
		manual: "Correct etcd_scheme, etcd_port, etcd_peer_port or the host names in " + v.Inventory.Path + "."}}
}

func clusterChanged(v View) []finding {
	r := v.firstRefusal([]Safeguard{sameCluster()}, nil)
	if r == nil || v.usurped() || wentBack(v) != "" {
		return nil
	}
	record := filepath.Join(filepath.Dir(v.Inventory.Path), ".etcdrill", "cluster-id."+v.Wanted.Name)
	return []finding{{message: fmt.Sprintf("cluster %s answers, but this inventory was last used with cluster %s", ID(v.ClusterID()), ID(v.Admin.ClusterID)),
		manual: "Check that this is the right inventory and that the cluster was rebuilt on purpose. The command deletes the recorded ID.",
		remedy: []advice{runHere("rm", record)}}}
}

// unreachableBecause is the reason why a host cannot be reached over SSH.
func (v View) unreachableBecause(name string) string {
	return short(cmp.Or(v.hostView(name).Problem, "it is not in the inventory"))
}
