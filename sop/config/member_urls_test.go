package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestURLChanges(t *testing.T) {
	const peer, client = "https://10.0.0.1:2380", "https://10.0.0.1:2379"
	keys := func(m Member) (all []string) {
		for _, c := range m.URLChanges(peer, client) {
			all = append(all, c.Key)
		}
		return all
	}
	require.Empty(t, keys(Member{}), "the URLs are set elsewhere")
	require.Empty(t, keys(Member{PeerURL: peer, ClientURL: "https://etcd1.example:2379", ListenPeer: []string{"https://0.0.0.0:2380"}}))
	require.Equal(t, []string{keyListenClient}, keys(Member{ClientURL: client, ListenClient: []string{"https://127.0.0.1:2379"}}))
	require.Equal(t, []string{keyClientURL}, keys(Member{ClientURL: "https://localhost:2379", ListenClient: []string{client}}))
	require.Equal(t, []string{keyPeerURL, keyListenPeer}, keys(Member{PeerURL: "http://10.0.0.1:2380"}))

	for form, before := range map[Form]string{
		YAML: "# mine\ninitial-advertise-peer-urls: https://10.0.0.2:2380\nlisten-peer-urls: https://10.0.0.2:2380\nlog-level: warn\n",
		Env:  "# mine\nETCD_INITIAL_ADVERTISE_PEER_URLS=https://10.0.0.2:2380\nETCD_LISTEN_PEER_URLS=https://10.0.0.2:2380\nETCD_LOG_LEVEL=warn\n",
	} {
		m, err := ParseConf(form, []byte(before))
		require.NoError(t, err)
		after, err := EditURLs(form, []byte(before), m.URLChanges(peer, client))
		require.NoError(t, err)
		require.Equal(t, strings.ReplaceAll(before, "10.0.0.2", "10.0.0.1"), string(after))
	}
}
