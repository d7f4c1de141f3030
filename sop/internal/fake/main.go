package fake

import (
	"runtime"
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"
)

// Main is the TestMain of each layer. It checks that no goroutine outlives the tests. synctest
// already checks this for goroutines in fake time.
func Main(m *testing.M) {
	debug.SetGCPercent(400)    // with thousands of small clusters, GC took an eighth of the time
	runtime.MemProfileRate = 0 // each GC visits every sampled stack; -memprofilerate turns it on
	goleak.VerifyTestMain(m)
}
