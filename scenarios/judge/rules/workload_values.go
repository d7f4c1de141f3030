package rules

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result"
)

// keyOutage is the time without a write of the key that counts as an outage of the cluster.
const keyOutage = 3 * time.Second

// StaleValue finds the first write that an instance has not printed within the limit. A later value will do.
// The limit begins again after an outage of the cluster, and after a pause or a partition of the instance.
func (r WorkloadRecord) StaleValue() (first *WorkloadFailure) {
	if r.Ready.IsZero() {
		return nil
	}
	for _, in := range r.Instances {
		if failure := r.staleValueOf(in); failure != nil {
			first = earlierFailure(first, failure)
		}
	}
	return first
}

func (r WorkloadRecord) staleValueOf(in InstanceRecord) *WorkloadFailure {
	excuses := slices.Concat(in.Pauses, in.Partitions, r.outages())
	events := in.Events
	var printed int64
	for _, w := range r.Writes {
		for len(events) > 0 && (events[0].Kind != SawValue || events[0].Value < w.Value) {
			if events[0].Kind == SawValue {
				printed = events[0].Value
			}
			events = events[1:]
		}
		unseen := result.Window{From: result.Later(w.At, r.Ready), To: r.End}
		if len(events) > 0 {
			unseen.To = events[0].At
		}
		for _, part := range without(unseen, excuses) {
			if part.Length() > r.Within && r.runningTime(part) > r.Within {
				return &WorkloadFailure{At: part.From, Text: fmt.Sprintf(
					"%s stayed at the value %d for %s, although the key had changed and the cluster worked; the limit is %v",
					in.Name, printed, inSeconds(part.Length()), r.Within)}
			}
		}
	}
	return nil
}

// outages returns the periods in which the lab could not write the key.
func (r WorkloadRecord) outages() (all []result.Window) {
	for i, w := range r.Writes {
		gap := result.Window{From: w.At, To: r.End}
		if i+1 < len(r.Writes) {
			gap.To = r.Writes[i+1].At
		}
		if gap.Length() > keyOutage && r.runningTime(gap) > keyOutage {
			all = append(all, gap)
		}
	}
	return all
}

// IsWrittenSince reports whether the lab has written the key since a time.
func (r WorkloadRecord) IsWrittenSince(t time.Time) bool {
	return len(r.Writes) > 0 && r.Writes[len(r.Writes)-1].At.After(t)
}

// Behind returns the instances that reach etcd, and have printed no value that was written after a time.
func (r WorkloadRecord) Behind(t time.Time) (names []string) {
	// The first of those writes may have begun before that time.
	wanted := slices.IndexFunc(r.Writes, func(w KeyWrite) bool { return w.At.After(t) })
	for _, in := range r.Instances {
		isRecent := func(e InstanceEvent) bool {
			return e.Kind == SawValue && wanted >= 0 && e.Value > r.Writes[wanted].Value
		}
		if !in.IsImpairedAt(r.End) && !slices.ContainsFunc(in.Events, isRecent) {
			names = append(names, in.Name)
		}
	}
	return names
}
