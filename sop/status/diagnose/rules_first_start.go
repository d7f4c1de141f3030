package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// failedFirstStart is about hosts that are configured for a cluster, and have never formed it.
func failedFirstStart(v view.View) advice.Finding {
	rows := census.MembersWhere(v, func(r census.Member) bool { return r.InInventory })
	f := advice.Finding{Message: "no host has any keys, and nothing shows that this cluster has ever started"}
	explainFirstStart(&f, v, rows)

	blamesData := func(r census.Member) bool {
		conf, _ := view.InstallationOn(v, r.Host).Configured() // one that cannot be read shows nothing
		return conf.State == config.StateExisting || textfmt.ContainsAny(r.Crash.Line, view.DataDirs(v.Spec(r.Host))...)
	}
	caution := "If it has served before, stop its units and find its data: the members would start empty. Otherwise: "
	if slices.ContainsFunc(rows, blamesData) {
		caution = "If it has served before, stop its units, and mount its data disks or restore a snapshot. Otherwise: "
	}
	const condition = "the cluster has never served, and etcdrill may write the members' configurations"
	f.Advise(f.Instructions().Continuing(caution), advice.Do(remedy.CreateAgain(v)...).OnlyIf(condition))
	return f
}

// explainFirstStart compares the rows with each other before it reads the error of a single one.
func explainFirstStart(f *advice.Finding, v view.View, rows []census.Member) {
	const restart = "Then restart etcd's unit there."
	conf := v.LayoutOn(view.AnyHost).Conf
	exiting := slices.IndexFunc(rows, func(r census.Member) bool { return r.Crash.Line != "" })
	switch sharing := census.SharingNames(rows); {
	case len(sharing) > 0:
		f.Cause = advice.KnownCause("Several hosts have the same " +
			"member name, " + sharing[0].Name + ", so etcd takes them for one member.")
		f.Instruct("Give each host its own name in " + conf + ", in initial-cluster too. " + restart)
	case len(view.PresentClusters(v)) > 1:
		f.Cause = advice.KnownCause("The members have different cluster IDs, so their first starts differed in " +
			"initial-cluster or its token.")
		f.Instruct("Create the cluster again: a member keeps its ID, whatever its settings say later.")
	case exiting >= 0:
		f.Cause = advice.KnownCause(exitsAsLogged)
		f.Instruct("Remove that cause on each host; the settings are in " + conf + ".")
		explainByCrash(f, v, rows[exiting].MemberState)
		f.Add(restart)
	default:
		f.Cause = advice.KnownCause("Too few members run to form the first quorum.")
		f.Instruct("Start etcd's unit on the hosts where it does not run.")
	}
}

// unlessVoterJoins makes a rebuild the second way, if the quorum lacks only a voter that was added and has
// never started. That happens to each cluster of one that grows without a learner.
func unlessVoterJoins(v view.View, f advice.Finding) advice.Finding {
	missing := census.MembersWhere(v, func(r census.Member) bool { return r.IsVoter() && !r.Alive })
	if len(missing) != 1 || missing[0].Member.Started() || len(v.LivingVoters()) == 0 {
		return f
	}
	added := missing[0]
	name := cmp.Or(added.Name, v.MemberName(added.Host), added.Host)
	var peers []string
	for _, m := range v.Members {
		for _, url := range m.PeerURLs {
			peers = append(peers, cmp.Or(m.Name, name)+"="+url)
		}
	}
	f.Message = "no quorum: " + health.VotersAnswering(v) + ", and the voter on " + added.Host + " has never started"
	f.Cause = advice.KnownCause("A member that is added as a voter counts for the quorum before it runs.")
	f.Instruct(fmt.Sprintf("Start etcd on %s with an empty data directory, the name %s, initial-cluster-state existing, "+
		"and initial-cluster %s. Nothing is lost then.", added.Host, name, strings.Join(peers, ",")))
	return f
}
