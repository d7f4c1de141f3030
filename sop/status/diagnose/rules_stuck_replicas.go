package diagnose

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Two primaries of one cluster can get the same timeline number. Patroni compares only those numbers, so it does
// not rewind a replica of the other primary. Such a replica stays at the end of its own WAL for ever. At first it
// seems to stream, and is ahead of the primary. Once the primary has written as much, it fails to read that WAL.
// If its own records end where one of the primary's does, it streams on, and only its history file shows the fork.

func stuckReplicaRule() Rule {
	return Rule{
		ID:       "postgres-replica-stuck",
		Severity: advice.SeverityError,
		Cause: advice.KnownCause("The replica's WAL does not fit the primary's, " +
			"as after a second primary with the same timeline number."),
		detect: stuckReplicas,
	}
}

func stuckReplicas(v view.View) (all []advice.Finding) {
	for _, r := range census.Instances(v) {
		if !mayUseThisEtcd(r) || !isManaged(r) {
			continue
		}
		replica := recovery.ReadInstance(v, v.HostOrZero(r.Host), r.Config)
		if f, found := replicaWithOtherHistory(v, replica); found {
			all = append(all, f)
			continue
		}
		follows := replica.Streams() && replica.Status.Replayed <= replica.Status.Received
		if follows || replica.Status.Received == 0 {
			continue // the usual case, which needs no look at the others
		}
		siblings := recovery.Siblings(v, replica)
		at := slices.IndexFunc(siblings, leadsUnderPatroni)
		if at < 0 || siblings[at].Status.Timeline != replica.Status.Timeline {
			continue
		}
		if seen := whyStuck(v, replica, siblings[at]); seen != "" {
			message := fmt.Sprintf("%s gets no rows from the primary %s, and a failover to it would lose them",
				replica, siblings[at])
			all = append(all, stuckReplicaFinding(replica, message, seen))
		}
	}
	return all
}

func leadsUnderPatroni(i recovery.Instance) bool { return i.State().LeadsUnderPatroni() }

func replicaWithOtherHistory(v view.View, replica recovery.Instance) (advice.Finding, bool) {
	stateOf := func(i recovery.Instance) health.InstanceState {
		return health.InstanceStateOn(v, v.HostOrZero(i.Host), i.Config)
	}
	hasForked := len(pgdata.ReadHistories(v.HostOrZero(replica.Host).Facts, replica.Config.Location())) > 0
	if !hasForked || replica.State().Activity != activity.Replica || !replica.Status.Answers() {
		return advice.Finding{}, false
	}
	siblings := recovery.Siblings(v, replica)
	at := slices.IndexFunc(siblings, leadsUnderPatroni)
	if at < 0 {
		return advice.Finding{}, false
	}
	seen := health.DescribeOtherHistory(v, stateOf(replica), stateOf(siblings[at]))
	message := fmt.Sprintf("%s has other rows than the primary %s, and a failover to it would lose the primary's",
		replica, siblings[at])
	return stuckReplicaFinding(replica, message, seen), seen != ""
}

// whyStuck returns what shows that a replica cannot follow the primary, or "".
func whyStuck(v view.View, replica, primary recovery.Instance) string {
	received, replayed := replica.Status.Received, replica.Status.Replayed
	// The primary was read at another moment, so its position alone proves nothing.
	isAheadOfPrimary := primary.Status.Written > 0 && int64(replayed) > primary.Status.Written
	if replica.Streams() && isAheadOfPrimary {
		return fmt.Sprintf("it has replayed WAL up to %s, and the primary's WAL ends at %s", replayed, received)
	}
	if replayed >= received {
		return ""
	}
	for _, c := range troubledClientsOf(v, advice.Finding{Host: replica.Host}) {
		if c.Client.Path == replica.Config.Path && c.FailsToReadWALAt(uint64(replayed)) {
			return fmt.Sprintf("it has received WAL up to %s, and logs an invalid record at %s again and again",
				received, replayed)
		}
	}
	return ""
}

func stuckReplicaFinding(replica recovery.Instance, message, seen string) advice.Finding {
	f := advice.Finding{
		Host:     replica.Host,
		Message:  message,
		Evidence: advice.SeenOn(replica.Host, seen),
	}
	f.Instruct("Do not restart it yet: it still answers queries, and may not after a restart. " +
		"Export the rows that only it has, for example with pg_dump.")
	reinit := show.Patroni{Host: replica.Host, Config: replica.Config}.Ctl("reinit", replica.Name, "--force")
	f.Advise(advice.Do(reinit).
		OnlyIf("you have exported those rows, or do not need them").
		Losing("the rows that only " + replica.Name + " has"))
	return f
}
