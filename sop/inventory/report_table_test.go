package inventory

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLongValueWidensOnlyItsOwnRow(t *testing.T) {
	long := strings.Repeat("x", 200)
	var table strings.Builder
	writeRows(&table, []reportRow{{"db1", "(etcd)", "a.yml:1"}, {"ssh_args", long, "a.yml:2"}, {"port", "2379", "a.yml:3"}})
	require.Equal(t, "db1       (etcd)  a.yml:1\nssh_args  "+long+"  a.yml:2\nport      2379    a.yml:3\n", table.String())
}
