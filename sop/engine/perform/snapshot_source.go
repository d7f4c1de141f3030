package perform

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// SnapshotFromBackend creates a snapshot file from a backend on a host, and appends the checksum
// that etcd would have appended.
func SnapshotFromBackend(ctx context.Context, s *observe.Observer, a plan.BringSnapshot, v view.View) (string, error) {
	h, err := s.HostConn(v.Spec(a.Host))
	if err != nil {
		return "", err
	}
	hv, _ := v.Host(a.Host)
	if hv.Log == nil && !plan.CopyChosen(a) {
		return "", fmt.Errorf("make a snapshot: the WAL on %s has not been read", a.Host)
	}
	d, err := StartDownload(ctx, a.To, 0, func(ctx context.Context, w io.Writer) error {
		sum := sha256.New()
		if err := h.Fetch(ctx, a.Path, io.MultiWriter(w, sum)); err != nil {
			return err
		}
		_, err := w.Write(sum.Sum(nil))
		return err
	})
	var saved view.Saved
	if err == nil {
		defer d.Discard()
		saved, err = d.Wait(ctx)
	}
	if err == nil && a.Index == 0 { // no etcd has read this file
		_, err = datadir.ReadBackend(d.Part, saved.Bytes-sha256.Size, view.LockKey, true)
	}
	if err == nil && saved.Index < a.Index {
		err = fmt.Errorf("%w: its applied index is %d instead of %d", snapshotfile.ErrSnapshot, saved.Index, a.Index)
	}
	if err == nil {
		saved, err = d.commit()
	}
	if err != nil {
		return "", fmt.Errorf("make a snapshot of the data on %s: %w", a.Host, WithDonor(err, a.Host, plan.CopyChosen(a)))
	}
	saved.From = "the data on " + a.Host
	saved.Version = hv.Facts.Etcd.Version
	saved.Taken = s.Now().UTC()
	saved.Members = nil
	if own, _ := view.CopyOn(v, a.Host); a.Index != 0 || a.Path == own.Path {
		saved.ClusterID = own.Cluster
	}
	if !plan.CopyChosen(a) { // the replayed copy lists only this member
		saved.PeerURLs, saved.Members = view.LastKnownPeerURLs(v), v.IDs()
		saved.Survivor = true
		saved.Behind = step.HasNewerSurvivor(v, a.Host)
	}
	return recordSnapshot(s, saved, true)
}

// PickSnapshotSource picks the voter that provides a snapshot. A voter that is partitioned, or whose disk
// has stalled, still responds, but with stale data. A voter that serves a linearizable member
// list has everything that was committed before. If no voter does, there is no quorum, and
// giver picks the most advanced one.
func PickSnapshotSource(ctx context.Context, s *observe.Observer, a plan.SaveSnapshot, v view.View) (view.Look, error) {
	if a.Only {
		l := view.ReportOn(v, a.From)
		isAllowed := plan.DonorChosen(a) || v.IsServingVoter(a.From)
		if !l.Answers() || !isAllowed {
			return view.Look{}, fmt.Errorf("save snapshot: the member on %s no longer answers", a.From)
		}
		return l, nil
	}
	all := step.SnapshotSources(v, a.Not...)
	if len(all) == 0 {
		return view.Look{}, errors.New("no voter answers")
	}
	for _, m := range all {
		c, err := s.MemberConn(ctx, v.LookOf(m.ID).Endpoint)
		if err == nil {
			_, err = wait.WithTimeout(ctx, s.Deadlines[plan.Looking], func(ctx context.Context) (*pb.MemberListResponse, error) { return c.Members(ctx, true) })
		}
		if err == nil {
			return v.LookOf(m.ID), nil
		}
	}
	return v.LookOf(slices.MaxFunc(all, func(a, b view.Member) int { return cmp.Compare(v.LookOf(a.ID).Applied, v.LookOf(b.ID).Applied) }).ID), nil
}

// The donor is the survivor that gives the snapshot. A damaged backend only shows when it
// is read, so the Runner plans again without a donor that failed. It goes on by itself
// with an equally advanced survivor; one with a shorter log needs a waiver.

// A DonorError says that the data on a host gave no valid snapshot.
type DonorError struct {
	Host string
	err  error
}

// WithDonor returns the error of a download as a donorError if another donor may do better: the data
// is damaged, and the user has not chosen it.
func WithDonor(err error, name string, isChosen bool) error {
	if errors.Is(err, snapshotfile.ErrSnapshot) && !isChosen {
		return DonorError{name, err}
	}
	return err
}

func (e DonorError) Error() string { return e.err.Error() }
func (e DonorError) Unwrap() error { return e.err }
