package judge

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
)

// A Scope says what kind of run is judged, and so which checks apply. It is decided once, before the
// run begins. The zero value is that of a rehearsal or a drill.
type Scope struct {
	IsScenario bool
	IsFile     bool // the scenario was read from a file
	IsScript   bool // the command under test is a user's script
	// Restarts is set if something other than etcdrill may change a host. The lab then restarts each member.
	Restarts     bool
	TriesClients bool          // a rehearsal tries the clients in the files of its twin
	HasBackup    bool          // the scenario mentions a backup, so an empty cluster is not the goal of a recovery
	Workload     []string      // the checks of the user's own client; empty if none runs
	MaxWriteGap  time.Duration // if it is set, it alone decides whether an outage is a violation
	Inspections  []Inspection

	Postgres     *rules.PostgresLimits // nil unless the scenario has PostgreSQL
	HasVIP       bool
	SwitchesOver bool // the scenario ends with a switchover
}

// CheckNames returns the names of the checks that may run.
func (s Scope) CheckNames() (names []string) {
	for _, row := range checkTable(s) {
		if row.applies {
			names = append(names, row.checkNames()...)
		}
	}
	return names
}

func (s Scope) postgresChecks() []string {
	if s.Postgres == nil {
		return nil
	}
	return s.Postgres.CheckNames(s.HasVIP)
}

func (s Scope) inspectionNames() (names []string) {
	for _, i := range s.Inspections {
		names = append(names, i.Name)
	}
	return names
}

// statesMembers reports whether the scenario says which members or voters it expects.
func (s Scope) statesMembers() bool {
	names := s.inspectionNames()
	return slices.Contains(names, string(AllMembers)) || slices.Contains(names, string(OnlyVoters))
}
