package plan

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/view"
)

// A neededWaiver is one failure that a run must waive to get through a check.
type neededWaiver struct {
	safeguard, host string
	found, risk     string
	// perHost is set if the safeguard reports each host that it fails for. Otherwise another host may
	// fail behind this one, and only the safeguard's name is sure to be enough.
	perHost bool
}

// value is the waiver as -waive takes it.
func (w neededWaiver) value() string {
	if w.perHost && w.host != "" {
		return w.safeguard + ":" + w.host
	}
	return w.safeguard
}

// waiversOf returns the waivers that cover a safeguard's error; none if it cannot be waived.
func waiversOf(s Safeguard, why error) (all []neededWaiver) {
	if why == nil || s.Risk == "" {
		return nil
	}
	_, isList := errors.AsType[RefusalList](why)
	for _, r := range RefusalsIn(why) {
		all = append(all, neededWaiver{safeguard: s.Name, host: r.Host, found: r.Found, risk: s.Risk, perHost: isList})
	}
	if len(all) == 0 {
		all = append(all, neededWaiver{safeguard: s.Name, found: why.Error(), risk: s.Risk})
	}
	return all
}

// RefusalOfCheck is AsRefusal for the unwaived error of one safeguard in a check. If that safeguard can be
// waived, the refusal also names the waivers that the rest of the check needs, apart from the given ones.
func RefusalOfCheck(failed Safeguard, why error, check []Safeguard, v view.View, given []string) *Refusal {
	return refusalOf(v, failed, why).withWaivers(missingWaivers(check, v, given), given)
}

// missingWaivers returns the waivers that a check needs besides the given ones.
func missingWaivers(check []Safeguard, v view.View, given []string) (all []neededWaiver) {
	isConsequence := followsFromUnreachableHost(check, v)
	for _, s := range check {
		if s.Risk == "" {
			continue
		}
		left := UnwaivedError(s, s.Holds(v), given)
		needsRoot := IsHiddenError(left)
		if left != nil && !needsRoot && !isConsequence(s, left) {
			all = append(all, waiversOf(s, left)...)
		}
	}
	return all
}

// withWaivers adds the waivers of the whole check to those of a refusal that can be waived.
func (r *Refusal) withWaivers(more []neededWaiver, given []string) *Refusal {
	if r.Risk == "" {
		return r
	}
	var all []neededWaiver
	hosts := map[string]int{} // by safeguard; a check may have the same one once for each host
	listed := map[[2]string]bool{}
	for _, w := range slices.Concat(r.waivers, more) {
		if key := [2]string{w.safeguard, w.host}; !listed[key] {
			listed[key] = true
			hosts[w.safeguard]++
			all = append(all, w)
		}
	}
	for _, waiver := range given {
		name, _, _ := strings.Cut(waiver, ":")
		hosts[name]++
	}
	for i, w := range all {
		all[i].perHost = w.perHost || hosts[w.safeguard] > 1
	}
	r.waivers, r.hasWaivers = all, len(given) > 0
	return r
}
