package step

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A fence that is left behind turns failover off. So status and the last lines of a run name each one.

// FencesLeft returns a problem for the fences that can be lifted. Those of one scope that are alike share one.
func FencesLeft(v view.View) (all []PostgresProblem) {
	var alike [][]recovery.Instance
	for _, i := range recovery.FencedInstances(v) {
		at := slices.IndexFunc(alike, func(group []recovery.Instance) bool { return haveSameFence(group[0], i) })
		switch warning := recovery.RewindWarning(v, i); {
		case i.IsExcluded():
		case warning != "" && i.PatroniIsOff():
			waiver := safeguard.OnHost(safeguard.PostgresLeader, i.Host)
			problem := fenceProblem(v, i)
			problem.Text += ". " + warning
			problem.Remedy = []advice.Command{
				recovery.SaveData(i),
				advice.Run(advice.TargetStartCluster).WithWaivers("rows-are-saved", waiver),
			}
			all = append(all, problem)
		case i.HasUnmarkedTag():
			problem := fenceProblem(v, i)
			problem.Manual = fmt.Sprintf("on %s, remove it from Patroni's file once the cluster has a primary, "+
				"or delete %s to keep it", i.Host, view.FenceRecordPath(i.Config.Unit))
			all = append(all, problem)
		case at >= 0:
			alike[at] = append(alike[at], i)
		default:
			alike = append(alike, []recovery.Instance{i})
		}
	}
	for _, group := range alike {
		problem := fenceProblem(v, group...)
		if _, isPaused := recovery.PausedScope(v, group[0].Config.Prefix); isPaused {
			problem.Remedy = nil // the command that ends the pause lifts the fences
		}
		all = append(all, problem)
	}
	return append(all, blocksLeft(v)...)
}

func haveSameFence(a, b recovery.Instance) bool {
	isAlike := a.Fence.By == b.Fence.By && a.Fence.Stopped == b.Fence.Stopped && a.Fence.Excluded == b.Fence.Excluded
	return isAlike && a.LacksItsTag() == b.LacksItsTag() && a.Config.Prefix == b.Config.Prefix
}

// Exclusions returns a problem for each instance that stays fenced until it has a new copy of the data.
func Exclusions(v view.View) (all []PostgresProblem) {
	for _, i := range recovery.FencedInstances(v) {
		if !i.IsExcluded() {
			continue
		}
		problem := fenceProblem(v, i)
		problem.Remedy = []advice.Command{recovery.SetDataAside(i), problem.Remedy[0]}
		switch {
		case i.Data.HasData:
		case i.Unread != nil: // only root can read the data directory
			problem.Remedy = []advice.Command{advice.StatusAsRoot()}
		default:
			problem.Manual = fmt.Sprintf("%s on %s has no data: make sure that its disk is mounted", i.Config.DataDir, i.Host)
		}
		all = append(all, problem)
	}
	return all
}

func fenceProblem(v view.View, alike ...recovery.Instance) PostgresProblem {
	pg, _ := v.Wanted.PostgresOn(alike[0].Host)
	return PostgresProblem{
		Cluster: pg.Cluster,
		Host:    alike[0].Host,
		Text:    recovery.DescribeFence(alike...),
		Remedy:  []advice.Command{advice.Run(advice.TargetStartCluster)},
	}
}

// UnseenFences returns a problem for each fence of some steps whose record cannot be read: its host has fallen silent, or
// could not be written to. A Patroni that was stopped before may have the only copy of some rows, so there is no advice
// to start it.
func UnseenFences(steps []plan.Step, v view.View) (all []PostgresProblem) {
	for _, s := range steps {
		call, _ := plan.EffectOf[plan.ChangesUnit](s.Act, v)
		h := v.HostOrZero(s.Host)
		switch {
		case s.ID == plan.StepBlockHost && !h.Reachable():
			all = append(all, PostgresProblem{
				Text:   fmt.Sprintf("%s does not answer, and may still keep another host from etcd", s.Host),
				Manual: "bring that host back",
				Remedy: []advice.Command{advice.Run(advice.TargetStartCluster)},
			})
		case s.ID != plan.StepTagPatroni && s.ID != plan.StepStopPatroni:
		case !h.Reachable():
			all = append(all, PostgresProblem{
				Text:   fmt.Sprintf("%s does not answer, and its instance may still be fenced", s.Host),
				Manual: "bring that host back",
				Remedy: []advice.Command{advice.Run(advice.TargetStartCluster)},
			})
		case s.ID == plan.StepTagPatroni, s.WasStopped:
		case !h.Facts.Units[call.Unit].Runs() && !view.FenceOf(h, call.Unit).Exists():
			all = append(all, PostgresProblem{
				Text:   "Patroni on " + s.Host + " is stopped",
				Manual: "wait until its cluster has a primary",
				Remedy: []advice.Command{advice.RunOnHost(s.Host, shell.Join("systemctl", "start", call.Unit))},
			})
		}
	}
	slices.SortFunc(all, func(a, b PostgresProblem) int { return strings.Compare(a.Text, b.Text) })
	return slices.CompactFunc(all, func(a, b PostgresProblem) bool { return a.Text == b.Text })
}
