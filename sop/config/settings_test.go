package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Rehearsed keeps all settings of the file, except for the data directory and the log.
func TestRehearsed(t *testing.T) {
	file, env, err := Rehearsed(YAML, []byte("name: a\ndata-dir: '/data/etcd'\nlog-outputs: [/var/log/etcd.log]\nenable-log-rotation: true\nelection-timeout: 1000\n"))
	require.NoError(t, err)
	require.Empty(t, env)
	require.YAMLEq(t, "name: a\ndata-dir: "+Nowhere+"\nelection-timeout: 1000\n", string(file))
	file, env, err = Rehearsed(Env, []byte("ETCD_NAME=\"a b\"\nETCD_DATA_DIR=/data/etcd\nETCD_LOG_OUTPUTS=/var/log/etcd.log\n"))
	require.NoError(t, err)
	require.Empty(t, file)
	require.Equal(t, []string{"ETCD_NAME=a b", "ETCD_DATA_DIR=" + Nowhere}, env)
}

func TestRehearsedOptions(t *testing.T) {
	require.Equal(t, []string{"--name", "a"},
		RehearsedOptions([]string{"--name", "a", "--data-dir", "/data/etcd", "-log-outputs=/var/log/etcd.log", "--enable-log-rotation"}))
}

func TestGone(t *testing.T) {
	require.Equal(t, "corrupt-check-time", Gone("3.7")["experimental-corrupt-check-time"])
	require.Contains(t, Gone("3.6"), "enable-v2")
	require.Contains(t, Gone("3.5"), "debug")
	require.Empty(t, Gone("3.4"))
}
