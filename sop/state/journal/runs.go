package journal

import (
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RunName returns the name of a run's directory. The names sort by start time.
func RunName(began time.Time, p plan.Procedure, subjects []string) string {
	verb, _, _ := strings.Cut(strings.ReplaceAll(p.String(), ":", "-"), " ")
	if len(subjects) == 1 {
		verb += "-" + strings.NewReplacer("/", "-", " ", "-").Replace(subjects[0])
	}
	return RunStamp(began) + "-" + verb
}

// RunStamp formats a time for the names of runs and snapshots, so that they sort by time.
func RunStamp(t time.Time) string { return t.UTC().Format("20060102T150405.000Z") }

// ClusterOfRun returns the cluster ID in the records of a run, or zero if they have none.
func ClusterOfRun(records []Record) uint64 {
	for _, r := range records {
		if id, err := strconv.ParseUint(r.Cluster, 16, 64); err == nil {
			return id
		}
	}
	return 0
}

// RemoveMemberTitle is how journals name the removal of the member on a host.
func RemoveMemberTitle(host string) string { return "removeMember " + host }

// RotateAuthorityTitle is how journals name a phase of a CA rotation, without further flags.
func RotateAuthorityTitle(phase view.CAPhase) string { return "rotateCerts -ca=" + string(phase) }
