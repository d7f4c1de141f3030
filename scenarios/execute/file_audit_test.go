package execute

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
)

func TestAudit(t *testing.T) {
	before := map[string]string{"10.10.10.10:/etc/a": "1", "10.10.10.10:/etc/b": "1", "fd00::1:/c": "1", "inventory": "1"}
	after := map[string]string{"10.10.10.10:/etc/a": "1", "fd00::1:/c": "2", "inventory": "2", "10.10.10.10:/etc/d": "1"}
	require.Equal(t, &check.Audit{Changes: []check.FileChange{
		{Host: "fd00::1", Path: "/c", What: check.Changed},
		{Host: "10.10.10.10", Path: "/etc/b", What: check.Gone},
		{Host: "10.10.10.10", Path: "/etc/d", What: check.New},
		{Path: "inventory", What: check.Changed},
	}}, auditOf(before, after))
	require.Equal(t, &check.Audit{}, auditOf(before, before))
}
