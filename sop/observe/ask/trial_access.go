package ask

import (
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// accessChecks are the first stage of a trial start: the unit's user opens the member's files.
type accessChecks struct {
	Required host.Trial // a denial is a fault
	Granted  []grantedFiles
}

// grantedFiles are files to which a directive may give access. A denial leaves the next start unknown.
type grantedFiles struct {
	by    member.Directive
	trial host.Trial
}

// EtcdUserTrial returns a trial with the user and the groups of etcd's unit, and nothing to do yet.
func EtcdUserTrial(r *member.Reader) host.Trial {
	return host.Trial{
		User:   r.Start().User,
		Group:  r.Facts.Units[r.Layout.Unit].Group,
		Groups: r.Directives().SupplementaryGroups(),
	}
}

// AccessChecksOf returns the tests of whether etcd's user can use its files.
func AccessChecksOf(r *member.Reader) accessChecks {
	start, unit := r.Start(), r.Directives()
	c, _ := r.Resolve() // settings-readable reports the error
	user := EtcdUserTrial(r)
	checks := accessChecks{Required: user}
	trialOf := func(file string) *host.Trial {
		by, isGranted := unit.Grant(file)
		if !isGranted {
			return &checks.Required
		}
		at := slices.IndexFunc(checks.Granted, func(g grantedFiles) bool { return g.by == by })
		if at < 0 {
			at = len(checks.Granted)
			checks.Granted = append(checks.Granted, grantedFiles{by, user})
		}
		return &checks.Granted[at].trial
	}
	for _, file := range pathsFrom(start.Dir, append(filesReadAtStart(c.Values), c.File)) {
		t := trialOf(file)
		t.Reads = append(t.Reads, file)
	}
	writes := append(logFiles(c.Values), c.Values["data-dir"], c.Values["wal-dir"])
	if data := c.Values["data-dir"]; data != "" {
		writes = append(writes, view.BackendPath(data), path.Dir(view.BackendPath(data)))
		if c.Values["wal-dir"] == "" {
			writes = append(writes, path.Join(data, "member/wal"))
		}
	}
	for _, file := range pathsFrom(start.Dir, writes) {
		t := trialOf(file)
		t.Writes = append(t.Writes, file)
	}
	return checks
}

// Ask adds the checks to a question that has no trials. Root may open every file that exists.
func (a accessChecks) Ask(q *host.Question) {
	for _, g := range a.Granted {
		q.Sums = append(q.Sums, g.trial.Reads...)
	}
	if a.Required.User == "" || a.Required.User == "root" {
		return
	}
	q.Trials = []host.Trial{a.Required}
	for _, g := range a.Granted {
		q.Trials = append(q.Trials, g.trial)
	}
}

// WhyUnchecked says why the answer to the question does not show that etcd can open its files, or returns "".
// That etcdrill lacks root is reported elsewhere.
func (a accessChecks) WhyUnchecked(answer host.Facts, lacksRoot bool) string {
	const format = "%s; %s may change that, and a trial start runs outside the unit"
	for i, g := range a.Granted {
		if i+1 < len(answer.Trials) && answer.Trials[i+1].Status == host.TrialDenied {
			return fmt.Sprintf(format, guard.LastOutputLine(answer.Trials[i+1].Said), g.by)
		}
		for _, file := range g.trial.Reads {
			if _, exists := answer.Sums[file]; !exists {
				return fmt.Sprintf(format, file+" does not exist", g.by)
			}
		}
	}
	if len(answer.Trials) > 0 && answer.Trials[0].Status == host.TrialImpossible && !lacksRoot {
		return "the access to the files was not checked: " + guard.LastOutputLine(answer.Trials[0].Said)
	}
	return ""
}
