package diagnose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// scopeRule compares Patroni's keys with its instances. It leaves a scope alone that a recovery has paused.
func scopeRule() Rule {
	return Rule{ID: "patroni-keys-mismatch", Severity: advice.SeverityError,
		Cause: advice.KnownCause("Patroni's key initialize names another database than an instance has, " +
			"or one that no instance has."),
		detect: func(v view.View) (all []advice.Finding) {
			for _, scope := range v.PatroniScopes {
				isPaused := func(p recovery.Paused) bool { return p.Prefix == scope.Prefix }
				if f, differs := compareScope(v, scope); differs && !slices.ContainsFunc(recovery.PausedScopes(v), isPaused) {
					all = append(all, f)
				}
			}
			return all
		}}
}

func compareScope(v view.View, scope view.PatroniScope) (f advice.Finding, differs bool) {
	var own, other, empty []view.ScopeInstance // by the database that they have
	for _, i := range scope.Instances {
		switch i.SystemID {
		case scope.Initialize:
			own = append(own, i)
		case "":
			empty = append(empty, i)
		default:
			other = append(other, i)
		}
	}
	f.Message = fmt.Sprintf("the key %sinitialize has the system ID %s, but ", scope.Prefix, scope.Initialize)
	var affected []view.ScopeInstance
	switch isGone := clientadvice.IsDatabaseGone(scope); {
	case len(other) > 0:
		affected = other
		f.Message += describeInstances(other)
		f.Cause = advice.KnownCause("Patroni refuses a database that its keys do not belong to.")
	case isGone && len(empty) > 0:
		affected = empty
		f.Message += describeInstances(empty)
		f.Cause = advice.KnownCause("Patroni creates no database while the keys of another exist, " +
			"and there is no leader to copy from.")
	case isGone:
		return abandonedKeys(scope), len(hostsNaming(v, scope.Prefix)) == 0
	default:
		return f, false
	}
	isStopped := func(i view.ScopeInstance) bool {
		h := v.HostOrZero(i.Host)
		return !h.RunsClient(i.Config.Client) && h.Facts.Units[i.Config.Unit].Active != "failed"
	}
	first := slices.IndexFunc(affected, func(i view.ScopeInstance) bool { return !isStopped(i) })
	if first < 0 {
		f.Severity = advice.SeverityInfo
	} else {
		affected[0], affected[first] = affected[first], affected[0]
	}
	f.Host = affected[0].Host
	f.Instruct("Check that the data disk is mounted, and that data_dir and scope in " + affected[0].Config.Path + " are right.")
	switch leads := func(i view.ScopeInstance) bool { return i.Config.Name == scope.Leader }; {
	case scope.Leader != "" && slices.ContainsFunc(own, leads):
		f.Add("Do not remove the keys: " + scope.Leader + " leads their database.")
		f.Advise(rebuildAsReplica(affected[0]))
	case scope.Leader != "":
		f.Add("Do not remove the keys while " + scope.Leader + " holds the leader key.")
		f.Advise(advice.Do(clientadvice.EditFile(f.Host, affected[0].Config.Path)).OnlyIf("one of those settings is wrong"))
	case len(scope.Unread) > 0:
		f.Add("Do not remove the keys: the data of " + strings.Join(scope.Unread, ", ") + " could not be read.")
		f.Recommend(advice.StatusAsRoot())
	case len(scope.Elsewhere) > 0:
		f.Add("Do not remove the keys: Patroni on " + scope.Elsewhere[0].Host + " names this scope, with other endpoints.")
		f.Advise(advice.Do(clientadvice.EditFile(f.Host, affected[0].Config.Path)).OnlyIf("one of those settings is wrong"))
	default:
		if len(own) > 0 {
			f.Add("The database of the keys still exists: " + describeInstances(own) + ". If you need it, keep the " +
				"keys and let its Patroni lead.")
		}
		clientadvice.ClientsOf(v).AdviseRemoveKeys(&f, scope, affected)
	}
	return f, true
}

// hostsNaming returns the hosts on which a Patroni's file or process names the scope of a prefix, whatever its
// endpoints are. They may be wrong, so nobody is advised to delete the keys of such a scope.
func hostsNaming(v view.View, prefix string) (hosts []string) {
	for _, r := range census.Instances(v) {
		runsWithOtherScope := r.Status.Scope != "" && r.Status.Scope != r.Config.Scope
		if r.Config.Prefix == prefix || (runsWithOtherScope && strings.Contains(prefix, "/"+r.Status.Scope+"/")) {
			hosts = append(hosts, r.Host)
		}
	}
	return hosts
}

// rebuildAsReplica sets the database of an instance aside, unless its PostgreSQL runs.
func rebuildAsReplica(i view.ScopeInstance) advice.Remedy {
	dir := path.Clean(i.Config.DataDir)
	aside := dir + "." + i.SystemID
	line := shell.Sprintf("test ! -e %s && mv -T %s %s", path.Join(dir, "postmaster.pid"), dir, aside)
	condition := "this instance is to become a replica of that leader, and its PostgreSQL has left no postmaster.pid"
	if unit := i.Config.Unit; unit != "" {
		line = shell.Join("systemctl", "stop", unit) + " && " + line + " && " + shell.Join("systemctl", "start", unit)
	} else {
		condition += ", and you stop its Patroni before and start it afterwards"
	}
	return advice.Do(advice.RunOnHost(i.Host, line).Interrupting(i.Config.Path)).OnlyIf(condition).
		Losing("the service of its present database, whose files stay in " + aside)
}

// abandonedKeys is a note about a scope without any instance. Its hosts may be in another inventory.
func abandonedKeys(scope view.PatroniScope) advice.Finding {
	return advice.Finding{
		Severity: advice.SeverityInfo,
		Cause: advice.KnownCause("A PostgreSQL cluster was removed without its keys, " +
			"or all of its Patronis are stopped."),
		Message: fmt.Sprintf("no Patroni that was found uses the keys of database %s under %s, and a new cluster "+
			"could not start there", scope.Initialize, scope.Prefix),
		Advice: advice.Steps{advice.Do(remedy.DeleteKeys(scope.Prefix)...).OnlyIf("that database is gone").
			Losing("its dynamic configuration, history and permanent slots. If it still exists, an empty instance " +
				"could become its primary")},
	}
}

func describeInstances(instances []view.ScopeInstance) string {
	var texts []string
	for _, i := range instances {
		texts = append(texts, i.Config.DataDir+" on "+i.Host+" has "+cmp.Or(i.SystemID, "no database"))
	}
	return strings.Join(texts, ", and ")
}
