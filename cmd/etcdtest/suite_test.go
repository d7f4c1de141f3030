package etcdtest_test

import (
	"flag"
	"testing"

	"github.com/etcdrill/etcdrill/cmd/etcdtest"
	"github.com/etcdrill/etcdrill/internal/testenv"
)

var suite = flag.String("suite", "destroy-safeguarded", "the scenarios of TestSuite, as for scenario:run")

func TestSuite(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	etcdtest.RunSuite(t, *suite)
}
