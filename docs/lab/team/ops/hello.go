package ops

import "github.com/etcdrill/etcdrill/sop/runbook"

var Hello = runbook.New("hello", "writes a greeting on each member's host", func(r *runbook.Runbook) {
	for _, host := range r.Members() {
		r.Shell("greet", host, "echo hello >/tmp/hello")
	}
})
