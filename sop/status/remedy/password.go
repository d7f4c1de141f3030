package remedy

import (
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PasswordResetChoices returns the way to replace a lost root password, if there is one. A member
// with client-cert-auth takes the common name of a client's certificate as its user, so the
// owner of the CA's key can log in as root. It is a choice, because the password may only be
// mistyped.
func PasswordResetChoices(v view.View) advice.Choices {
	members := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Report.Denied != "" })
	if len(members) == 0 || !canIssueCertificate(v) {
		return nil
	}
	reset := advice.Choice{
		Keeps: "all keys and users, and replace a lost root password",
		Loses: "the old password: update it in the inventory, in etcd.pass and in the clients that log in as root",
	}
	for _, s := range members {
		if acceptsCertLogin(v, s.Host) {
			reset.Commands = resetByCertLogin(v, s.Host)
			return advice.Choices{reset}
		}
	}
	if len(members) < len(v.Wanted.Hosts) {
		return nil // a restart could cost the quorum
	}
	h := members[0].Host
	reset.Commands = slices.Concat(
		editAndRestart(v, h, "set client-cert-auth to true, for clients"),
		resetByCertLogin(v, h),
		editAndRestart(v, h, "undo that change"),
	)
	reset.Loses += "; the member on " + h + " restarts twice, and may reject Patroni until the last command"
	return advice.Choices{reset}
}

func canIssueCertificate(v view.View) bool {
	hasCAKey := v.Admin.CA != "" && !v.Admin.External
	return v.LayoutOn(view.AnyHost).TLS && hasCAKey
}

func acceptsCertLogin(v view.View, host string) bool {
	running := view.InstallationOn(v, host).Running
	return running != nil && running.Values["client-cert-auth"] == "true"
}

// resetByCertLogin issues a certificate for root, changes the password with it, and deletes it.
func resetByCertLogin(v view.View, host string) []advice.Command {
	dir := filepath.Join(filepath.Dir(v.Inventory.Path), "files/pki/ca")
	caCert, caKey := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key")
	cert, key := filepath.Join(dir, "root-login.crt"), filepath.Join(dir, "root-login.key")
	issue := shell.Sprintf("openssl req -new -newkey rsa:2048 -nodes -subj /CN=root -keyout %s | "+
		"openssl x509 -req -days 1 -set_serial %d -CA %s -CAkey %s -out %s",
		key, v.Taken.Unix(), caCert, caKey, cert)
	change := shell.Sprintf("env -u ETCDCTL_USER -u ETCDCTL_PASSWORD "+
		"ETCDCTL_ENDPOINTS=%s ETCDCTL_CACERT=%s ETCDCTL_CERT=%s ETCDCTL_KEY=%s etcdctl user passwd root",
		v.ClientURL(host), caCert, cert, key)
	return []advice.Command{advice.Shell(issue), {Shell: change, Connects: true}, advice.RunLocal("rm", cert, key)}
}

func editAndRestart(v view.View, host, change string) []advice.Command {
	return []advice.Command{
		advice.RunOnHost(host, shell.Comment(shell.Join("vi", v.LayoutOn(host).Conf), change)),
		advice.RunOnHost(host, shell.Join("systemctl", "restart", v.UnitName(host))),
	}
}
