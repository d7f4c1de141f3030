package labtest

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// A Cluster is a rig with its last known state.
type Cluster struct {
	*rig.Rig
	Known *State
	Login [2]string // user and password, if authentication is enabled
	// Logins is set if etcdrill authenticates. etcd writes each login to its raft log, but its
	// data and revision do not change.
	Logins bool
}

// A State is the state that a refused procedure must leave unchanged.
type State struct {
	files   map[string]string // of every host, including the admin host
	members map[string]string // by host: cluster, member, revision, applied index, unit
	terms   map[string]uint64
}

// On returns the cluster of a rig.
func On(rig *rig.Rig) *Cluster { return &Cluster{Rig: rig} }

// look returns the state once it is stable. A member commits its backend some time after the
// last write, and records its storage version up to 10 s after it starts.
func (g *Cluster) look(t *testing.T) *State {
	t.Helper()
	var last *State
	for {
		s := g.ReadState(t)
		if last != nil && len(s.Diff(last)) == 0 {
			return s
		}
		last = s
		for {
			require.NoError(t, wait.Sleep(t.Context(), time.Second/2))
			if restless := g.restless(t); len(restless) == 0 {
				break
			}
		}
	}
}

// ReadState returns the present state, even if it is not stable.
func (g *Cluster) ReadState(t *testing.T) *State {
	t.Helper()
	files, err := g.Fingerprint(t.Context())
	require.NoError(t, err)
	dir := filepath.Dir(g.Inventory())
	for _, sub := range []string{filepath.Join(dir, "files"), g.State()} {
		require.NoError(t, filepath.WalkDir(sub, func(path string, e fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			if err != nil {
				return err
			}
			sum := e.Type().String()
			if e.IsDir() && e.Name() == "runs" {
				return fs.SkipDir // refusals are journaled too
			}
			if path == sub {
				return nil
			}
			if e.Type().IsRegular() {
				content, err := os.ReadFile(path)
				if err != nil {
					return err
				}
				digest := sha256.Sum256(content)
				sum += hex.EncodeToString(digest[:])
			}
			files["admin:"+path] = sum
			return nil
		}))
	}
	if g.Logins {
		maps.DeleteFunc(files, func(path, _ string) bool { return strings.Contains(path, ":"+config.DefaultDataDir+"/member/") })
	}
	s := &State{files: files, members: map[string]string{}, terms: map[string]uint64{}}
	for _, name := range g.Lab.Info().Hosts {
		u, st, err := g.Status(t, name)
		switch {
		case err != nil:
			s.members[name] = err.Error()
		case st == nil:
			s.members[name] = fmt.Sprintln(u.Load, u.Active, u.Enabled, u.PID)
		default:
			if g.Logins {
				st.RaftAppliedIndex = 0
			}
			slices.Sort(st.Errors) // etcd returns alarms in any order
			s.members[name] = fmt.Sprintln(u.Load, u.Active, u.Enabled, u.PID, st.Header.ClusterId, st.Header.MemberId, st.Header.Revision, st.RaftAppliedIndex, st.IsLearner, st.Errors)
			s.terms[name] = st.RaftTerm
		}
	}
	return s
}

// Status returns the unit and the member status of a host. The status is nil if the process is
// not running, does not use TLS, or hangs.
func (g *Cluster) Status(t *testing.T, name string) (u host.Unit, st *clientv3.StatusResponse, err error) {
	t.Helper()
	facts, err := g.Lab.Host(name).Look(t.Context(), host.Question{Units: []string{config.UnitName}})
	if errors.Is(err, host.ErrUnreachable) {
		return u, nil, err
	}
	require.NoError(t, err)
	u = facts.Units[config.UnitName]
	dial, err := g.Dial("client")
	if err != nil || u.PID == 0 {
		return u, nil, nil
	}
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Second)
	defer stop()
	url := rig.Endpoints(name)[0]
	c, err := dial(ctx, url)
	require.NoError(t, err)
	defer c.Close()
	if st, err = c.Status(ctx, url); err != nil {
		return u, nil, nil
	}
	return u, st, nil
}

// restless returns the hosts whose etcd may still write in the background.
func (g *Cluster) restless(t *testing.T) []string {
	t.Helper()
	var names []string
	for _, name := range g.Lab.Info().Hosts {
		u, st, err := g.Status(t, name)
		switch {
		case err != nil || u.PID == 0:
		case st == nil && time.Since(u.Since) < 12*time.Second,
			st != nil && (st.StorageVersion == "" || time.Since(u.Since) < 6*time.Second),
			// etcd also reports 3.5 for storage that has no version yet.
			st != nil && strings.HasPrefix(st.StorageVersion, "3.5.") && time.Since(u.Since) < 12*time.Second:
			names = append(names, name)
		}
	}
	return names
}

// Diff returns the differences from before, ignoring raft terms.
func (s *State) Diff(before *State) []string {
	return append(machine.DiffFingerprints(before.files, s.files), machine.DiffFingerprints(before.members, s.members)...)
}

// elected reports whether the members have held an election since before. An election writes
// to their raft logs.
func (s *State) elected(before *State) bool {
	for name, term := range s.terms {
		if was, ok := before.terms[name]; ok && was != term {
			return true
		}
	}
	return false
}

// Change runs f and discards the known state, so that f's changes are not attributed to a
// refused procedure.
func (g *Cluster) Change(f func()) {
	g.Known = nil
	f()
	g.Known = nil
}

// Refused runs a procedure and requires that the given safeguard refuses it and that nothing
// changes.
func (g *Cluster) Refused(t *testing.T, p plan.Procedure, safeguard string, opts ...Option) *plan.Refusal {
	t.Helper()
	for try := 1; ; try++ {
		if g.Known == nil {
			g.Known = g.look(t)
		}
		res, err := Run(t, g.Rig, p, opts...)
		after := g.ReadState(t)
		if diff := after.Diff(g.Known); len(diff) > 0 {
			if after.elected(g.Known) && try < 4 {
				t.Logf("the members elected a leader meanwhile, so it is tried again: %v", err)
				g.Known = nil
				continue
			}
			require.Empty(t, diff[:min(len(diff), 5)], "%s was refused (%v) and yet something was touched", p, err)
		}
		require.ErrorIs(t, err, plan.ErrRefused, "%s", p)
		var r *plan.Refusal
		require.ErrorAs(t, err, &r)
		require.Equal(t, safeguard, r.Safeguard, "%s: %v", p, err)
		require.False(t, r.Changed)
		require.False(t, res.Changed)
		require.NotEmpty(t, r.Found)
		require.NotEmpty(t, r.Hint.String()+r.Needed, "what to do instead")
		require.NotEmpty(t, r.ShowCommand().String(), "the command that shows it")
		require.Equal(t, 3, output.ExitStatus(err, res.Changed))
		return r
	}
}

// Unchanged runs a procedure that must find nothing to do.
func (g *Cluster) Unchanged(t *testing.T, p plan.Procedure, opts ...Option) {
	t.Helper()
	for try := 1; ; try++ {
		if g.Known == nil {
			g.Known = g.look(t)
		}
		res, err := Run(t, g.Rig, p, opts...)
		after := g.ReadState(t)
		diff := after.Diff(g.Known)
		if len(diff) > 0 && after.elected(g.Known) && try < 4 {
			g.Known = nil
			continue
		}
		require.NoError(t, err)
		require.False(t, res.Changed)
		require.Empty(t, diff[:min(len(diff), 5)])
		return
	}
}
