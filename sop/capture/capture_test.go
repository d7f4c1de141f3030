package capture

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func versionOne(t *testing.T) string {
	content, err := os.ReadFile("testdata/version-1.yml")
	require.NoError(t, err)
	return string(content)
}

// The file was written by the first etcdrill that had captures. It must never be edited.
func TestVersionOneIsReadWhole(t *testing.T) {
	c, err := Read("testdata/version-1.yml")
	require.NoError(t, err)
	text, err := c.Marshal()
	require.NoError(t, err)
	require.YAMLEq(t, versionOne(t), string(text))
}

func TestBadValuesAreRefusedWithTheirLine(t *testing.T) {
	good := versionOne(t)
	for _, bad := range []struct{ old, new, says string }{
		{"version: 1", "version: 2", "use a newer etcdrill"},
		{"group: etcd", "group: ../../x", "expected a name"},
		{"group: etcd", "gruop: etcd", `unknown key "gruop"`},
		{"group: etcd", "group: &a etcd", "no YAML anchors"},
		{"group: etcd", "group: ! etcd", "YAML reads as a tag"},
		{"service: running", "service: dancing", "expected one of running"},
		{"address: 10.10.10.10", "address: 169.254.0.1", "expected the IP address of a host"},
		{"data-dir: /data/etcd", "data-dir: /data/../../etc", "expected an absolute path"},
		{"data-dir: /data/etcd", "data-dir: /proc/sys", "expected an absolute path"},
		{"binary: /usr/bin/etcd", `binary: "/usr/bin/etcd; id"`, "expected an absolute path"},
		{"user: etcd", `user: "etcd\nExecStartPre=/bin/id"`, "expected a name"},
		{"name: etcd-1", "name: -oProxyCommand", "expected a name"},
		{"peer-url: https://10.10.10.10:2380", "peer-url: https://a:b@10.10.10.10:2380", "expected a URL"},
		{"election-timeout:", "log-outputs:", "cannot have this setting"},
		{`election-timeout: "1000"`, "election-timeout: soon", "whole number"},
		{`election-timeout: "1000"`, "listen-metrics-urls: unix:///run/x", "expected URLs"},
		{"endpoints: [10.10.10.10", "endpoints: [192.0.2.1", "192.0.2.1 is not in hosts"},
		{"etcd_cluster: etcd", `etcd_cluster: "{{ lookup('pipe', 'id') }}"`, "without a template"},
		{"etcd_cluster: etcd", "ansible_connection: local", "cannot have this variable"},
		{"etcd_cluster: etcd", "etcd_binary_from: /bin/sh", "cannot have this variable"},
		{"etcd_cluster: etcd", "etcd_extra_config: {log-outputs: [/tmp/x]}", "cannot have this setting"},
	} {
		before, after, found := strings.Cut(good, bad.old)
		require.True(t, found, bad.old)
		_, err := Parse("prod.yml", []byte(before+bad.new+after))
		require.ErrorContains(t, err, fmt.Sprintf("prod.yml:%d: ", strings.Count(before, "\n")+1), bad.new)
		require.ErrorContains(t, err, bad.says, bad.new)
	}
}

func TestOtherFilesAreRefused(t *testing.T) {
	good := versionOne(t)
	for text, says := range map[string]string{
		"":                                       "not a capture",
		"all: {}":                                "not a capture",
		"a: [":                                   "invalid YAML",
		"version: 1":                             "the key hosts is missing",
		good + "---\na: b":                       "one YAML document",
		good + strings.Repeat("#", MaxSiteBytes): "at most 16 MiB",
		"version: 1\nhosts: [" + strings.Repeat("{},", MaxSiteHosts+1) + "]":               "at most 4000 items",
		strings.Replace(good, "https://10.10.10.10:2380", "https://192.0.2.1:2380", 1):     "not the address of this host",
		strings.Replace(good, "10.10.10.10: {etcd_seq: 1}", "192.0.2.1: {etcd_seq: 1}", 1): "in the inventory and not in hosts",
	} {
		_, err := Parse("prod.yml", []byte(text))
		require.ErrorContains(t, err, says)
	}
}

func TestSettingsThatAreURLsAreKept(t *testing.T) {
	text := strings.NewReplacer(
		`election-timeout: "1000"`, "listen-metrics-urls: http://10.10.10.10:2381,http://127.0.0.1:2381",
		"etcd_cluster: etcd", `etcd_extra_config: {listen-client-http-urls: "https://<address>:2382"}`,
	).Replace(versionOne(t))
	c, err := Parse("prod.yml", []byte(text))
	require.NoError(t, err)
	c.Restrict()
	kept, err := c.Marshal()
	require.NoError(t, err)
	require.YAMLEq(t, text, string(kept))
}
