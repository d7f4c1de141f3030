package maintenance

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/sop/testdata/contract"
)

func TestRealEtcdKeepsTheContract(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	for _, version := range []string{"3.5.37", "3.6.18", ""} {
		t.Run(cmp.Or(version, "built-in"), func(t *testing.T) {
			t.Parallel()
			spec := labtest.WithEtcds(t, version)
			spec.Inventory = []byte("all:\n  children:\n    etcd:\n      hosts:\n        " + labtest.Host10 + ": {etcd_seq: 1}\n")
			spec.Spares = []string{labtest.Host11}
			lab := labtest.BuildSpec(t, spec)
			labtest.MustRun(t, lab, labtest.Create("contract"))
			operator := lab.Operator("contract")
			defer operator.Site.Close()
			c, err := operator.Site.Observer().MemberConn(t.Context(), "https://"+labtest.Host10+":2379")
			require.NoError(t, err)
			contract.Check(t, c, "https://"+labtest.Host11+":2380")
		})
	}
}
