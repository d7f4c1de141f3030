package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPatroniURL(t *testing.T) {
	members := []string{"https://b:2379", "https://[fd00::3]:2379"}
	for _, c := range []struct{ before, names, after string }{
		{"etcd3:\n  url: https://a:2379 # one\n", "a:2379", "etcd3:\n  url: https://b:2379 # one\n"},
		{"etcd3: {url: 'https://a:a@a/'}\n", "a:2379", "etcd3: {url: 'https://a:a@b:2379/'}\n"},
		{"etcd3:\n  proxy: https://a:1\n  url: https://c:1\n", "a:1", "etcd3:\n  proxy: https://b:2379\n  url: https://c:1\n"},
		{"etcd3:\n  hosts: b:2379\n  url: https://a:1\n", "a:1", "etcd3:\n  hosts: b:2379\n  url: https://b:2379\n"},
		{"etcd3:\n  url: https://[fd00::3]\n", "[fd00::3]:2379", "etcd3:\n  url: https://[fd00::3]\n"},
	} {
		got, err := PatroniEndpoints([]byte(c.before))
		require.NoError(t, err)
		require.Equal(t, []string{c.names}, got)
		after, err := EditPatroni([]byte(c.before), members)
		require.NoError(t, err)
		require.Equal(t, c.after, string(after))
	}

	p, err := ParsePatroni([]byte("etcd3:\n  url: https://u:p%40@a\n  protocol: http\n  username: ignored\n"))
	require.NoError(t, err)
	require.Equal(t, Patroni{User: "u", Password: "p%40", ByURL: true}, p)

	_, err = PatroniEndpoints([]byte("etcd3:\n  url: https://u:hush@a:port\n"))
	require.ErrorContains(t, err, "line 2: etcd3.url is not a URL")
	require.NotContains(t, err.Error(), "hush")
}
