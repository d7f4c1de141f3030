package rig

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	build "github.com/etcdrill/etcdrill/scenarios/rig/twin"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A CapturedTwin is a lab that is in the state of a capture.
type CapturedTwin struct {
	*build.Twin
	Snapshot string   // absolute path of a snapshot that replaces the generated data
	Limits   []string // what is known beforehand not to be reproduced
	// LackedDiagnoses names the diagnoses that only production has. BuildOn finds them.
	LackedDiagnoses []string

	Packages []string // the versions that they can install
	// PostgresHosts are the hosts on which a container lab runs PostgreSQL. Databases are the same
	// if this lab does so, and else empty.
	PostgresHosts, Databases []string
}

// NewCapturedTwin prepares a twin of a capture, with further spare hosts.
func NewCapturedTwin(c *capture.Capture, spares ...string) (*CapturedTwin, error) {
	t, err := build.New(c, spares...)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(t.Hosts, func(h capture.Host) bool { return len(h.Dependents) > 0 }) {
		t.Unlike = append(t.Unlike, "the names and files of the units that depend on etcd: the twin has its own, with the same dependencies")
	}
	return &CapturedTwin{Twin: t, Limits: slices.Clone(t.Unlike)}, nil
}

// VersionsToBuild returns the etcd versions that have to be built for the twin.
func (t *CapturedTwin) VersionsToBuild() []string {
	return slices.DeleteFunc(t.Versions(), func(v string) bool { return v == machine.EmbeddedVersion() })
}

// serves reports whether clients can write.
func (t *CapturedTwin) serves() bool {
	return t.HasQuorum() && !t.Alarmed() && len(t.Broken()) < len(t.Members())
}

// Healthy reports whether all members are voters in good order.
func (t *CapturedTwin) Healthy() bool { return t.serves() && len(t.Broken()) == 0 }

// CapturedPatroni returns the captured timing of Patroni, or nil.
func CapturedPatroni(from *capture.Capture) *postgres.Settings {
	for _, h := range from.Hosts {
		for _, c := range h.Clients {
			if p := c.Timing; p != nil {
				return &postgres.Settings{TTL: int(p.TTL), LoopWait: int(p.LoopWait), RetryTimeout: int(p.RetryTimeout), FailsafeMode: p.Failsafe}
			}
		}
	}
	return nil
}

func (t *CapturedTwin) addresses(hosts []capture.Host) (all []string) {
	for _, h := range hosts {
		all = append(all, h.Address)
	}
	return all
}

// AddressesIn returns the addresses that hosts have in a lab.
func (t *CapturedTwin) AddressesIn(r *Rig, hosts []capture.Host) []string {
	return MapHosts(t.addresses(hosts), r.Backend.Here)
}

// RigSpec completes the description of the twin's lab. Its inventory is replaced when the twin
// is built, and lists hosts by address until then.
func (t *CapturedTwin) RigSpec(spec Spec) Spec {
	spec.Group, spec.Spares, spec.captured = t.Group, t.addresses(t.Hosts), t
	spec.Inventory = fmt.Appendf(nil, "all:\n  children:\n    %q:\n      hosts:\n        %q: {etcd_seq: 1}\n", t.Group, t.Hosts[0].Address)
	addressOf, nameOf := map[string]string{}, map[string]string{}
	for _, h := range t.Hosts {
		addressOf[h.Name] = h.Address
		nameOf[h.Address] = h.Name
	}
	if text, err := t.InventoryFor(LabPassword, t.Versions()); err == nil { // a container lab needs it for its PostgreSQL hosts
		spec.Inventory = renameHosts(text, func(name string) string { return cmp.Or(addressOf[name], name) })
	}
	t.PostgresHosts = MapHosts(PostgresHosts(spec.Inventory, spec.Group), func(address string) string { return nameOf[address] })
	if spec.Version = ""; spec.Versions[t.Version()] != "" {
		spec.Version = t.Version()
	}
	t.Packages = slices.Sorted(maps.Keys(spec.Versions))
	return spec
}

// Attach tells a rig where the twin has its members and their files.
func (t *CapturedTwin) Attach(r *Rig) error {
	if c := t.Layout(r.Backend.Here); c != nil {
		return r.UseLayout(LayoutRecord{Name: c.Name, Captured: c})
	}
	if r.Twin == nil {
		r.Twin = &TwinHosts{DataDirs: map[string]string{}}
		for _, h := range t.Hosts {
			if h.Installation != nil {
				r.Twin.DataDirs[r.Backend.Here(h.Address)] = h.Installation.DataDir
			}
		}
	}
	return nil
}

// LeaveToPostgres leaves Patroni and vip-manager to the lab's PostgreSQL, which writes their files
// and starts them once the twin is built. The hosts of other PostgreSQL clusters keep their files.
func (t *CapturedTwin) LeaveToPostgres(sum *result.Summary) {
	t.Databases = t.PostgresHosts
	sum.Unknown = slices.DeleteFunc(slices.Clone(sum.Unknown), func(text string) bool {
		return text == build.NotRunning("patroni") || text == build.NotRunning("vip-manager")
	})
	for i, h := range t.Hosts {
		t.Hosts[i].Clients = slices.DeleteFunc(slices.Clone(h.Clients), func(c capture.Client) bool {
			return slices.Contains(t.Databases, h.Name) && slices.Contains([]string{"patroni", "patronictl", "vip-manager"}, c.Kind)
		})
	}
}

// BuildOn brings the lab of a rig into the captured state.
func (t *CapturedTwin) BuildOn(ctx context.Context, r *Rig) error {
	lab := build.Lab{Lab: r.Backend, Here: r.Backend.Here, PKI: r.PKI(), State: r.State(), Password: LabPassword, Now: time.Now(), Packages: t.Packages}
	first := r.Backend.Host(r.Backend.Here(t.Hosts[0].Address))
	facts, err := first.Look(ctx, host.Question{Etcd: config.BinaryPath})
	if err != nil {
		return err
	}
	if lab.Etcd = facts.Etcd.Version; len(t.Packages) > 0 && r.Lab != nil {
		lab.Packages = append(lab.Packages, machine.EmbeddedVersion())
	}
	text, err := t.InventoryFor(LabPassword, append(lab.Packages, lab.Etcd))
	if err == nil {
		err = cmp.Or(r.Backend.SetInventory(text), t.nameHosts(ctx, r))
	}
	if err != nil {
		return err
	}
	if t.Snapshot != "" {
		dir, err := os.MkdirTemp(r.Backend.Dir(), "snapshot")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if lab.Snapshot, err = plainSnapshot(ctx, t.Snapshot, dir); err != nil {
			return err
		}
	}
	lab.Dial = func(ctx context.Context, url string, login bool) (*clientv3.Client, error) {
		var user, password string
		if login {
			user, password = RootUser, LabPassword
		}
		dial, err := r.DialAs(embedded.Client, user, password)
		if err != nil {
			return nil, err
		}
		etcd, err := dial(ctx, url)
		c, _ := etcd.(*clientv3.Client)
		return c, err
	}
	lab.Backup = func(ctx context.Context, taken time.Time) error { return t.backUp(ctx, r, taken) }
	if err := t.Build(ctx, lab); err != nil {
		return err
	}
	if err := t.installDependents(ctx, r); err != nil {
		return fmt.Errorf("build the twin: install the units that depend on etcd: %w", err)
	}
	if t.Auth {
		r.Password = LabPassword
	}
	return t.compareDiagnoses(ctx, r)
}

// nameHosts gives the hosts their names, and lets them resolve those of the others.
func (t *CapturedTwin) nameHosts(ctx context.Context, r *Rig) error {
	for i, h := range t.Hosts {
		if r.Layout == nil && r.Lab == nil {
			break
		}
		named := layout.Host{Address: r.Backend.Here(h.Address), Hostname: cmp.Or(h.Hostname, fmt.Sprint("host", i+1))}
		if err := r.Backend.PrepareForLayout(ctx, named, r.Layout.HostsFile()); err != nil {
			return fmt.Errorf("give %s its name: %w", h.Name, err)
		}
	}
	return nil
}

// plainSnapshot makes an unpacked copy of a snapshot in dir, without authentication.
func plainSnapshot(ctx context.Context, path, dir string) (view.Saved, error) {
	saved, err := snapshotfile.ReadSnapshot(path)
	if err != nil {
		return saved, err
	}
	if saved.Path, err = editedCopy(ctx, saved, dir, disableAuth); err != nil {
		return saved, err
	}
	f, err := os.Open(saved.Path)
	if err != nil {
		return saved, err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	saved.FileSHA = fmt.Sprintf("%x", sum.Sum(nil))
	return saved, err
}

// Operator returns an Operator that knows the twin's names, and logs in if login is set.
func (t *CapturedTwin) Operator(r *Rig, login bool) *Operator {
	o := r.Operator("twin")
	access := observe.Access{TLS: r.TLS, Way: r.Connector(embedded.Admin)}
	if t.Auth && login {
		access.User, access.Password = RootUser, LabPassword
	}
	o.Site.Dial, o.Site.User, o.Site.Password = access.Dialer(), access.User, access.Password
	o.Site.Resolve = func(_ context.Context, name string) ([]string, error) { return []string{r.Address(name)}, nil }
	return o
}

// backUp saves a snapshot as the command does, and changes the time in its record.
func (t *CapturedTwin) backUp(ctx context.Context, r *Rig, taken time.Time) error {
	o := t.Operator(r, true)
	defer o.Site.Close()
	ctx, stop := context.WithTimeout(ctx, 5*time.Minute)
	defer stop()
	file := filepath.Join(filepath.Dir(r.Inventory()), fmt.Sprintf("twin-%d.db", time.Now().Unix()))
	if _, err := o.Runner.Do(ctx, backup.Snapshot{File: file, Since: time.Now()}); err != nil {
		return err
	}
	v, err := o.Site.Observe(ctx, view.Scope{AllHosts: true})
	if err != nil || v.Admin.Snapshot == nil {
		return cmp.Or(err, errors.New("the twin's snapshot was not recorded"))
	}
	saved := *v.Admin.Snapshot
	saved.Taken = taken
	record, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	ids, _ := filepath.Glob(filepath.Join(r.State(), "cluster-id.*")) // the capture says whether there is one
	for _, id := range ids {
		err = errors.Join(err, os.Remove(id))
	}
	records, _ := filepath.Glob(filepath.Join(r.State(), "snapshots", "*.json"))
	for _, name := range append(records, file+".json") {
		err = errors.Join(err, os.WriteFile(name, record, 0o600))
	}
	return err
}

// notReproduced are the diagnoses about production's hardware, history and other runs.
var notReproduced = []string{"slow-disk", "slow-peer-link", "database-fragmented", "auto-compaction-off", "run-in-progress", "runbook-unfinished"}

// compareDiagnoses lists the diagnoses that only production or only the twin has. So a state that a
// capture cannot describe is not lost silently.
func (t *CapturedTwin) compareDiagnoses(ctx context.Context, r *Rig) error {
	o := t.Operator(r, t.Admin.Login)
	defer o.Site.Close()
	v, err := diagnose.Examine(ctx, o.Site.Observer())
	if err != nil {
		return fmt.Errorf("examine the twin: %w", err)
	}
	var captured, own []capture.Diagnosis
	for _, d := range t.Diagnoses {
		captured = append(captured, capture.Diagnosis{ID: d.ID, Host: r.Backend.Here(d.Host)})
	}
	for _, d := range report.Diagnose(v, advice.Caller{}) {
		own = append(own, capture.Diagnosis{ID: d.ID, Host: d.Host})
	}
	all := slices.SortedFunc(slices.Values(slices.Concat(captured, own)), func(a, b capture.Diagnosis) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Host, b.Host))
	})
	for _, d := range slices.Compact(all) {
		name := strings.TrimSpace(d.ID + " " + d.Host)
		switch {
		case t.mayDiffer(d):
		case !slices.Contains(own, d):
			t.LackedDiagnoses = append(t.LackedDiagnoses, name)
			t.Unlike = append(t.Unlike, "the diagnosis "+name+": the twin does not have it")
		case !slices.Contains(captured, d):
			t.Unlike = append(t.Unlike, "the absence of the diagnosis "+name+": only the twin has it")
		}
	}
	return nil
}

// mayDiffer reports whether the twin is not meant to agree with production on a diagnosis.
func (t *CapturedTwin) mayDiffer(d capture.Diagnosis) bool {
	awaitsPostgres := len(t.Databases) > 0 // the files of its clients are not written yet
	switch {
	case d.ID == "endpoints-without-member":
		return awaitsPostgres
	case d.Host != "":
		return false
	case d.ID == "unit-depends-on-etcd":
		return awaitsPostgres
	}
	return slices.Contains(notReproduced, d.ID)
}
