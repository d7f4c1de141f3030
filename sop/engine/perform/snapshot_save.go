package perform

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// saveSnapshot streams the key space of a follower to a file, verifies it, and writes a
// record beside it.
func saveSnapshot(ctx context.Context, s *observe.Observer, a plan.SaveSnapshot, v view.View) (answer string, err error) {
	if a.InSeries {
		return saveToSeries(ctx, s, a, v)
	}
	d, saved, err := receiveSnapshot(ctx, s, a, v)
	if err != nil {
		return "", err
	}
	defer d.Discard()
	if _, err := d.commit(); err != nil {
		return "", fmt.Errorf("save snapshot from %s: %w", d.From.Endpoint, err)
	}
	if answer, err = recordSnapshot(s, saved, a.To != ""); err != nil {
		return "", err
	}
	if answer, err = withProof(ctx, s, a, saved, answer); err != nil {
		return answer, err
	}
	if saved.Comparison.Dispute() != "" {
		return answer, warningOfDifferences(saved)
	}
	return answer, asWarnings(warningOfDifferences(saved))
}

// receiveSnapshot downloads and verifies a snapshot. The caller must commit or discard the download.
func receiveSnapshot(ctx context.Context, s *observe.Observer, a plan.SaveSnapshot, v view.View) (d *MemberDownload, saved view.Saved, err error) {
	if d = AwaitPrefetch(ctx, s, a, v); d == nil {
		if d, err = DownloadSnapshot(ctx, s, a, v, false); err != nil {
			return nil, saved, err
		}
	}
	saved, err = d.Wait(ctx)
	if err == nil {
		saved.Path, err = filepath.Abs(d.path)
	}
	if err != nil {
		d.Discard()
		if a.Only {
			err = WithDonor(err, a.From, plan.DonorChosen(a))
		}
		return nil, saved, fmt.Errorf("save snapshot from %s: %w", d.From.Endpoint, err)
	}
	saved.From, saved.ClusterID, saved.Members, saved.Version = d.From.Endpoint, d.Cluster, d.Members, d.From.Version
	saved.Taken = d.Ended.UTC()
	saved.Survivor = a.Only
	saved.Behind = a.Only && step.HasNewerSurvivor(v, a.From)
	if plan.DonorChosen(a) { // it need not be the data of the cluster
		saved.Survivor, saved.Members = false, nil
	}
	if a.To != "" && !a.Only {
		return compareOrReplace(ctx, s, a, v, d, saved)
	}
	return d, saved, nil
}

// compareOrReplace compares a download with the other voters. If they outvote its source, it takes another from one of them.
func compareOrReplace(
	ctx context.Context, s *observe.Observer, a plan.SaveSnapshot, v view.View, d *MemberDownload, saved view.Saved,
) (_ *MemberDownload, _ view.Saved, err error) {
	saved.SourceHash = hashAtRevision(ctx, s, d.From, saved)
	var isOutvoted bool
	saved.Comparison, isOutvoted, err = comparer{observer: s, view: v, source: d.From, saved: saved, content: d.Part}.compare(ctx, a.Prove)
	if err == nil && !isOutvoted {
		return d, saved, nil
	}
	d.Discard()
	if err != nil {
		return nil, saved, fmt.Errorf("compare the snapshot from %s: %w", d.From.Endpoint, err)
	}
	source, _ := v.ByID(d.From.MemberID)
	a.Not = append(slices.Clip(a.Not), v.HostOf(source))
	v.Admin.Outvoted = s.StateDir().ReadOutvoted()
	return receiveSnapshot(ctx, s, a, v)
}

// warningOfDifferences names the voters whose keys differ from those of a new snapshot. It is nil if there are none.
func warningOfDifferences(saved view.Saved) error {
	if dispute := saved.Comparison.Dispute(); dispute != "" {
		return fmt.Errorf("%s may have wrong data: %s; run status", saved.Path, dispute)
	}
	if differ := saved.Comparison.Differ; len(differ) > 0 {
		return fmt.Errorf("the keys on %s differ from those of the other voters, which have given the backup; run status", strings.Join(differ, ", "))
	}
	return nil
}

func asWarnings(warnings ...error) error {
	if all := errors.Join(warnings...); all != nil {
		return HarmlessFailure{all}
	}
	return nil
}

// A MemberDownload is the download of a snapshot from a running member.
type MemberDownload struct {
	*Download
	From    view.Look
	Cluster uint64
	Members []uint64
	Ended   time.Time // set when the last byte has arrived
}

// DownloadSnapshot picks a member and starts the download. If other steps run meanwhile, it
// needs its own connection, so that their requests do not queue behind it.
func DownloadSnapshot(ctx context.Context, s *observe.Observer, a plan.SaveSnapshot, v view.View, ownConnection bool) (*MemberDownload, error) {
	from, err := PickSnapshotSource(ctx, s, a, v)
	if err != nil {
		return nil, err
	}
	path := a.To
	if path == "" {
		if err := os.MkdirAll(s.StateDir().SnapshotsDir(), 0o700); err != nil {
			return nil, fmt.Errorf("save snapshot: %w", err)
		}
		RemoveAbandonedDownloads(s.StateDir().SnapshotsDir())
		if err := PruneSnapshots(s, statedir.SnapshotsToKeep-1); err != nil { // first, because the disk may be full afterwards
			return nil, err
		}
		path = filepath.Join(s.StateDir().SnapshotsDir(), journal.RunStamp(s.Now())+".db")
	}
	d := &MemberDownload{From: from, Cluster: from.ClusterID, Members: v.IDs()}
	dial := s.MemberConn
	if ownConnection {
		dial = s.Login().Dial
	}
	d.Download, err = StartDownload(ctx, path, d.From.DBSize, func(ctx context.Context, w io.Writer) error {
		c, err := dial(ctx, d.From.Endpoint)
		if err != nil {
			return err
		}
		if ownConnection {
			defer c.Close()
		}
		r, err := c.Snapshot(ctx)
		if err != nil {
			return err
		}
		defer r.Close()
		_, err = io.Copy(w, r)
		d.Ended = s.Now()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("save snapshot from %s: %w", d.From.Endpoint, err)
	}
	return d, nil
}

// recordSnapshot writes what is known of a snapshot beside it.
func recordSnapshot(s *observe.Observer, saved view.Saved, elsewhere bool) (string, error) {
	if err := snapshotfile.WriteRecord(saved.Path+".json", saved); err != nil {
		return "", err
	}
	if elsewhere {
		recordElsewhere(s, saved)
	}
	if err := PruneSnapshots(s, statedir.SnapshotsToKeep); err != nil {
		return "", err
	}
	return describeSnapshot(saved), nil
}

// recordElsewhere records a snapshot in the snapshots directory too, so that it counts like one that is stored there.
func recordElsewhere(s *observe.Observer, saved view.Saved) {
	if os.MkdirAll(s.StateDir().SnapshotsDir(), 0o700) == nil {
		if snapshotfile.WriteRecord(s.StateDir().RecordOfSnapshotElsewhere(s.Now()), saved) == nil { // best effort
			s.StateDir().ForgetOlderSnapshots(saved)
		}
	}
}

func describeSnapshot(saved view.Saved) string {
	return fmt.Sprintf("revision %d, %d keys, %d bytes, sha256 %s", saved.Revision, saved.Keys, saved.Bytes, saved.SHA256[:12])
}

// PruneSnapshots removes old snapshots from the admin host's snapshots directory.
func PruneSnapshots(s *observe.Observer, last int) error {
	for _, name := range s.StateDir().OldSnapshots(last) {
		if err := errors.Join(os.Remove(name), snapshotfile.RemoveRecords(name)); err != nil {
			return fmt.Errorf("remove an old snapshot: %w", err)
		}
	}
	return nil
}
