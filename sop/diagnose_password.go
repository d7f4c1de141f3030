package sop

import (
	"path/filepath"

	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

// resettingPassword returns the way to replace a lost root password, if there is one. A member
// with client-cert-auth takes the common name of a client's certificate as its user, so the
// owner of the CA's key can log in as root. It is a choice, because the password may only be
// mistyped.
func resettingPassword(v View) []choice {
	members := v.statesWhere(func(s memberState) bool { return s.look.Denied != "" })
	if len(members) == 0 || !v.layout(anyHost).TLS || v.Admin.CA == "" || v.Admin.External {
		return nil
	}
	h, ready := members[0].host, false
	for _, s := range members {
		if running := v.installation(s.host).Running; !ready && running != nil && running.Values["client-cert-auth"] == "true" {
			h, ready = s.host, true
		}
	}
	dir := filepath.Dir(v.Inventory.Path)
	ca, login := filepath.Join(dir, "files/pki/ca/ca"), filepath.Join(dir, "files/pki/ca/root-login")
	commands := []advice{
		{shell: shell.Sprintf("openssl req -new -newkey rsa:2048 -nodes -subj /CN=root -keyout %s | openssl x509 -req -days 1 -set_serial %d -CA %s -CAkey %s -out %s",
			login+".key", v.Taken.Unix(), ca+".crt", ca+".key", login+".crt")},
		{connects: true, shell: shell.Sprintf("env -u ETCDCTL_USER -u ETCDCTL_PASSWORD ETCDCTL_ENDPOINTS=%s ETCDCTL_CACERT=%s ETCDCTL_CERT=%s ETCDCTL_KEY=%s etcdctl user passwd root",
			v.ClientURL(h), ca+".crt", login+".crt", login+".key")},
		runHere("rm", login+".crt", login+".key"),
	}
	reset := choice{keeps: "all keys and users, and replace a lost root password", commands: commands,
		loses: "the old password: update it in the inventory, in etcd.pass and in the clients that log in as root"}
	if !ready {
		if len(members) < len(v.Wanted.Hosts) {
			return nil // a restart could cost the quorum
		}
		edit := func(what string) []advice {
			return []advice{runOnHost(h, shell.Comment(shell.Join("vi", v.layout(h).Conf), what)), runOnHost(h, shell.Join("systemctl", "restart", v.unit(h)))}
		}
		reset.commands = append(append(edit("set client-cert-auth to true, for clients"), commands...), edit("undo that change")...)
		reset.loses += "; the member on " + h + " restarts twice, and may reject Patroni until the last command"
	}
	return []choice{reset}
}
