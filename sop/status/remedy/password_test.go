package remedy

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestHowALostPasswordIsReplaced(t *testing.T) {
	row := outlineRows(t, func(v view.View) []advice.Command {
		for _, c := range PasswordResetChoices(v) {
			return c.Commands
		}
		return nil
	})
	withCA := func() *site { return healthy().Edit(func(v *view.View) { v.Admin.CA = "ab:cd" }) }
	certAuth := func(value string) func(*node) {
		return func(n *node) {
			n.Installation.Running = &settings.Config{Values: settings.Values{"client-cert-auth": value}}
		}
	}
	accepting := func() *site { return withCA().Deny().With(certAuth("true"), C) }
	const byCertificate = "openssl; env; rm"
	const withRestarts = "vi; systemctl; " + byCertificate + "; vi; systemctl"
	row("a member accepts certificates", accepting(), byCertificate)
	row("none does", withCA().Deny().With(certAuth("false")), withRestarts)
	row("that is not known", withCA().Deny(), withRestarts)
	row("a restart would cost the quorum", withCA().Deny().Stop(C), "")
	row("no member rejects the password", new(site).Edit(func(v *view.View) { v.Admin.CA = "ab:cd" }), "")
	row("the admin host has no CA", accepting().Edit(func(v *view.View) { v.Admin.CA = "" }), "")
	row("it lacks the CA's key", accepting().Edit(func(v *view.View) { v.Admin.External = true }), "")
	row("the members do not use TLS",
		accepting().Edit(func(v *view.View) { view.InstallationOn(*v, view.AnyHost).TLS = false }), "")
}
