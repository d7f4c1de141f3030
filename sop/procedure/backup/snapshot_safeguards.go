package backup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// walEndKnown requires that the end of the member's log on a host is known, if the host has
// data.
func walEndKnown(name string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.Survivors,
		Show: show.OnHost("systemctl status %s; ls -A %s", show.Unit(), show.DataDir()),
		Holds: func(v view.View) error {
			const needed = "access to the data of every member that may be ahead of the others"
			h, ok := v.Host(name)
			if !ok || !h.Reachable() {
				return &plan.Refusal{
					Host:   name,
					Found:  fmt.Sprintf("the host cannot be inspected%s", guard.ColonSuffix(h.Problem)),
					Needed: needed,
					Hint: advice.Say("bring the host back, or add it to the inventory; if it is permanently lost: " +
						"-waive=survivors:" + name),
				}
			}
			spec := v.Spec(name)
			if err := view.CheckReadableIn(name, h.Facts, view.DataDirs(spec)...); err != nil {
				return err
			}
			switch id := view.LostClusterID(v); {
			case h.LogProblem != "":
				return &plan.Refusal{
					Host:   name,
					Found:  "the member's WAL cannot be read: " + h.LogProblem,
					Needed: needed,
					Hint: advice.Say("if the connection failed, run the same command again; " +
						"if you are sure that the other members have all of its data: -waive=survivors:" + name),
				}
			case h.Log != nil && id != 0 && h.Log.Cluster != id:
				return &plan.Refusal{
					Host: name,
					Found: fmt.Sprintf("the data on this host belongs to cluster %s, "+
						"but this inventory's cluster is %s", view.ID(h.Log.Cluster), view.ID(id)),
					Needed: needed,
					Hint: advice.Say("if the host had a member of this cluster, find that member's data; if not: " +
						"-waive=survivors:" + name),
				}
			}
			return nil // the log was read, or there is none; see missingDataConfirmed
		},
	})
}

// missingDataConfirmed refuses for hosts on which no member data is found, until the user confirms that it
// is lost. After a power failure the disk may only be unmounted, and may have newer data than
// all that was found.
func missingDataConfirmed() plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.Survivors,
		Show: show.OnHost("findmnt; ls -A %s", show.DataDir()),
		Holds: func(v view.View) error {
			names := slices.DeleteFunc(view.LastKnownHosts(v), func(name string) bool {
				h, ok := v.Host(name)
				return !ok || !h.Reachable() || h.Log != nil || h.LogProblem != ""
			})
			return plan.Refusal{
				Found: "there is no member data on " + strings.Join(names, ", ") + "; the data disk may not " +
					"be mounted",
				Needed: "access to the data of every member that may be ahead of the others",
				Hint: advice.FirstOf(moveBackHint(v, names...),
					advice.Say("mount the disk and run the same command again; "+
						"for each host whose data is permanently lost: -waive=survivors:HOST")),
			}.OnEach(names).OrElse(nil)
		},
	})
}

// moveBackHint returns a hint on how to move back data that an interrupted procedure set aside
// on one of the hosts.
func moveBackHint(v view.View, names ...string) advice.Text {
	for _, name := range names {
		dir := v.Spec(name).DataDir
		for _, a := range slices.Backward(v.HostOrZero(name).Facts.Dirs[dir].Aside) {
			if a.Path != view.ReplayDir(v.Spec(name)) {
				line := plan.CommandOnHost(v, name, shell.Sprintf("mv %s/member %s/", a.Path, dir))
				move := advice.Command{Shell: line, Connects: true}
				return advice.Say("data was set aside on "+name+", in "+a.Path).
					Add("; to use it, move it back and then run the same command again: %s", move)
			}
		}
	}
	return advice.Text{}
}

// oneClusterInData requires that all data belongs to one cluster, if the cluster ID is not known
// otherwise.
func oneClusterInData() plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.OneCluster,
		Show: show.OnHost("ls -A %s", show.DataDir()),
		Holds: func(v view.View) error {
			if view.LostClusterID(v) != 0 {
				isExcluded := func(r view.RivalCopy) bool { return step.WhyDonorExcluded(v, r.Host) != "" }
				if found := slices.DeleteFunc(view.RivalCopies(v), isExcluded); len(found) > 1 {
					return &plan.Refusal{
						Found:  found[0].Evidence,
						Needed: "data with one history",
						Hint: advice.Say("to compare the copies: %s; to save one of them: %s",
							advice.StatusAsRoot(), advice.Snapshot().WithValue(advice.FlagFrom, "HOST")),
					}
				}
				return nil
			}
			var found []string
			for _, h := range v.Hosts {
				if h.Log != nil {
					found = append(found, h.Name+" has data of cluster "+view.ID(h.Log.Cluster))
				}
			}
			if len(found) == 0 {
				return nil
			}
			return &plan.Refusal{
				Found:  strings.Join(found, ", ") + ", and no cluster ID is recorded for this inventory",
				Needed: "data of one cluster",
				Hint:   advice.Say("move the other cluster's data away, or remove its host from the inventory"),
			}
		},
	}
}

// quorumIsLost requires that too few members have data for the cluster to recover by itself.
func quorumIsLost() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.DataQuorum, func(v view.View) error {
		n := len(view.LastKnownHosts(v))
		if v.Exists() {
			n = len(v.Voters())
		}
		var names []string
		for _, s := range v.Survivors() {
			// A wiped member begins a new WAL as soon as no peer answers it.
			wiped := datadir.Unused(s.Log) && step.WhyDonorExcluded(v, s.Host) != ""
			if m, listed := v.At(s.Host); (!listed || !m.Learner) && !wiped {
				names = append(names, s.Host)
			}
		}
		if len(names) < view.Quorum(n) || health.TooManyMoved(v) {
			return nil
		}
		return &plan.Refusal{
			Found: fmt.Sprintf("%d of %d members have their data: %s", len(names), n,
				strings.Join(names, ", ")),
			Needed: "a permanently lost quorum",
			Hint: advice.Say("start etcd on these hosts and check with status: they form a quorum, " +
				"so the cluster recovers. " +
				"If they do not start because their data is damaged: -waive=data-quorum"),
		}
	}))
}

// hasApplied requires that a running member has applied its whole log, so that its snapshot is
// complete.
func hasApplied(s view.Survivor) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.LogApplied, func(v view.View) error {
		applied := v.LookAt(s.Host).Applied
		if hv, _ := v.Host(s.Host); hv.Log == nil || hv.Log.Last.Index <= applied {
			return nil
		}
		return &plan.Refusal{
			Host: s.Host,
			Found: fmt.Sprintf("the member's log ends at index %d, but it has applied only up to %d, "+
				"because the rest is not marked as committed", s.Log.Last.Index, applied),
			Needed: "a snapshot with all entries of the member's log",
			Hint: advice.Say("run %s, and then the same command again, "+
				"which replays the whole log", advice.StopMember(s.Host)),
		}
	}))
}

// etcdNotRunning requires that etcd is not running on the data that will be copied.
func etcdNotRunning(name string) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.Stopped,
		Show: show.OnHost("systemctl is-active %s", show.Unit()),
		Holds: func(v view.View) error {
			if err := guard.UnitStopped(name)(v); err != nil {
				return &plan.Refusal{
					Host:   name,
					Found:  err.Error() + ", but serves no requests",
					Needed: "data that no process is writing to",
					Hint:   advice.Say("run %s, and then the same command again", advice.StopMember(name)),
				}
			}
			return nil
		},
	}
}

// roomToReplay requires that the host has space for a copy of the data, unless an earlier run
// has already replayed it.
func roomToReplay(name, replayed string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Disk, func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil || procedure.HasSnapshotFile(name, replayed)(v) == nil {
			return err
		}
		spec := v.Spec(name)
		var need int64
		for _, d := range view.DataDirs(spec) {
			need += facts.Dirs[d].UsedBytes
			for _, a := range facts.Dirs[d].Aside {
				need -= a.Bytes
			}
		}
		if free := facts.Dirs[spec.DataDir].FreeBytes; free < need {
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("%s are free for %s, which uses %s", textfmt.Bytes(free), spec.DataDir,
					textfmt.Bytes(need)),
				Needed: "room for a copy of the data",
				Hint: advice.Say("free disk space on the host, " +
					"but keep the data that was set aside: it may contain writes that no member has"),
			}
		}
		return nil
	}))
}
