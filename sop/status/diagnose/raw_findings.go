package diagnose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RawFindings are the failing safeguards of a running cluster, files that have drifted,
// and pending updates.
func RawFindings(v view.View) []string {
	var all []string
	all = append(all, v.Inventory.Faults...)
	if !v.Exists() {
		for _, h := range v.Hosts {
			if !h.Reachable() {
				all = append(all, h.Name+" cannot be reached: "+h.Problem)
			}
		}
		all = append(all, cmp.Or(WhyRejected(v), "no etcd member answers"))
		return append(all, textfmt.Strings(setAsideNotes(v))...)
	}
	for _, s := range statusSafeguards(v) {
		if err := s.Holds(v); err != nil && !plan.IsHiddenError(err) {
			all = append(all, s.Name+": "+plan.DescribeFound(err))
		}
	}
	for _, f := range findOutdatedFiles(v) {
		all = append(all, "drift: "+f.why)
	}
	ofVIPs := slices.Concat(describeVIPs(step.MisplacedVIPs(v)), step.VIPManagerProblems(v))
	all = slices.Concat(all, textfmt.Strings(step.DescribeOverrides(v)), textfmt.Strings(ofVIPs))
	all = append(all, rotation.RotationFindings(v.Admin)...)
	for _, h := range engine.PendingUpdates(v) {
		all = append(all, "pending update: the endpoint lists on "+h+" were not updated")
	}
	return append(all, textfmt.Strings(slices.Concat(voterCountNotes(v), slowDisks(v), setAsideNotes(v)))...)
}

// WhyRejected explains why the members reject our requests. It is empty if they accept
// them, or if no member answers.
func WhyRejected(v view.View) string {
	if r, ok := guard.CredentialsValid().Holds(v).(*plan.Refusal); ok && !v.Exists() { //nolint:errorlint // Holds does not wrap it
		return fmt.Sprintf("authentication is enabled and no valid credentials were given: %s; %s", r.Found, r.Hint.String())
	}
	return ""
}

// setAsideNotes reports data that was set aside: it takes space until it is deleted.
func setAsideNotes(v view.View) (all []advice.Note) {
	describe := func(name string, a host.Aside) advice.Note {
		age := v.Taken.Sub(a.Since).Round(time.Minute)
		return advice.NoteOn(name, "set aside on %s: %s, %s, %v old", name, a.Path, textfmt.Bytes(a.Bytes), age)
	}
	for _, h := range v.Hosts {
		for _, d := range view.DataDirs(v.Spec(h.Name)) {
			for _, a := range h.Facts.Dirs[d].Aside {
				isEmpty := a.Bytes == 0 && h.Facts.Dirs[d].Problem == ""
				if !isEmpty {
					all = append(all, describe(h.Name, a))
				}
			}
		}
		for _, a := range view.OldCopiesOn(v, h.Name) {
			switch {
			case slices.Contains(view.DataDirs(v.Spec(h.Name)), path.Dir(a.Path)):
			case v.RolloutOn(h.Name).IsEarlierData(a.Path):
				all = append(all, describe(h.Name, a))
			default:
				all = append(all, advice.NoteOn(h.Name, "old copy on %s, which the member does not need: %s, %s",
					h.Name, a.Path, textfmt.Bytes(a.Bytes)))
			}
		}
	}
	return all
}
