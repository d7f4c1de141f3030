package sop

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// storageRules are about alarms, and about the members' databases.
func storageRules() []rule {
	return []rule{
		{id: "data-corrupt", severity: SeverityCritical, explains: []string{"no-alarm", "same-hash", "alarm-cause"}, detect: corruptData,
			cause: "A member has different data than the others; while the CORRUPT alarm is active, etcd serves no requests."},
		{id: "alarm-nospace", severity: SeverityCritical, explains: []string{"no-alarm", "quota-headroom", "alarm-cause"}, detect: noSpace,
			cause: "A database has reached its quota, and etcd rejects all writes until the alarm is disarmed."},
		{id: "quota-nearly-full", severity: SeverityWarning, explains: []string{"quota-headroom"}, detect: nearlyFull,
			cause: "A database is above 80 % of its quota; at 100 % etcd rejects all writes."},
	}
}

// alarmsOf returns the raised alarms of one kind.
func (v View) alarmsOf(kind string) []Alarm {
	return slices.DeleteFunc(v.raised(), func(a Alarm) bool { return a.Kind != kind })
}

func corruptData(v View) (all []finding) {
	if v.usurped() {
		return nil
	}
	for _, h := range v.Wanted.Hosts {
		if wrong := v.provedWrong(h.Name); wrong != nil {
			all = append(all, finding{host: h.Name, message: wrong.Error(), loses: "what only this member has; the majority's data is kept", remedy: v.rebuilding()})
		}
	}
	if len(all) > 0 {
		return all
	}
	if r := v.firstRefusal([]Safeguard{sameHash()}, nil); r != nil {
		f := finding{host: r.Host, message: r.Found, manual: "No majority shows which data is right. Bring every voter back, or restore a snapshot from before the corruption."}
		switch {
		case ignoring(sameHash(), func(_ View, l Look) bool { return l.Learner }).Holds(v) == nil:
			f.manual = "The voters agree, so remove the learner."
		case len(v.statesWhere(func(s memberState) bool { return s.listed && s.reachable && !s.alive && !s.dataLost() })) == 0:
			f.manual, f.choices = "No majority shows which data is right. "+chooseData, choicesOfData(v, "data-corrupt")
		}
		return []finding{f}
	}
	for _, a := range v.alarmsOf("CORRUPT") {
		f := finding{host: v.hostOfID(a.Member), message: "alarm CORRUPT is raised for member " + ID(a.Member) + " (corrupt cluster)"}
		r, stays := errors.AsType[*Refusal](v.cause(a))
		switch m, listed := v.ByID(a.Member); {
		case !stays:
			f.message, f.remedy = f.message+", and its cause is gone", []advice{runTarget(targetAlarmDisarm)}
		case listed && v.Alive(m):
			found, hint := v.suspicion(f.host)
			f.message, f.manual = f.message+"; "+found, hint
		default:
			f.message, f.manual = f.message+": "+r.Found, r.Hint
		}
		all = append(all, f)
	}
	return all
}

// shrinking compacts the history but for keep revisions and defragments. It returns nothing
// if that was done and the live keys alone are too large for a share of the quota.
func (v View) shrinking(keep int64, share float64) (remedy []advice, loses string) {
	var compacted int64
	fits := true
	for _, m := range v.LivingVoters() {
		l := v.LookOf(m.ID)
		quota := v.quotaOfMember(l)
		compacted, fits = max(compacted, l.Compacted), fits && (quota == 0 || float64(l.DBUsed) <= share*float64(quota))
	}
	defrag := runTarget(targetDefrag).withValue(flagLeast, "0")
	switch {
	case fits:
		return []advice{defrag}, ""
	case v.Revision()-keep <= compacted+1:
		return nil, ""
	}
	compact := runTarget(targetCompact).withValue(flagKeep, fmt.Sprint(keep))
	loses = fmt.Sprintf("the key history before revision %d; current values are kept", v.Revision()-keep)
	if v.wouldRefuse(defrag) != nil {
		return []advice{compact}, loses
	}
	return []advice{compact, defrag}, loses
}

func noSpace(v View) []finding {
	alarms := v.alarmsOf("NOSPACE")
	if len(alarms) == 0 {
		return nil
	}
	f := finding{host: v.hostOfID(alarms[0].Member), message: "alarm NOSPACE is raised (database space exceeded)"}
	disarm := runTarget(targetAlarmDisarm)
	r, full := errors.AsType[*Refusal](v.full())
	if !full {
		f.message, f.remedy = f.message+", and its cause is gone", []advice{disarm}
		return []finding{f}
	}
	f.host, f.message = r.Host, fmt.Sprintf("%s: on %s %s", f.message, r.Host, r.Found)
	if v.quotaOfMember(v.LookAt(r.Host)) == 0 {
		f.manual, f.remedy = "Only root can read its quota.", []advice{checkAgain().with(flagSudo)}
		return []finding{f}
	}
	if inventoryQuotaFits(v) && v.wouldRefuse(rollingOutQuota()) == nil {
		f.remedy = []advice{rollingOutQuota(), disarm}
		return []finding{f}
	}
	f.remedy, f.loses = v.shrinking(0, roomy)
	switch n := len(f.remedy); {
	case n == 0 && inventoryQuotaFits(v):
		f.remedy = []advice{rollingOutQuota(), disarm} // status says why it would be refused
	case n == 0:
		f.manual = liveKeysTooLarge(v, v.LookAt(r.Host))
	case f.remedy[n-1].calls(targetDefrag):
		f.remedy = append(f.remedy, disarm)
	}
	return []finding{f}
}

func nearlyFull(v View) []finding {
	r := v.firstRefusal([]Safeguard{quotaHeadroom()}, nil)
	if r == nil || len(v.alarmsOf("NOSPACE")) > 0 {
		return nil
	}
	l := v.LookAt(r.Host)
	f := finding{host: r.Host, message: fmt.Sprintf("the database on %s takes %s of its quota of %s", r.Host, Bytes(l.DBSize), Bytes(v.quotaOfMember(l)))}
	if inventoryQuotaFits(v) {
		f.remedy = []advice{rollingOutQuota()}
		return []finding{f}
	}
	// Watchers that are a little behind survive this.
	if f.remedy, f.loses = v.shrinking(min(1000, (v.Revision()-cmp.Or(l.Compacted, 1))/10), 0.8); len(f.remedy) == 0 {
		f.manual = liveKeysTooLarge(v, l)
	}
	return []finding{f}
}
