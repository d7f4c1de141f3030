// Package rehearsals tests rehearsals, twins, the drill and the benchmarks.
package rehearsals

import (
	"testing"

	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
)

const (
	h10 = labtest.Host10
	h12 = labtest.Host12
	h13 = labtest.Host13
	h14 = labtest.Host14
)

func TestMain(m *testing.M) { labtest.Main(m) }
