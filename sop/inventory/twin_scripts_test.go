package inventory

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

func TestTwinForScripts(t *testing.T) {
	tree{
		"v1.2/hosts": "[etcd]\n10.0.0.1 etcd_seq=1 rack=a\n10.0.0.2 etcd_seq=2\n[etcd:vars]\nansible_password=s3cret\n",
		"v1.2/group_vars/all.yml": `
rack: z
backup_dir: "{{ node_data }}/backup"
pg_users: [{name: app, password: s3cret, createdb: true}]
api_token: s3cret
minio_secret_key: s3cret
proxy_env: {http_proxy: "http://me:s3cret@proxy", no_proxy: localhost}
conninfo: host=db password=s3cret
looked_up: "{{ lookup('file', 's3cret') }}"
opaque: !vault s3cret
`,
	}.enter(t)
	withoutAnsible(t)
	v := mustLoad(t, "v1.2/hosts")
	text, err := v.TwinForScripts(t.Context(), "etcd")
	require.NoError(t, err)
	require.NotContains(t, string(text), "s3cret")
	require.NotContains(t, string(text), "!unsafe")
	twin, err := Parse("twin.yml", text)
	require.NoError(t, err)
	require.Equal(t, absolute("v1.2/hosts"), twin.Original())
	require.Empty(t, v.Original())
	require.Equal(t, "a", twin.Host("10.0.0.1").Vars["rack"])
	vars := twin.Host("10.0.0.2").Vars
	require.Equal(t, "z", vars["rack"])
	require.Equal(t, "{{ node_data }}/backup", vars["backup_dir"])
	require.Equal(t, []any{map[string]any{"name": "app", "password": twinPassword, "createdb": true}}, vars["pg_users"])
	require.Equal(t, map[string]any{"http_proxy": twinPassword, "no_proxy": "localhost"}, vars["proxy_env"])
}

// The names are ordinary, so only their origin shows that these values are secret.
func TestTwinForScriptsHasNothingFromTheVault(t *testing.T) {
	testenv.Slow(t)
	needAnsible(t)
	tree{
		"ansible.cfg":            "[defaults]\nhash_behaviour = merge\nvault_password_file = password\n",
		"password":               "test\n",
		"inv/1-hosts":            "[etcd]\n10.0.0.1 etcd_seq=1\n",
		"inv/2-more":             "[etcd:vars]\nsite=s3cret\n",
		"inv/3-computed.yml":     "plugin: constructed\ncompose: {bucket: site}\n",
		"inv/group_vars/all.yml": "office: s3cret\nbackup: {target: s3cret}\nlimit: 5000\n",
		"inv/group_vars/etcd.yml": `
rack: a
backup: {days: 7}
etcd_extra_config: {discovery-srv-name: "{{ office }}", snapshot-count: "{{ limit }}", log-level: warn}
`,
	}.enter(t)
	runAnsible(t, "ansible-vault", "encrypt", "inv/2-more", "inv/group_vars/all.yml")
	v := mustLoad(t, "inv")
	require.Equal(t, "s3cret", v.Host("10.0.0.1").Vars["bucket"])
	text, err := v.TwinForScripts(t.Context(), "etcd")
	require.NoError(t, err)
	require.NotContains(t, string(text), "s3cret")
	for _, kept := range []string{"rack: a", "snapshot-count: 5000", "log-level: warn"} {
		require.Contains(t, string(text), kept)
	}
}
