package member_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

func TestSettingsInHasOnlyThoseOfTheFile(t *testing.T) {
	want := settings.Values{"name": "a", "client-cert-auth": "true"}
	for _, c := range []struct {
		form    config.Form
		content string
	}{
		{config.YAML, "name: a\n# data-dir: /x\nclient-transport-security:\n  client-cert-auth: true\n"},
		{config.Env, "ETCD_NAME=\"a\"\n# ETCD_DATA_DIR=/x\nSECRET=hush\nETCD_CLIENT_CERT_AUTH=true\n"},
		{config.Env, "ETCD_NAME=a\nDAEMON_ARGS=\"--client-cert-auth\"\n"},
		{config.Flags, "[Service]\nEnvironment=ETCD_NAME=a SECRET=hush\nExecStart=/usr/bin/etcd \\\n  --client-cert-auth\n"},
		{config.Flags, "[Service]\n# --data-dir=/x\nExecStart=/usr/bin/etcd --name \"a\" --client-cert-auth=true\n"},
	} {
		got, isParsed := member.SettingsIn(c.form, []byte(c.content))
		require.True(t, isParsed, c.content)
		require.Equal(t, want, got, c.content)
	}
	_, isParsed := member.SettingsIn(config.YAML, []byte("name: [a\n"))
	require.False(t, isParsed)
}
