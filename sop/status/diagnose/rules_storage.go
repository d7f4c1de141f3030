package diagnose

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// storageRules are about alarms, and about the members' databases.
func storageRules() []Rule {
	return []Rule{
		{ID: "data-corrupt", Severity: advice.SeverityCritical, explains: []string{safeguard.NoAlarm, safeguard.SameHash, safeguard.AlarmCause}, detect: corruptData,
			Cause: advice.KnownCause("A member has different data than the others; " +
				"while the CORRUPT alarm is active, etcd serves no requests.")},
		{ID: "alarm-nospace", Severity: advice.SeverityCritical, explains: []string{safeguard.NoAlarm, safeguard.QuotaHeadroom, safeguard.AlarmCause}, detect: noSpace,
			Cause: advice.KnownCause("A database has reached its quota, and etcd rejects all writes until the " +
				"alarm is disarmed.")},
		{ID: "quota-nearly-full", Severity: advice.SeverityWarning, explains: []string{safeguard.QuotaHeadroom}, detect: nearlyFull,
			Cause: advice.KnownCause("A database is above 80 % of its quota; at 100 % etcd rejects all writes.")},
	}
}

func corruptData(v view.View) (all []advice.Finding) {
	if health.HasSplitBrain(v) {
		return nil
	}
	for _, h := range v.Wanted.Hosts {
		if wrong := view.DivergenceEvidence(v, h.Name); wrong != nil {
			all = append(all, advice.Finding{Host: h.Name, Message: wrong.Error(),
				Advice: advice.Steps{advice.Do(remedy.RebuildMembers(v)...).Losing("what only this member has; the majority's data is kept")}})
		}
	}
	if len(all) > 0 {
		return all
	}
	if r := predict.FirstRefusal(v, []plan.Safeguard{guard.SameHash()}, nil); r != nil {
		f := advice.Finding{Host: r.Host, Message: r.Found,
			Advice: advice.Steps{advice.Say("No majority shows which data is right. Bring every voter back, or restore a snapshot from before the corruption.")}}
		switch {
		case guard.IgnoringReports(guard.SameHash(), func(_ view.View, l view.Look) bool { return l.Learner }).Holds(v) == nil:
			f.Instruct("The voters agree, so remove the learner.")
		case len(v.MemberStatesWhere(func(s view.MemberState) bool { return s.Listed && s.Reachable && !s.Alive && !s.HasLostData() })) == 0:
			f.Advise(advice.Say("No majority shows which data is right. "+chooseDataHint),
				remedy.ChoicesOfData(v, "data-corrupt"))
		}
		return []advice.Finding{f}
	}
	for _, a := range procedure.AlarmsOfKind(v, "CORRUPT") {
		f := advice.Finding{Host: procedure.HostOfID(v, a.Member), Message: "alarm CORRUPT is raised for member " + view.ID(a.Member) + " (corrupt cluster)"}
		r, stays := errors.AsType[*plan.Refusal](procedure.AlarmCause(v, a))
		isAlarmedAndAlive := func(row census.Member) bool { return row.Member.ID == a.Member && row.Alive }
		switch {
		case !stays:
			f.Message += ", and its cause is gone"
			f.Recommend(advice.Run(advice.TargetAlarmDisarm))
		case slices.ContainsFunc(census.Members(v), isAlarmedAndAlive):
			found, hint := membership.DescribeHashes(v, f.Host)
			f.Message += "; " + found
			f.AddText(hint)
		default:
			f.Message += ": " + r.Found
			f.AddText(r.Hint)
		}
		all = append(all, f)
	}
	return all
}

func noSpace(v view.View) []advice.Finding {
	alarms := procedure.AlarmsOfKind(v, "NOSPACE")
	if len(alarms) == 0 {
		return nil
	}
	f := advice.Finding{Host: procedure.HostOfID(v, alarms[0].Member), Message: "alarm NOSPACE is raised (database space exceeded)"}
	disarm := advice.Run(advice.TargetAlarmDisarm)
	r, full := errors.AsType[*plan.Refusal](procedure.CheckQuotaRoom(v))
	if !full {
		f.Message += ", and its cause is gone"
		f.Recommend(disarm)
		return []advice.Finding{f}
	}
	f.Host, f.Message = r.Host, fmt.Sprintf("%s: on %s %s", f.Message, r.Host, r.Found)
	report := census.MemberOn(v, r.Host).Report
	if procedure.QuotaOfMember(v, report) == 0 {
		f.Instruct("Only root can read its quota.")
		f.Recommend(advice.StatusAsRoot())
		return []advice.Finding{f}
	}
	if rollout.InventoryQuotaFits(v) && predict.Refusal(v, step.RollOutSettings(v)) == nil {
		f.Recommend(step.RollOutSettings(v), disarm)
		return []advice.Finding{f}
	}
	if manual, restart := remedy.RaiseOwnQuota(v, r.Host); restart != nil && predict.Refusal(v, restart[0]) == nil {
		isAlsoFull := func(l view.Look) bool {
			return l.Host != r.Host && guard.IsNearQuota(l.DBSize, procedure.QuotaOfMember(v, l))
		}
		last := disarm
		if slices.ContainsFunc(v.Looks, isAlsoFull) {
			last = advice.Status()
		}
		f.Advise(advice.Say(manual), advice.Do(append(restart, last)...).Afterwards())
		return []advice.Finding{f}
	}
	shrink, loses := remedy.Shrink(v, 0, procedure.MaxQuotaShare)
	f.Advise(advice.Do(shrink...).Losing(loses))
	switch n := len(shrink); {
	case n == 0 && rollout.InventoryQuotaFits(v):
		f.Recommend(step.RollOutSettings(v), disarm) // status says why it would be refused
	case n == 0:
		f.Instruct(rollout.LiveKeysAdvice(v, report))
	case shrink[n-1].Calls(advice.TargetDefrag):
		f.Recommend(append(shrink, disarm)...)
	}
	return []advice.Finding{f}
}

func nearlyFull(v view.View) []advice.Finding {
	r := predict.FirstRefusal(v, []plan.Safeguard{guard.QuotaHasHeadroom()}, nil)
	if r == nil || len(procedure.AlarmsOfKind(v, "NOSPACE")) > 0 {
		return nil
	}
	l := census.MemberOn(v, r.Host).Report
	f := advice.Finding{Host: r.Host, Message: fmt.Sprintf("the database on %s takes %s of its quota of %s", r.Host, textfmt.Bytes(l.DBSize), textfmt.Bytes(procedure.QuotaOfMember(v, l)))}
	if rollout.InventoryQuotaFits(v) {
		f.Recommend(step.RollOutSettings(v))
		return []advice.Finding{f}
	}
	// Watchers that are a little behind survive this.
	shrink, loses := remedy.Shrink(v, min(1000, (v.Revision()-cmp.Or(l.Compacted, 1))/10), 0.8)
	f.Advise(advice.Do(shrink...).Losing(loses))
	if len(shrink) == 0 {
		f.Instruct(rollout.LiveKeysAdvice(v, l))
	}
	return []advice.Finding{f}
}
