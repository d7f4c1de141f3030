package scenarios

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
	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
	build "github.com/etcdrill/etcdrill/scenarios/internal/twin"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A capturedTwin is a lab that is in the state of a capture.
type capturedTwin struct {
	*build.Twin
	snapshot string   // absolute path of a snapshot that replaces the generated data
	unknown  []string // what is known beforehand not to be reproduced

	etcd     string   // the version that the hosts have at first; empty for the lab's own
	packages []string // the versions that they can install
	// postgresHosts are the hosts on which a container lab runs PostgreSQL. databases are the same
	// if this lab does so, and else empty.
	postgresHosts, databases []string
}

// twinFrom prepares a twin of a capture, with further spare hosts.
func twinFrom(c *capture.Capture, spares ...string) (*capturedTwin, error) {
	t, err := build.New(c, spares...)
	if err != nil {
		return nil, err
	}
	return &capturedTwin{Twin: t, unknown: slices.Clone(t.Unlike)}, nil
}

// versions returns the etcd versions that have to be built for the twin.
func (t *capturedTwin) versions() []string {
	return slices.DeleteFunc(t.Versions(), func(v string) bool { return v == machine.EmbeddedVersion() })
}

// serves reports whether clients can write.
func (t *capturedTwin) serves() bool {
	return t.HasQuorum() && !t.Alarmed() && len(t.Broken()) < len(t.Members())
}

// healthy reports whether all members are voters in good order.
func (t *capturedTwin) healthy() bool { return t.serves() && len(t.Broken()) == 0 }

// capturedPatroni returns the captured timing of Patroni, or nil.
func capturedPatroni(from *capture.Capture) *postgres.Settings {
	for _, h := range from.Hosts {
		for _, c := range h.Clients {
			if p := c.Timing; p != nil {
				return &postgres.Settings{TTL: int(p.TTL), LoopWait: int(p.LoopWait), RetryTimeout: int(p.RetryTimeout), FailsafeMode: p.Failsafe}
			}
		}
	}
	return nil
}

func (t *capturedTwin) addresses(hosts []capture.Host) (all []string) {
	for _, h := range hosts {
		all = append(all, h.Address)
	}
	return all
}

// inLab returns the addresses that hosts have in a lab.
func (t *capturedTwin) inLab(r *Rig, hosts []capture.Host) []string {
	return mapped(t.addresses(hosts), r.backend.Here)
}

// rigSpec completes the description of the twin's lab. Its inventory is replaced when the twin
// is built, and lists hosts by address until then.
func (t *capturedTwin) rigSpec(spec RigSpec) RigSpec {
	spec.Group, spec.Spares, spec.captured = t.Group, t.addresses(t.Hosts), t
	spec.Inventory = fmt.Appendf(nil, "all:\n  children:\n    %q:\n      hosts:\n        %q: {etcd_seq: 1}\n", t.Group, t.Hosts[0].Address)
	if text, err := t.InventoryFor(labPassword, t.Versions()); err == nil && !slices.ContainsFunc(t.Hosts, func(h capture.Host) bool { return h.Name != h.Address }) {
		spec.Inventory = text // a container lab needs it for its PostgreSQL hosts
	}
	t.postgresHosts = postgresHosts(spec.Inventory, spec.Group)
	if spec.Version = ""; spec.Versions[t.Version()] != "" {
		spec.Version = t.Version()
	}
	t.etcd, t.packages = spec.Version, slices.Sorted(maps.Keys(spec.Versions))
	return spec
}

// attach tells a rig where the twin has its members and their files.
func (t *capturedTwin) attach(r *Rig) error {
	if c := t.Layout(r.backend.Here); c != nil {
		return r.useLayout(layoutRecord{Name: c.Name, Captured: c})
	}
	if r.onTwin == nil {
		r.onTwin = &twinLayout{dataDirs: map[string]string{}}
		for _, h := range t.Hosts {
			if h.Installation != nil {
				r.onTwin.dataDirs[r.backend.Here(h.Address)] = h.Installation.DataDir
			}
		}
	}
	return nil
}

// invocations build the twin, and set what the executor expects of it.
func (t *capturedTwin) invocations() []invocation {
	return []invocation{{name: "build the twin", check: func(ctx context.Context, s *executor, _ Outcome) error {
		s.progress("building the twin")
		s.damage = damageOf(t, s.rig)
		if s.postgres != nil {
			t.leaveToPostgres(s.summary)
		}
		err := t.build(ctx, s.rig)
		for _, text := range t.Unlike {
			if !slices.Contains(s.summary.Unknown, text) && !slices.Contains(t.unknown, text) {
				s.summary.Unknown = append(s.summary.Unknown, text)
			}
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errLab, err)
		}
		t.expectOf(ctx, s)
		return nil
	}}}
}

func (t *capturedTwin) expectOf(ctx context.Context, s *executor) {
	s.intended, s.changed = t.inLab(s.rig, t.Members()), time.Now()
	s.apart = lists(s.rig.Inventory(), s.rig.Group, mapped(s.intended, s.rig.listedAs)) != nil
	if s.user = ""; t.Auth && t.Admin.Login {
		s.logIn(rootUser)
	} else if t.Auth {
		s.user = rootUser
	}
	s.noteFailedChecks(ctx, t.healthy())
}

// leaveToPostgres leaves Patroni and vip-manager to the lab's PostgreSQL, which writes their files
// and starts them once the twin is built. The hosts of other PostgreSQL clusters keep their files.
func (t *capturedTwin) leaveToPostgres(sum *Summary) {
	t.databases = t.postgresHosts
	sum.Unknown = slices.DeleteFunc(slices.Clone(sum.Unknown), func(text string) bool {
		return text == build.NotRunning("patroni") || text == build.NotRunning("vip-manager")
	})
	for i, h := range t.Hosts {
		t.Hosts[i].Clients = slices.DeleteFunc(slices.Clone(h.Clients), func(c capture.Client) bool {
			return slices.Contains(t.databases, h.Name) && slices.Contains([]string{"patroni", "patronictl", "vip-manager"}, c.Kind)
		})
	}
}

// build brings the lab of a rig into the captured state.
func (t *capturedTwin) build(ctx context.Context, r *Rig) error {
	lab := build.Lab{Lab: r.backend, Here: r.backend.Here, PKI: r.pki(), State: r.State(), Password: labPassword, Now: time.Now(), Packages: t.packages}
	first := r.backend.Host(r.backend.Here(t.Hosts[0].Address))
	facts, err := first.Look(ctx, host.Question{Etcd: config.BinaryPath})
	if err != nil {
		return err
	}
	if lab.Etcd = facts.Etcd.Version; len(t.packages) > 0 && r.Lab != nil {
		lab.Packages = append(lab.Packages, machine.EmbeddedVersion())
	}
	text, err := t.InventoryFor(labPassword, append(lab.Packages, lab.Etcd))
	if err == nil {
		err = cmp.Or(r.backend.SetInventory(text), t.nameHosts(ctx, r))
	}
	if err != nil {
		return err
	}
	if t.snapshot != "" {
		dir, err := os.MkdirTemp(r.backend.Dir(), "snapshot")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if lab.Snapshot, err = plainSnapshot(ctx, t.snapshot, dir); err != nil {
			return err
		}
	}
	lab.Dial = func(ctx context.Context, url string, login bool) (*clientv3.Client, error) {
		var user, password string
		if login {
			user, password = rootUser, labPassword
		}
		dial, err := r.dialAs(embedded.Client, user, password)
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
	if t.Auth {
		r.Password = labPassword
	}
	return t.compare(ctx, r)
}

// nameHosts gives the hosts their names, and lets them resolve those of the others.
func (t *capturedTwin) nameHosts(ctx context.Context, r *Rig) error {
	for i, h := range t.Hosts {
		if r.layout == nil && r.Lab == nil {
			break
		}
		named := layout.Host{Address: r.backend.Here(h.Address), Hostname: cmp.Or(h.Hostname, fmt.Sprint("host", i+1))}
		if err := r.backend.PrepareForLayout(ctx, named, r.layout.HostsFile()); err != nil {
			return fmt.Errorf("give %s its name: %w", h.Name, err)
		}
	}
	return nil
}

// plainSnapshot makes an unpacked copy of a snapshot in dir, without authentication.
func plainSnapshot(ctx context.Context, path, dir string) (sop.Saved, error) {
	saved, err := sop.ReadSnapshot(path)
	if err != nil {
		return saved, err
	}
	if saved.Path, err = withoutUsers(ctx, saved, dir); err != nil {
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

// operator returns an Operator that knows the twin's names, and logs in if login is set.
func (t *capturedTwin) operator(r *Rig, login bool) *Operator {
	o := r.Operator("twin")
	access := sop.Access{TLS: r.TLS, Way: r.connect(embedded.Admin)}
	if t.Auth && login {
		access.User, access.Password = rootUser, labPassword
	}
	o.Site.Dial, o.Site.User, o.Site.Password = access.Dialer(), access.User, access.Password
	o.Site.Resolve = func(_ context.Context, name string) ([]string, error) { return []string{r.address(name)}, nil }
	return o
}

// backUp saves a snapshot as the command does, and changes the time in its record.
func (t *capturedTwin) backUp(ctx context.Context, r *Rig, taken time.Time) error {
	o := t.operator(r, true)
	defer o.Site.Close()
	ctx, stop := context.WithTimeout(ctx, 5*time.Minute)
	defer stop()
	file := filepath.Join(filepath.Dir(r.Inventory()), fmt.Sprintf("twin-%d.db", time.Now().Unix()))
	if _, err := o.Runner.Do(ctx, sop.Snapshot{File: file, Since: time.Now()}); err != nil {
		return err
	}
	v, err := o.Site.Observe(ctx, sop.Scope{AllHosts: true})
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

// compare lists the diagnoses that only production or only the twin has. So a state that a
// capture cannot describe is not lost silently.
func (t *capturedTwin) compare(ctx context.Context, r *Rig) error {
	o := t.operator(r, t.Admin.Login)
	defer o.Site.Close()
	v, err := o.Site.Examine(ctx)
	if err != nil {
		return fmt.Errorf("examine the twin: %w", err)
	}
	var captured, own []string
	for _, d := range t.Diagnoses {
		captured = append(captured, strings.TrimSpace(d.ID+" "+r.backend.Here(d.Host)))
	}
	for _, d := range sop.Diagnose(v, sop.Caller{}) {
		own = append(own, strings.TrimSpace(d.ID+" "+d.Host))
	}
	for _, d := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(captured, own)))) {
		if d == "slow-disk" { // a twin does not have production's disks
			continue
		}
		if len(t.databases) > 0 && strings.HasPrefix(d, "endpoints-without-member") { // Patroni's files are not written yet
			continue
		}
		if !slices.Contains(own, d) {
			t.Unlike = append(t.Unlike, "the diagnosis "+d+": the twin does not have it")
		} else if !slices.Contains(captured, d) {
			t.Unlike = append(t.Unlike, "the absence of the diagnosis "+d+": only the twin has it")
		}
	}
	return nil
}

// A LabTwin describes a lab that has the cluster of a capture. Create a lab with its inventory,
// hosts and versions, then call Build.
type LabTwin struct {
	Inventory []byte
	Hosts     []string // addresses
	Etcds     []string // the etcd versions that the lab needs; its hosts have the first

	twin *capturedTwin
}

// NewLabTwin reads a capture. Spares are further hosts. If snapshot is not empty, the twin has
// the data of that file.
func NewLabTwin(file, snapshot string, spares ...string) (*LabTwin, error) {
	c, err := capture.Read(file)
	if err != nil {
		return nil, err
	}
	t, err := twinFrom(c, spares...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if t.snapshot = snapshot; snapshot != "" {
		if _, err := sop.ReadSnapshot(snapshot); err != nil {
			return nil, err
		}
	}
	spec := t.rigSpec(RigSpec{})
	l := &LabTwin{Inventory: spec.Inventory, Hosts: spec.Spares, twin: t}
	if others := t.versions(); len(others) > 0 {
		l.Etcds = append([]string{t.Version()}, slices.DeleteFunc(others, func(v string) bool { return v == t.Version() })...)
	}
	return l, nil
}

// Build brings the new lab that an inventory file belongs to into the captured state. Its hosts
// can install the versions in etcds. It returns what the lab does not reproduce.
func (l *LabTwin) Build(ctx context.Context, inventory string, etcds []string) (unlike []string, err error) {
	lab, err := OpenRunningLab(ctx, RunningLabSpec{Inventory: inventory, Group: l.twin.Group})
	if err != nil {
		return nil, err
	}
	l.twin.packages, lab.rig.Password = etcds, ""
	if err = l.twin.attach(lab.rig); err == nil {
		err = l.twin.build(ctx, lab.rig)
	}
	return l.twin.Unlike, errors.Join(err, lab.Close())
}
