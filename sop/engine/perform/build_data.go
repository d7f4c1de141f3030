package perform

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func runBuildData(ctx context.Context, a plan.BuildData, s *observe.Observer, v view.View) error {
	seed, err := RecordedSeed(v, a.SeedToken)
	if err != nil {
		return err
	}
	plain, err := s.WithPlainSnapshot(ctx, a.Snapshot, seed)
	if err != nil {
		return err
	}
	if sum, err := localfile.SHA256(plain.From); err != nil {
		return err
	} else if sum != plain.SHA256 {
		return fmt.Errorf("%s has changed since it was verified", a.Snapshot.From)
	}
	// The directory has a fixed name, so that a run removes what a killed one has left.
	s.Run().Building.Lock()
	defer s.Run().Building.Unlock()
	dir := s.StateDir().File("restored")
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := s.Etcdutl(a.EtcdutlArgs(plain.From, dir)); err != nil {
		return fmt.Errorf("restore the data in %s: %w", dir, err)
	}
	placed := a.MoveIntoPlace()
	if seed != nil {
		placed.Built += "-" + plan.Digest(fmt.Sprint(plain.SHA256, seed.RaftIndex))
	}
	if seed != nil && seed.RaftIndex != 0 {
		if err := datadir.RaiseRaftIndex(dir, seed.RaftIndex); err != nil {
			return fmt.Errorf("raise the raft index in %s: %w", dir, err)
		}
	}
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		from, to := filepath.Join(dir, name), path.Join(placed.Built, name)
		if e.IsDir() {
			return ApplyOnHost(ctx, s, a.Host, host.MakeDir{Path: to, Owner: "root", Group: "root", Mode: 0o700}, v)
		}
		sum, err := localfile.SHA256(from)
		if err != nil {
			return err
		}
		return ApplyOnHost(ctx, s, a.Host, host.PutFile{From: from, Path: to, SHA256: sum}, v)
	})
	if err != nil {
		return err
	}
	return ApplyOnHost(ctx, s, a.Host, placed, v)
}
