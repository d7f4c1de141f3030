package runbook

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A marker is the value of the key that tells other admin hosts of an unfinished runbook. The lock keeps them
// out only while a run lives. The progress itself is not in etcd, which a runbook may stop, fill or replace.
type marker struct {
	Version int       `json:"version"`
	Cluster string    `json:"cluster"` // a restored snapshot can have the marker of another
	Call    string    `json:"call"`
	Words   string    `json:"words,omitempty"` // Call, quoted for a shell
	Began   time.Time `json:"began"`
	Admin   string    `json:"admin"` // user@host
	Record  string    `json:"record"`
}

func (e *execution) markerKey() string { return view.RunbookKeys + e.name() }

func (e *execution) ownMarker() marker {
	record, _ := filepath.Abs(e.site.StateDir().RunbookPath(e.name())) // without it, Admin still identifies the run
	return marker{
		Version: statedir.RunbookVersion,
		Cluster: e.record.Cluster,
		Call:    e.record.Call,
		Words:   e.words(),
		Began:   e.record.Began,
		Admin:   e.site.Self.User + "@" + e.site.Self.Host,
		Record:  record,
	}
}

// isOwn reports whether a marker belongs to the record here, which may have been moved, or to one that was here.
func (e *execution) isOwn(m marker) bool {
	if e.found != nil && e.found.Began.Equal(m.Began) {
		return true
	}
	own := e.ownMarker()
	return m.Admin == own.Admin && m.Record == own.Record
}

// canReadMarker is false without a quorum, under a CORRUPT alarm, and without a login. A plan refuses those,
// unless it is meant to repair them.
func canReadMarker(v view.View) bool {
	isCorrupt := func(alarm view.Alarm) bool { return alarm.Kind == "CORRUPT" }
	return v.Linear && !slices.ContainsFunc(view.ActiveAlarms(v), isCorrupt) && v.FirstAuthRejection() == nil
}

// hasLostMarker reports whether somebody has deleted the marker of the record.
func (e *execution) hasLostMarker(v view.View) bool {
	return e.found.IsMarked && e.marker == nil && canReadMarker(v) && e.found.Cluster == clusterOf(v)
}

func (e *execution) readMarker(ctx context.Context, v view.View) (*marker, error) {
	if !canReadMarker(v) {
		return nil, nil
	}
	found, err := newReader(ctx, e.site).keys(v, keyQuery{key: e.markerKey(), withValues: true})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	var m marker
	if json.Unmarshal(found[0].Value, &m) != nil || m.Cluster != clusterOf(v) {
		return nil, nil
	}
	return &m, nil
}

// mark writes the marker, once the cluster accepts writes. A failure is no reason to stop in the middle of a block.
func (e *execution) mark(ctx context.Context, v view.View) error {
	if e.record.IsMarked || !v.Linear || len(v.Alarms()) > 0 {
		return nil
	}
	value, err := json.Marshal(e.ownMarker())
	if err == nil {
		err = e.changeMarker(ctx, v, clientv3.OpPut(e.markerKey(), string(value)))
	}
	if err != nil {
		return e.parts.Warn(fmt.Sprintf("other admin hosts will not know of this run if it is interrupted: %v", err))
	}
	e.record.IsMarked = true
	return e.save()
}

// unmark deletes the marker, unless it is that of another admin host's run which has replaced the one here.
func (e *execution) unmark(ctx context.Context) error {
	isTakenOver := !e.isSaved && e.found != nil && e.found.Call != "" && e.marker != nil && !e.isOwn(*e.marker)
	if isTakenOver || (!e.isSaved && e.marker == nil) {
		return nil
	}
	err := e.changeMarker(context.WithoutCancel(ctx), e.site.LastObservation(), clientv3.OpDelete(e.markerKey()))
	if err != nil && e.site.LastObservation().OwnClusterID() != 0 {
		return e.parts.Warn(fmt.Sprintf("the key %s was not deleted, so other admin hosts will take this run for "+
			"unfinished, and ask for -resume=start-over: %v", e.markerKey(), err))
	}
	return nil
}

func (e *execution) changeMarker(ctx context.Context, v view.View, op clientv3.Op) error {
	ctx, stop := context.WithTimeout(ctx, e.site.Deadlines[plan.Calling])
	defer stop()
	voter, err := e.site.VoterFor(ctx, v, 0)
	if err == nil {
		_, err = voter.KV().Do(ctx, op)
	}
	if err != nil {
		return engine.ExplainedError{Err: err}
	}
	return nil
}
