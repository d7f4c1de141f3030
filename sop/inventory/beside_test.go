package inventory

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBeside(t *testing.T) {
	dir := t.TempDir()
	for path, content := range map[string]string{
		"pigsty.yml":                   "all:\n  vars: { etcd_port: 2379, etcd_wal_dir: /wal/etcd }\n  children:\n    etcd: { hosts: { 10.0.0.1: { etcd_seq: 1 } }, vars: { etcd_cluster: dcs, etcd_clean: true } }\n    rack: { hosts: { 10.0.0.1: } }\n    other: { hosts: { 10.0.0.2: } }\n",
		"group_vars/etcd.yml":          "etcd_clean: yes\netcd_safeguard: true\netcd_cluster: dcs\netcd_data_dir: /x\nntp: a\n",
		"group_vars/all/ports.yml":     "etcd_port: 2379\netcd_wal_dir: '{{ wal }}/etcd'\netcd_peer_port: 12380\n",
		"group_vars/rack":              "etcd_clean: no\n",
		"group_vars/other.yml":         "etcd_clean: false\n",
		"host_vars/10.0.0.1.yaml":      "etcd_seq: 1\netcd_data: /srv/etcd\n",
		"host_vars/10.0.0.2/main.yaml": "etcd_data: /srv/etcd\n",
	} {
		path = filepath.Join(dir, path)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	}
	var found []string
	read := mustRead(t, filepath.Join(dir, "pigsty.yml"))
	require.Empty(t, read.Beside("etcd"), "Read has read them")
	parsed, err := Parse(read.Path, read.Bytes())
	require.NoError(t, err)
	for _, f := range parsed.Beside("etcd") {
		found = append(found, strings.ReplaceAll(f.String(), dir+"/", ""))
	}
	require.Equal(t, []string{
		"error: group_vars/all/ports.yml sets etcd_peer_port, but etcdrill does not read that file (set it in the inventory too)",
		"error: group_vars/all/ports.yml sets etcd_wal_dir, but etcdrill does not read that file (set it in the inventory too)",
		"error: group_vars/etcd.yml sets etcd_safeguard, but etcdrill does not read that file (set it in the inventory too)",
		"error: group_vars/rack sets etcd_clean, but etcdrill does not read that file (set it in the inventory too)",
		"error: host_vars/10.0.0.1.yaml sets etcd_data, but etcdrill does not read that file (set it in the inventory too)",
	}, found)
}
