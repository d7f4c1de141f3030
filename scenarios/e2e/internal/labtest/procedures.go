package labtest

import (
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
)

// An Option modifies an Operator before its run starts.
type Option func(o *rig.Operator)

// Waiving skips safeguards.
func Waiving(names ...string) Option {
	return func(o *rig.Operator) { o.Runner.Waive = names }
}

// StoppedAt interrupts a run at the step with this title, as a lost terminal would.
func StoppedAt(title string) Option {
	return func(o *rig.Operator) {
		inner := o.Runner.Journal
		o.Runner.Journal = journal.JournalFunc(func(r journal.Record) error {
			if r.Title == title && (r.State == journal.Recorded || r.State == journal.Waiting) {
				return plan.ErrInterrupted
			}
			return inner.Append(r)
		})
	}
}

// WithoutConsent returns an option that withholds consent and stores the request in asked.
func WithoutConsent(asked *plan.Consent) Option {
	return func(o *rig.Operator) {
		o.Runner.Agree = func(c plan.Consent) error {
			*asked = c
			return plan.Agreement{Given: "etcd", Out: io.Discard}.Ask(context.Background(), c)
		}
	}
}

// Run runs a procedure and accepts every confirmation prompt.
func Run(t *testing.T, rig *rig.Rig, p plan.Procedure, opts ...Option) (engine.Result, error) {
	t.Helper()
	o := rig.Operator("run")
	defer o.Site.Close()
	o.Runner.Agree = func(plan.Consent) error { return nil }
	file, err := openJournal(o, p)
	require.NoError(t, err)
	defer file.Close()
	o.Runner.Journal = journal.Tee(file, o.Runner.Journal)
	for _, opt := range opts {
		opt(o)
	}
	began := time.Now()
	res, err := o.Runner.Do(t.Context(), p)
	t.Logf("%s took %v: %v", p, time.Since(began).Round(time.Millisecond), err)
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		for _, r := range o.Records {
			if r.State != journal.Skipped && r.State != journal.Answered {
				t.Log(r.Time.Format("05.000"), r.State, r.Step, "/", r.Of, r.Stage, "|", r.Title, r.Host, r.Detail, r.Took.Round(time.Millisecond))
			}
		}
	})
	return res, err
}

// openJournal opens the journal file of a run. Later runs read it to learn about this run.
func openJournal(o *rig.Operator, p plan.Procedure) (*journal.FileJournal, error) {
	name, _, _ := strings.Cut(p.String(), " ")
	dir := filepath.Join(o.Site.Observer().StateDir().RunsDir(), time.Now().UTC().Format("20060102T150405.000000000Z-")+name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return journal.OpenJournal(filepath.Join(dir, "journal.jsonl"))
}

// MustRun runs a procedure that must succeed.
func MustRun(t *testing.T, rig *rig.Rig, p plan.Procedure, opts ...Option) engine.Result {
	t.Helper()
	res, err := Run(t, rig, p, opts...)
	require.NoError(t, err, "%s", p)
	return res
}

// RefusedBy runs a procedure that a safeguard must refuse. Cluster.Refused also compares all files.
func RefusedBy(t *testing.T, rig *rig.Rig, p plan.Procedure, safeguard string) *plan.Refusal {
	t.Helper()
	_, err := Run(t, rig, p)
	var r *plan.Refusal
	require.ErrorAs(t, err, &r)
	require.Equal(t, safeguard, r.Safeguard, "%v", err)
	require.False(t, r.Changed)
	return r
}

// RunCommand runs the program in the lab.
func RunCommand(t *testing.T, g *Cluster, c rig.Command) rig.Outcome {
	t.Helper()
	c.Out = filepath.Join(t.TempDir(), "operator")
	o, err := g.Command(t.Context(), c)
	require.NoError(t, err)
	t.Logf("%v, killed at %v: status %d after %v", c.Args, c.Kill, o.Status, o.Ended.Sub(o.Began).Round(time.Millisecond))
	return o
}

// Create returns createCluster with a fixed token.
func Create(token string) plan.Procedure {
	return lifecycle.CreateCluster{Token: "etcd-20260101T000000Z-" + token, Stamp: plan.Stamp(time.Now())}
}

// CreateWithNewToken returns createCluster as the command builds it, with a new token.
func CreateWithNewToken(t *testing.T, clean, safeguard *bool) lifecycle.CreateCluster {
	t.Helper()
	token, err := config.NewToken(time.Now(), rand.Reader)
	require.NoError(t, err)
	return lifecycle.CreateCluster{Clean: clean, Safeguard: safeguard, Token: token, Stamp: plan.Stamp(time.Now())}
}

// EnsureCluster creates the cluster if it does not exist.
func EnsureCluster(t *testing.T, g *Cluster) {
	t.Helper()
	if !Observe(t, g.Rig).Exists() {
		MustRun(t, g.Rig, CreateWithNewToken(t, nil, nil))
	}
}

// Remove returns removeMember for a host.
func Remove(name string) plan.Procedure {
	return membership.RemoveMember{Host: name, Stamp: plan.Stamp(time.Now())}
}

// Destroy returns destroyCluster.
func Destroy() lifecycle.DestroyCluster {
	return lifecycle.DestroyCluster{Stamp: plan.Stamp(time.Now())}
}

// Restore returns the procedure as the command builds it, with a new token.
func Restore(t *testing.T, file string) backup.Restore {
	t.Helper()
	token, err := config.NewRestoreToken(time.Now(), rand.Reader)
	require.NoError(t, err)
	p := backup.Restore{File: file, Since: time.Now(), Token: token, Stamp: plan.Stamp(time.Now())}
	if p.Snapshot, err = snapshotfile.ReadSnapshot(file); err != nil {
		p.Problem = err.Error()
	}
	return p
}

// Upgrade returns the upgrade to a version.
func Upgrade(version string) plan.Procedure { return maintenance.Upgrade{Version: version} }

// Titles returns the title of each step.
func Titles(steps []result.Step) []string {
	var all []string
	for _, s := range steps {
		all = append(all, s.Title)
	}
	return all
}
