package observe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ReadStoredAuth returns v with the users and roles in the members' databases, in those that were set aside last,
// and in the admin host's newest snapshot. It reads files, so it needs neither a quorum nor a login.
func (s *Observer) ReadStoredAuth(ctx context.Context, v view.View) view.View {
	names := guard.ReachableHostNames(v)
	byHost := make([][]view.StoredAuth, len(names))
	var reading sync.WaitGroup
	for i, name := range names {
		reading.Go(func() { byHost[i] = s.readStoredAuthOn(ctx, v, name) })
	}
	reading.Wait()
	all := slices.Concat(byHost...)
	if saved := v.Admin.Snapshot; saved != nil {
		all = append(all, authOfSnapshot(*saved))
	}
	return s.AmendSurvey(v, func(survey *view.CopySurvey) {
		survey.Auth = all
		survey.HasReadAuth = true
	})
}

func (s *Observer) readStoredAuthOn(ctx context.Context, v view.View, name string) (all []view.StoredAuth) {
	var databases []copies.Copy
	facts, spec := v.HostOrZero(name).Facts, v.Spec(name)
	if file := view.BackendPath(spec.DataDir); len(facts.Globs[file]) > 0 {
		who, _ := view.Identify(view.WALHead(facts, spec)) // without a WAL, the cluster is unknown
		databases = append(databases, copies.Copy{Kind: copies.Directory, Path: file, Cluster: who.Cluster})
	}
	isRestoring := v.Admin.Restoring != nil && !v.Admin.Restoring.Done
	if len(databases) == 0 || isRestoring || health.CreateUnfinished(v) {
		if c, exists := s.newestSetAside(ctx, v, name); exists {
			databases = append(databases, c)
		}
	}
	for _, c := range databases {
		stored := view.StoredAuth{Kind: c.Kind, Host: name, Path: c.Path, Cluster: c.Cluster}
		var err error
		if stored.AuthCopy, err = s.fetchAuth(ctx, v, name, c.Path); err != nil {
			stored.Problem = textfmt.FirstLine(err.Error())
			stored.MayBeIntact = errors.Is(err, datadir.ErrTooLarge) || errors.Is(err, host.ErrUnreachable) ||
				errors.Is(err, context.DeadlineExceeded)
		}
		all = append(all, stored)
	}
	return all
}

// fetchAuth tries again if a running member may have changed the database while it was copied.
func (s *Observer) fetchAuth(ctx context.Context, v view.View, name, file string) (found datadir.AuthCopy, err error) {
	const attempts = 3
	h, err := s.HostConn(v.Spec(name))
	if err != nil {
		return found, err
	}
	for range attempts {
		limited, stop := context.WithTimeout(ctx, s.Deadlines[plan.Inspecting])
		found, err = datadir.FetchAuth(limited, h.Fetch, file)
		stop()
		if errors.Is(err, datadir.ErrTooLarge) {
			return s.fetchLargeAuth(ctx, h, file, v.HostOrZero(name).Facts.Dirs[v.Spec(name).DataDir].UsedBytes)
		}
		if !errors.Is(err, datadir.ErrSnapshot) || !isActive(v, name) {
			break
		}
	}
	return found, err
}

// fetchLargeAuth copies one database at a time, so that the admin host needs space for only one.
func (s *Observer) fetchLargeAuth(ctx context.Context, h host.Host, file string, size int64) (datadir.AuthCopy, error) {
	s.run.Building.Lock()
	defer s.run.Building.Unlock()
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Saving])
	defer stop()
	scratch, err := s.ScratchFile(size)
	if err != nil {
		return datadir.AuthCopy{}, fmt.Errorf("%w, and %w", datadir.ErrTooLarge, err)
	}
	defer scratch.Close()
	if err := h.Fetch(ctx, file, scratch); err != nil {
		return datadir.AuthCopy{}, fmt.Errorf("%w, and its copy has failed: %w", datadir.ErrTooLarge, err)
	}
	return readAuthOf(scratch)
}

func readAuthOf(f *os.File) (datadir.AuthCopy, error) {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return datadir.AuthCopy{}, err
	}
	return datadir.ReadAuth(f, size)
}

// authOfSnapshot has only what the record says if the file cannot be read.
func authOfSnapshot(saved view.Saved) view.StoredAuth {
	stored := view.StoredAuth{Kind: copies.Snapshot, Path: saved.Path, Cluster: saved.ClusterID}
	f, err := os.Open(saved.Path)
	if err == nil {
		defer f.Close()
		stored.AuthCopy, err = readAuthOf(f)
	}
	if err != nil {
		stored.On = saved.Auth
		stored.Problem = err.Error()
	}
	return stored
}
