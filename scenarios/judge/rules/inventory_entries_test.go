package rules

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyASharedEntryMayOutlastItsMember(t *testing.T) {
	for groups, shared := range map[string]bool{
		"etcd: {hosts: {a: {etcd_seq: 1}}}":                                  false,
		"etcd: {hosts: {a: {ip: x}}}":                                        false,
		"etcd: {hosts: {a: }}, db: {hosts: {a: {ip: x}}}":                    false,
		"etcd: {hosts: {a: {ip: x}}}, db: {hosts: {a: {ip: x}}}":             false,
		"etcd: {hosts: {a: {ip: x}}}, db: {hosts: {a: }}":                    true,
		"etcd: {hosts: {a: {ip: x, etcd_seq: 1}}}, db: {hosts: {a: }}":       false,
		"etcd: {children: {etcd_east: {hosts: {a: }}}}":                      false,
		"etcd: {children: {east: {hosts: {a: {etcd_seq: 1}}}}}":              false,
		"etcd: {children: {masters: }}, masters: {hosts: {a: }}":             true,
		"etcd: {children: {masters: }}, masters: {hosts: {b: }}":             false,
		"etcd: {children: {kube_masters: {hosts: {a: {etcd_seq: 1}}}}}":      true,
		"etcd: {hosts: {a: }}, k8s: {children: {kube_node: {hosts: {a: }}}}": false,
	} {
		require.Equal(t, shared, HasSharedEntry([]byte("all: {children: {"+groups+"}}"), "etcd", "a"), groups)
	}
	require.False(t, HasSharedEntry([]byte("[etcd]\na\n"), "etcd", "a"))
}
