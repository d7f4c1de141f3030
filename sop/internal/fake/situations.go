package fake

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Look observes the cluster once in a new run.
func (g *Rig) Look() view.View {
	g.T.Helper()
	v, err := g.Operator().Site.Observe(context.Background(), view.Scope{})
	require.NoError(g.T, err)
	return v
}

// IDOn returns the ID of the member on a host.
func (g *Rig) IDOn(name string) uint64 {
	g.T.Helper()
	c := g.Etcd()
	for id, e := range c.Members {
		if view.HostOfURL(e.PeerURL) == name {
			return id
		}
	}
	g.T.Fatalf("no member is on %s", name)
	return 0
}

// Waste sets the number of unused bytes in the backends on these hosts.
func (g *Rig) Waste(bytes int64, names ...string) {
	g.T.Helper()
	for _, name := range names {
		g.Etcd().Unused[g.IDOn(name)] = bytes
	}
}

// Revisions sets the current revision to n, and opens 7 watches of which one lags.
func (g *Rig) Revisions(n int64) {
	g.T.Helper()
	c := g.Etcd()
	c.Revision, c.watchers, c.behind = n, 7, 1
}

// Did lists, in order, the hosts whose members received the request verb.
func (g *Rig) Did(verb string) []string {
	var hosts []string
	for _, s := range g.World.Sent {
		if at, ok := strings.CutPrefix(s, verb+" at "); ok {
			hosts = append(hosts, at)
		}
	}
	return hosts
}

func (g *Rig) CertOn(name string) []byte {
	g.T.Helper()
	return g.World.Machines[name].File(config.ServerCertPath).Content
}

// Hold starts a run and pauses it at its first change, like a suspended process. kill kills
// the run. wait resumes it and returns its error.
func (g *Rig) Hold(op *Operator, p plan.Procedure) (kill func(), wait func() error) {
	g.T.Helper()
	reached, goOn, ended := make(chan struct{}), make(chan bool), make(chan error, 1)
	op.Runner.Point = func(pt engine.Point) {
		if pt.N == 1 {
			close(reached)
			if die := <-goOn; die {
				op.Dead.Store(true)
				Abandon(op)
				panic(KilledAt{pt})
			}
		}
	}
	go func() {
		defer func() {
			if r := recover(); r != nil {
				ended <- ErrKilled
			}
		}()
		_, err := op.Do(p)
		ended <- err
	}()
	<-reached
	return func() { goOn <- true; <-ended }, func() error { goOn <- false; return <-ended }
}

// Other returns a run on a second admin host that has a copy of the first one's files.
func (g *Rig) Other() *Operator {
	g.T.Helper()
	dir := filepath.Join(TempDir(g.T), "other")
	require.NoError(g.T, os.CopyFS(dir, os.DirFS(g.Dir)))
	require.NoError(g.T, os.RemoveAll(filepath.Join(dir, ".etcdrill/operator.etcd")))
	return g.OperatorAt(dir, "admin2")
}

func (g *Rig) OnlyID() uint64 {
	for id, c := range g.World.Clusters {
		if len(c.Procs) > 0 {
			return id
		}
	}
	return 0
}

// Runs installs the given etcd version on all hosts and makes their package managers offer
// several versions.
func (g *Rig) Runs(version string) {
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	g.World.Offers = []string{"3.5.16-4", "3.5.35-1", "3.6.9-1", "3.6.16-1", "3.7.3-1"}
	for _, m := range g.World.Machines {
		m.Version = version
	}
}

// Running returns the version that each host's member runs, followed by the cluster version.
func (g *Rig) Running() string {
	c := g.Etcd()
	var all []string
	for _, p := range c.Procs {
		all = append(all, p.M.Name+" "+p.Version)
	}
	slices.Sort(all)
	return strings.Join(all, ", ") + "; " + c.version
}

func RunningText(version string, n int) string {
	var all []string
	for _, h := range Hosts[:n] {
		all = append(all, h+" "+version)
	}
	return strings.Join(all, ", ") + "; " + view.MinorVersion(version)
}

// PutFile writes a file on a fake host, as an administrator would.
func (g *Rig) PutFile(name, file, content string) {
	m := g.World.Machines[name]
	if dir := file[:strings.LastIndex(file, "/")]; m.Files[dir] == nil {
		m.Mkdir(dir, "root", "root", 0o755)
	}
	m.Files[file] = &Node{Content: []byte(content), Owner: "etcd", Group: "etcd", Mode: 0o640, Since: time.Now()}
}

func (g *Rig) FileOn(name, file string) string {
	return string(g.World.Machines[name].File(file).Content)
}

// AddSettings appends lines to etcd.conf on some hosts. ADDR stands for each one's address.
func (g *Rig) AddSettings(lines string, on ...string) {
	for _, h := range on {
		g.PutFile(h, config.ConfPath, g.FileOn(h, config.ConfPath)+strings.ReplaceAll(lines, "ADDR", h)+"\n")
	}
}

const (
	TestDropIn  = config.JoinDropInDir + "/override.conf"
	WithoutFile = "[Service]\nExecStart=\nExecStart=/usr/bin/etcd"
)

// Bare removes etcd and the etcd user from hosts.
func (g *Rig) Bare(names ...string) {
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	for _, name := range names {
		m := g.World.Machines[name]
		m.Version = ""
		delete(m.Users, "etcd")
	}
}

// Binary writes a fake etcd binary of this version on the admin host, and returns the
// inventory variables that refer to it.
func (g *Rig) Binary(version string) string {
	g.T.Helper()
	require.NoError(g.T, os.MkdirAll(filepath.Join(g.Dir, "bin"), 0o755))
	require.NoError(g.T, os.WriteFile(filepath.Join(g.Dir, "bin/etcd"), []byte(version), 0o755))
	sum := sha256.Sum256([]byte(version))
	return "        etcd_binary_from: bin/etcd\n        etcd_binary_sha256: " + hex.EncodeToString(sum[:]) + "\n"
}

func (g *Rig) ReplaceInConf(name, old, with string) {
	g.T.Helper()
	text := g.FileOn(name, config.ConfPath)
	require.Contains(g.T, text, old)
	g.PutFile(name, config.ConfPath, strings.Replace(text, old, with, 1))
}

func (g *Rig) SettingsOn(name string) settings.Values {
	g.T.Helper()
	c, err := g.LookAtHosts().SettingsOn(name)
	require.NoError(g.T, err)
	return c.Values
}

func (g *Rig) LookAtHosts() view.View {
	g.T.Helper()
	v, err := g.Operator().Site.Observe(g.T.Context(), view.Scope{AllHosts: true})
	require.NoError(g.T, err)
	return v
}

func Replace(old, fresh int) membership.ReplaceMember {
	return membership.ReplaceMember{Old: Hosts[old-1], New: Hosts[fresh-1], Stamp: StampNow()}
}

// Corrupt gives the member on a host a different hash than the other members.
func (g *Rig) Corrupt(name string) {
	c := g.Etcd()
	c.Revision += 2
	c.before, c.Compacted = c.Revision-1, c.Revision
	for id, e := range c.Members {
		if view.HostOfURL(e.PeerURL) == name {
			c.Hashes[id] = 7
		}
	}
}

// Alarm raises a CORRUPT alarm for the member on a host.
func (g *Rig) Alarm(name string) { g.Etcd().Alarms[g.IDOn(name)] = "CORRUPT" }

// AddRejectedSetting gives a running member a setting that only etcd itself knows to be invalid.
func (g *Rig) AddRejectedSetting(name string) {
	g.AddSettings("log-format: loud", name)
	g.World.RejectsSettings = func(_ string, t host.Trial) string {
		if bytes.Contains(t.Config, []byte("loud")) {
			return "unknown log format: loud"
		}
		return ""
	}
}

const EncryptedVars = "$ANSIBLE_VAULT;1.1;AES256\n6162\n"

// Beside writes a file beside the inventory.
func (g *Rig) Beside(name, content string) string {
	path := filepath.Join(g.Dir, name)
	require.NoError(g.T, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(g.T, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// Lie makes f alter the status responses of the member on a host.
func (g *Rig) Lie(name string, f func(*pb.StatusResponse)) {
	c := g.Etcd()
	for id, e := range c.Members {
		if view.HostOfURL(e.PeerURL) == name {
			c.Says[id] = f
		}
	}
}

// MustAs runs a procedure, and checks that neither its plan nor its journal shows the password.
func (g *Rig) MustAs(op *Operator, p plan.Procedure) engine.Result {
	g.T.Helper()
	res, err := op.Do(p)
	require.NoError(g.T, err, op.Transcript())
	require.NotContains(g.T, fmt.Sprintf("%+v %+v %s", op.Records, res.Plan.Steps(), res.Plan.Text(res.View)), Secret)
	return res
}

const Secret = "never-to-be-seen"

// AsRoot returns an operator that has the password of etcd's root user.
func (g *Rig) AsRoot() *Operator {
	op := g.Operator()
	op.User, op.Site.User, op.Site.Password = "root", "root", Secret
	return op
}

// To returns a migration to the test hosts with these sequence numbers.
func To(seqs ...int) membership.Migrate {
	p := membership.Migrate{Stamp: StampNow(), Patient: true}
	for _, s := range seqs {
		p.Hosts = append(p.Hosts, Hosts[s-1])
	}
	return p
}

// OneStep is a user's procedure, without any safeguard of its own.
type OneStep func(view.View) plan.Step

func (OneStep) String() string { return "oneStep" }
func (p OneStep) Plan(v view.View) (plan.Plan, error) {
	return step.UnlessDone(plan.Plan{NoCluster: true, Stages: []plan.Stage{{Title: "do it", Steps: []plan.Step{p(v)}}}}, v), nil
}

func (g *Rig) Plain() *Operator {
	op := g.Operator()
	op.Plain = true
	return op
}

// Wrapped forwards nothing but the methods of Procedure.
type Wrapped struct{ plan.Procedure }

func (w Wrapped) Unwrap() plan.Procedure { return w.Procedure }

func (g *Rig) PKI() pki.Dir { return pki.DirAt(filepath.Join(g.Dir, "files/pki")) }
