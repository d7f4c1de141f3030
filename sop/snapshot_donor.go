package sop

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
)

// The donor is the survivor that gives the snapshot. A damaged backend only shows when it
// is read, so the Runner plans again without a donor that failed. It goes on by itself
// with an equally advanced survivor; one with a shorter log needs a waiver.

// A donorError says that the data on a host gave no valid snapshot.
type donorError struct {
	host string
	err  error
}

func (e donorError) Error() string { return e.err.Error() }
func (e donorError) Unwrap() error { return e.err }

// donorFailed reports whether err is a donor's first failure, and keeps it for later Views.
func (s *Site) donorFailed(ctx context.Context, err error) (name string, ok bool) {
	var failed donorError
	if ctx.Err() != nil || !errors.As(err, &failed) || s.badDonors[failed.host] != "" {
		return "", false
	}
	bad := map[string]string{failed.host: short(failed.Error())}
	maps.Copy(bad, s.badDonors)
	s.badDonors = bad
	return failed.host, true
}

// excluded says why the data on a host is not used; empty if it may be.
func (v View) excluded(name string) string {
	switch {
	case v.badDonors[name] != "":
		return "no snapshot could be made of it"
	case slices.Contains(v.waived, "survivors:"+name):
		return "waived"
	}
	return ""
}

// donor picks the most advanced survivor that is not excluded. Among equals it prefers one
// that has lost no writes, then one that serves, and then one whose log can be replayed right now.
func (v View) donor() (Survivor, bool) {
	var ready, blocked []Survivor
	usable := slices.DeleteFunc(v.Survivors(), func(s Survivor) bool { return v.excluded(s.Host) != "" })
	for _, s := range usable {
		switch {
		case slices.ContainsFunc(usable, func(o Survivor) bool { return outdoes(v, o, s) }):
		case s.Serves || !slices.ContainsFunc(replayNeeds(v, s), func(n Safeguard) bool { return n.Holds(v) != nil }):
			ready = append(ready, s)
		default:
			blocked = append(blocked, s)
		}
	}
	all := append(ready, blocked...)
	best := datadir.Furthest(logsOf(all))
	if best < 0 {
		return Survivor{}, false
	}
	return all[best], true
}

// outdoes reports whether a has writes that b lacks, while a lacks none and b's log is not ahead.
func outdoes(v View, a, b Survivor) bool {
	return slices.ContainsFunc(writesMissingOn(v, b.Host), func(r rival) bool { return r.host == a.Host }) &&
		!isAhead(b, a) && len(writesMissingOn(v, a.Host)) == 0
}

// isAhead reports whether a's log may hold committed entries that b's does not.
func isAhead(a, b Survivor) bool {
	return a.Log.Last != b.Log.Last && datadir.Furthest(logsOf([]Survivor{b, a})) == 1
}

// outrun reports whether another survivor is ahead of the one on a host, or has writes that it lacks.
func (v View) outrun(name string) bool {
	if len(writesMissingOn(v, name)) > 0 {
		return true
	}
	all := v.Survivors()
	i := slices.IndexFunc(all, func(s Survivor) bool { return s.Host == name })
	return i >= 0 && slices.ContainsFunc(all, func(s Survivor) bool { return v.excluded(s.Host) != "" && isAhead(s, all[i]) })
}

// noneAhead: no survivor that failed as a donor has more than the one that takes its place.
func noneAhead(from Survivor) Safeguard {
	return waivable(Safeguard{Name: "survivors", Show: "etcdutl snapshot status DATA/member/snap/db",
		Holds: func(v View) error {
			var all refusals
			for _, s := range v.Survivors() {
				if why := v.badDonors[s.Host]; why != "" && isAhead(s, from) {
					all = append(all, &Refusal{Host: s.Host, Needed: "a usable member whose log is at least as long",
						Found: fmt.Sprintf("no snapshot could be made of its data (%s); its log ends at %s, and that of the next member, %s, at %s", why, s.Log.Last, from.Host, from.Log.Last),
						Hint:  "to use " + from.Host + " and lose the difference: -waive=survivors:" + s.Host})
				}
			}
			return all.or(nil)
		}})
}

// writesMissingOn returns the hosts that are known to have writes that the data on a host lacks.
// Equal logs do not rule that out: a database can lose writes that it counts as applied.
func writesMissingOn(v View, name string) (found []rival) {
	own, _ := copyOn(v, name)
	for _, r := range rivals(v) {
		other, _ := copyOn(v, r.host)
		if verdict := copies.Compare(other, own); verdict.Unique && other.Cluster == own.Cluster {
			found = append(found, rival{r.host, verdict.Why})
		}
	}
	return found
}

// hasAllWrites requires a waiver for each host that has writes that the donor lacks.
func hasAllWrites(from Survivor) Safeguard {
	return waivable(Safeguard{Name: "survivors", Show: "etcdutl snapshot status DATA/member/snap/db",
		Holds: func(v View) error {
			var all refusals
			for _, r := range writesMissingOn(v, from.Host) {
				all = append(all, &Refusal{Host: r.host, Found: r.why, Needed: "a member that has the writes of all the others",
					Hint: "to compare the copies: status -sudo; to give up the data on one of the two hosts: -waive=survivors:HOST"})
			}
			return all.or(nil)
		}})
}

// noDonor refuses when every survivor is excluded.
func (v View) noDonor() error {
	var found []string
	hint := "restore an earlier snapshot: restore FILE"
	for _, s := range v.Survivors() {
		why := v.badDonors[s.Host]
		if why == "" {
			why, hint = "waived", "the data of a waived host is not used: leave out -waive=survivors:"+s.Host
		}
		found = append(found, s.Host+": "+why)
	}
	return refuse("survivors", "", hint, "no member's data can be used (%s)", strings.Join(found, "; "))
}

// otherCopies deletes what failed replays have left on hosts other than the donor's.
func (v View) otherCopies(from Survivor) []Step {
	var steps []Step
	for _, s := range v.Survivors() {
		if step := deleteReplayDir(v.Spec(s.Host)); s.Host != from.Host && step.Until(v) != nil {
			steps = append(steps, step)
		}
	}
	return steps
}
