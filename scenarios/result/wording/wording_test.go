package wording

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClipKeepsWordsWhole(t *testing.T) {
	require.Equal(t, "see journalctl", Clip("see journalctl", 14))
	require.Equal(t, "see..", Clip("see journalctl -xeu", 14))
	require.Equal(t, "see journalctl..", Clip("see journalctl -xeu", 16))
	require.Equal(t, "journ..", Clip("journalctl", 7))
}

func TestFoldHosts(t *testing.T) {
	require.Equal(t, []string{"etcd on 10.0.0.1 exits (likewise on 10.0.0.3 and 10.0.0.4)", "10.0.0.2 is full"},
		FoldHosts([]HostText{
			{"10.0.0.1", "etcd on 10.0.0.1 exits"}, {"10.0.0.2", "10.0.0.2 is full"},
			{"10.0.0.3", "etcd on 10.0.0.3 exits"}, {"10.0.0.4", "etcd on 10.0.0.4 exits"},
		}))
	onOneHost := []HostText{{"a", "port 2379 is taken"}, {"a", "port 2380 is taken"}}
	require.ElementsMatch(t, []string{onOneHost[0].Text, onOneHost[1].Text}, FoldHosts(onOneHost))
}

func TestFoldLines(t *testing.T) {
	lines := []string{"etcd is enabled on 10.0.0.1", "1 key was deleted", "etcd is enabled on 10.0.0.2"}
	require.Equal(t, []string{"etcd is enabled on 10.0.0.1 (likewise on 10.0.0.2)", "1 key was deleted"}, FoldLines(lines))
}
