package diagnose_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

func TestStatusSaysWhyTheRESTAPICannotBeUsed(t *testing.T) {
	testenv.Slow(t)
	const allIsWell = "Nothing needs action"
	edit := func(old, edited string) func(*fake.Machine) {
		return func(m *fake.Machine) { m.Replace(config.PatroniPath, old, edited) }
	}
	useServerCert := func(m *fake.Machine) {
		m.Replace(config.PatroniPath, "ctl:", "unused:")
		m.Patroni.ClientCert.Cert, m.Patroni.ClientCert.Key, m.Patroni.ClientCert.KeyPassword = "/pg/cert/api.pem", "", ""
	}
	for _, row := range []struct {
		name   string
		change func(*fake.Machine)
		says   []string
	}{
		{"the certificate works", func(*fake.Machine) {}, []string{allIsWell}},
		{"a wrong password of the key", edit(fake.KeyPassword, "mistyped"),
			[]string{"Needs action: patroni-api-unusable", "ctl.keyfile_password"}},
		{"a certificate of another CA", edit("ctl.crt", "other.crt"),
			[]string{"Needs action: patroni-api-unusable", "unknown ca", "signed by restapi.cafile"}},
		{"no certificate", edit("ctl:", "unused:"),
			[]string{"Needs action: patroni-api-unusable", "that ctl.certfile and ctl.keyfile are set"}},
		{"an edit that Patroni has not loaded", edit("required", "none"),
			[]string{"Needs action: patroni-api-unusable", "has loaded its present"}},
		{"only the API's own certificate", useServerCert,
			[]string{"Needs action: patroni-api-credentials", "no ctl.certfile"}},
		{"a Patroni that presents that itself", func(m *fake.Machine) {
			useServerCert(m)
			m.Patroni.Version = "3.0.4"
		}, []string{allIsWell}},
		{"a wrong login", edit("ctl:", "ctl:\n  authentication: {username: postgres, password: mistyped}"),
			[]string{"Needs action: patroni-api-credentials", "ctl.authentication"}},
		{"an allowlist without the host", edit("restapi:", "restapi:\n  allowlist: [127.0.0.1, 192.0.2.0/24]"),
			[]string{"Nothing that was checked needs action", "restapi.allowlist"}},
		{"an allowlist with its network", edit("restapi:", "restapi:\n  allowlist: [10.0.0.0/8]"), []string{allIsWell}},
		{"an allowlist with a name", edit("restapi:", "restapi:\n  allowlist: [db1]"), []string{allIsWell}},
		{"an allowlist with the members",
			edit("restapi:", "restapi:\n  allowlist: [127.0.0.1]\n  allowlist_include_members: yes"), []string{allIsWell}},
	} {
		t.Run(row.name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				m := g.World.Machines[fake.PgHosts[1]]
				m.RequireClientCert()
				row.change(m)
				g.Settle()
				text := strings.Join(strings.Fields(report.ReportOf(g.Examine()).Text()), " ")
				for _, wanted := range row.says {
					require.Contains(t, text, wanted)
				}
				require.NotContains(t, text, fake.KeyPassword)
				require.NotContains(t, text, "mistyped")
			})
		})
	}
}
