package diagnose

import (
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// adviseByRule replaces the choices if one instance is known to have all rows. Otherwise it names the doubt.
func adviseByRule(v view.View, f *advice.Finding, cluster string) {
	for _, scope := range recovery.LiveScopes(v) {
		choice := scope.Choice(v)
		if scope.Cluster(v) != cluster || scope.NeedsRoot() || choice.Primary.Host == "" {
			continue
		}
		if doubt := clientadvice.DescribeDoubt(choice); doubt != "" {
			f.Instruct("If a failover is in progress, wait for it. " + doubt)
			continue
		}
		f.Advise(advice.Choices{{
			Keeps:    "all rows, and make " + choice.Primary.String() + " the primary; it has the WAL of all others",
			OnlyIf:   "no failover is in progress",
			Commands: []advice.Command{clientadvice.PausePatroni(scope.Name()), clientadvice.StartCluster()},
		}})
	}
}
