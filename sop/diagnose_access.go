package sop

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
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
		remedy: []advice{checkAgain("-sudo")}}}
}

func credentialsRejected(v View) []finding {
	l := v.denied()
	if l == nil || v.Admin.User == "" {
		return nil
	}
	return []finding{{message: fmt.Sprintf("the member on %s does not accept user %s as an administrator: %s", l.Host, v.Admin.User, short(l.Denied)),
		manual: "Correct ETCDCTL_USER and ETCDCTL_PASSWORD, or etcd_root_password in the inventory.", choices: resettingPassword(v)}}
}

// Texts of TLS errors, as Go's client reports them.
var (
	rejectsOurCertificate = []string{"remote error: tls:"}
	lacksOurCertificate   = []string{noClientCertificate, namedClientCertificate}
	unknownAuthority      = []string{"certificate signed by unknown authority"}
)

func mentions(text string, words ...string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(text, w) })
}

// everyAttemptSays returns one error if no member answers, and each one that is up fails
// with one of these texts.
func (v View) everyAttemptSays(texts ...string) (problem string) {
	for _, s := range v.memberStates() {
		switch {
		case mentions(s.look.Problem, texts...):
			problem = short(s.look.Problem)
		case s.look.Answers() || mentions(s.look.Problem, "tls:", "x509:"):
			return ""
		}
	}
	return problem
}

func clientCertificateUnusable(v View) []finding {
	problem := v.everyAttemptSays(slices.Concat(rejectsOurCertificate, lacksOurCertificate)...)
	if problem == "" || !slices.ContainsFunc(v.memberStates(), func(s memberState) bool { return s.data != dataMissing }) ||
		slices.ContainsFunc(v.reachableNames(), func(h string) bool { return v.trustProblem(h) != nil }) {
		return nil
	}
	return withCredentialSources(v, finding{message: "no member can be queried: " + problem,
		manual: "Copy files/pki from the admin host that created the cluster, or name a valid client certificate with ETCDCTL_CACERT, ETCDCTL_CERT and ETCDCTL_KEY."})
}

func caMismatch(v View) []finding {
	problem := v.everyAttemptSays(unknownAuthority...)
	if r := v.firstRefusal([]Safeguard{sameCA()}, nil); problem == "" && r != nil && v.Exists() {
		problem = r.Found
	}
	if problem == "" || v.ownCAInUse() {
		return nil
	}
	return withCredentialSources(v, finding{message: "the cluster's CA is not in files/pki: " + problem,
		manual: "Copy files/pki from the admin host that created the cluster to " + filepath.Dir(v.Inventory.Path) + ". Do not create a new CA: the members would reject its certificates."})
}

// lockedOut reports whether members may serve others while they turn the admin host away.
func (v View) lockedOut() bool {
	return !v.Exists() && len(slices.Concat(credentialsMissing(v), credentialsRejected(v), expiredCA(v), clientCertificateUnusable(v), caMismatch(v), inventoryURLsWrong(v))) > 0
}

// inventoryURLsWrong blames the inventory if every member that runs differs from it.
func inventoryURLsWrong(v View) []finding {
	var example string
	running := v.statesWhere(func(s memberState) bool { return s.unit.Active == "active" || s.alive })
	for _, s := range running {
		switch changes := v.urlChanges(s.host); {
		case s.wrongPeerURL(v) && (s.worksAsListed(v) || len(running) > 1 && v.allServe() && v.hiddenOn(s.host, v.layout(s.host).Conf) != nil):
			example = fmt.Sprintf("the member on %s has the peer URL %s, and the inventory says %s", s.host, strings.Join(s.member.PeerURLs, ","), v.PeerURL(s.host))
		case !v.Exists() && len(changes) > 0:
			example = fmt.Sprintf("the member on %s has %s %s, and the inventory says %s", s.host, changes[0].Key, changes[0].Old, changes[0].New)
		case !v.Exists() && mentions(s.look.Problem, "does not look like a TLS handshake"):
			example = fmt.Sprintf("the member on %s does not use TLS, and the inventory says %s", s.host, v.ClientURL(s.host))
		default:
			return nil
		}
	}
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

// usurped reports whether the cluster that answers is not the recorded one, while a host
// still has data of the recorded one, or whether any other copy is a rival.
func (v View) usurped() bool {
	return v.Admin.ClusterID != 0 && v.Exists() && v.ClusterID() != v.Admin.ClusterID && slices.Contains(v.presentClusters(), v.Admin.ClusterID) ||
		len(rivals(v)) > 0
}

// unreachableBecause is the reason why a host cannot be reached over SSH.
func (v View) unreachableBecause(name string) string {
	return short(cmp.Or(v.hostView(name).Problem, "it is not in the inventory"))
}
