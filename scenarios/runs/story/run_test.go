package story

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Setting another etcd version in an inventory changes nothing else in it.
func TestAsking(t *testing.T) {
	in := func(lines string) string {
		return `all:
  children:
    etcd:
      hosts:
        10.10.10.10: {etcd_seq: 1}
      vars:
        etcd_cluster: etcd # of them all
` + lines + `        pg_vip_enabled: true
`
	}
	first, err := withEtcdVersion([]byte(in("")), "3.6.16", "/there/etcd", "0e1")
	require.NoError(t, err)
	require.Equal(t, in("        etcd_version: 3.6.16\n        etcd_binary_from: /there/etcd\n        etcd_binary_sha256: \"0e1\"\n"), string(first))
	then, err := withEtcdVersion(first, "3.7.3", "/here/etcd", "0e2")
	require.NoError(t, err)
	require.Equal(t, in("        etcd_version: 3.7.3\n        etcd_binary_from: /here/etcd\n        etcd_binary_sha256: \"0e2\"\n"), string(then))
	_, err = withEtcdVersion([]byte("etcd: { hosts: { 10.10.10.10: { etcd_seq: 1 } } }\n"), "3.7.3", "/here/etcd", "0e2")
	require.ErrorContains(t, err, "etcd_cluster:")
}

func TestAllOf(t *testing.T) {
	for _, c := range []struct {
		found map[string]string
		some  bool
		says  string
	}{
		{map[string]string{"a": "3.7.3", "b": "3.7.3"}, false, ""},
		{map[string]string{"a": "3.7.3", "b": "3.6.16"}, false, "b runs etcd 3.6.16; expected etcd 3.7.3"},
		{map[string]string{"a": "3.7.3", "b": "3.7.3, and will restart as 3.6.16"}, false, "will restart as 3.6.16"},
		{map[string]string{"a": "3.7.3", "b": "3.6.16"}, true, ""},
		{map[string]string{"a": "3.7.3", "b": "3.7.3"}, true, "but only some should"},
		{map[string]string{"a": "3.6.16", "b": "3.6.16"}, true, "a runs etcd 3.6.16, b runs etcd 3.6.16"},
	} {
		err := checkRelease(c.found, "3.7.3", c.some)
		if c.says == "" {
			require.NoError(t, err, "%v", c.found)
			continue
		}
		require.ErrorContains(t, err, c.says, "%v", c.found)
	}
}
