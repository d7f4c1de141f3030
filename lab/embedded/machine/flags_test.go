//go:build linux

package machine

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckFlags(t *testing.T) {
	require.NoError(t, checkFlags(strings.Fields("--name n1 --client-cert-auth --quota-backend-bytes -1 --initial-cluster-state=new --config-file /etc/etcd/etcd.conf")))
	require.EqualError(t, checkFlags(strings.Fields("--client-cert-auth --enable-v2=true")), "flag provided but not defined: -enable-v2")
}
