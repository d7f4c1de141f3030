package config

import (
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
}
