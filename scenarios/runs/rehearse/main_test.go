package rehearse

import (
	"os"
	"testing"

	"github.com/etcdrill/etcdrill/lab/embedded"
)

// TestMain lets this binary serve as a lab's process. Choosing the kind of lab starts it again,
// and without embedded.Main that copy would run the tests too, and start another.
func TestMain(m *testing.M) {
	embedded.Main(os.Args)
	os.Exit(m.Run())
}
