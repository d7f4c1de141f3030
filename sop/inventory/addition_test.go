package inventory

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNewEntryGetsTheProtectionOfTheOthers(t *testing.T) {
	for name, c := range map[string]struct{ before, entry string }{
		"flow":  {"etcd:\n  hosts:\n    a: { etcd_seq: 1, etcd_safeguard: true }\n", "b: { etcd_seq: 2, etcd_safeguard: true }\n"},
		"block": {"etcd:\n  hosts:\n    a:\n      etcd_seq: 1\n      etcd_clean: no\n", "b:\n      etcd_seq: 2\n      etcd_clean: false\n"},
		"JSON":  {`{"etcd": {"hosts": {"a": {"etcd_seq": 1, "etcd_safeguard": true}}}}`, `"b": {"etcd_seq": 2, "etcd_safeguard": true}`},
		"INI":   {"[etcd]\na etcd_safeguard=true etcd_clean=false\n", "b etcd_safeguard=true etcd_clean=false\n"},
		"commented out": {
			"etcd:\n  hosts:\n    a: { etcd_seq: 1, etcd_safeguard: true }\n    # b: { etcd_seq: 2 }\n",
			"b: { etcd_seq: 2, etcd_safeguard: true }\n",
		},
		"group variable": {"etcd:\n  hosts:\n    a: { etcd_seq: 1 }\n  vars: { etcd_safeguard: true }\n", "b: { etcd_seq: 2 }\n"},
	} {
		after, err := AddHost([]byte(c.before), "etcd", "b", 2)
		require.NoError(t, err, name)
		require.True(t, strings.Contains(string(after), c.entry), "%s:\n%s", name, after)
	}
}
