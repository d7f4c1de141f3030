package story

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// storyInventory is a small Pigsty site: etcd, and a PostgreSQL cluster with a virtual IP that
// depends on etcd.
const storyInventory = rig.BuiltInInventory + `    pg-test:
      hosts:
        10.10.10.21: { pg_seq: 1, pg_role: primary }
        10.10.10.22: { pg_seq: 2, pg_role: replica }
        10.10.10.23: { pg_seq: 3, pg_role: replica }
      vars:
        pg_cluster: pg-test
        pg_vip_enabled: true
        pg_vip_address: 10.10.10.2/24
        pg_vip_interface: eth0
`

const (
	storyEtcdLoad = 2 // etcd clients in addition to PostgreSQL's
	// storyEtcdRate is their calls per second in total. Without a limit they use up a small machine.
	storyEtcdRate = 50
	// storyQuiet is how long the loads run alone before each procedure and after the last one.
	storyQuiet = 2 * time.Second
)

// A Tale is the script of a story: the initial site, and the procedures that run on its
// etcd. PostgreSQL takes writes through its VIP throughout.
type Tale struct {
	Name string
	// Etcd is the initial etcd version of the members. Empty means image.DefaultEtcd.
	Etcd     string
	Spares   []container.MachineSpec // hosts that join later
	Chapters []Chapter
}

// A Chapter is one command of a story. SPARE, SPARES and LEADER are resolved when it runs.
type Chapter struct {
	Name, Command string
	// Etcd is the version that all members run after the command. Before the command, the
	// inventory is set to this version and to a binary of it on the admin host. Empty leaves
	// both settings unchanged.
	Etcd string
	// Until is the title of a step after which etcdrill is interrupted, as by Ctrl-C. Only
	// some members run Etcd then. Empty lets the command finish.
	Until string
}

// Membership is the most common runbook: add a member, remove the leader, restart all.
func Membership() Tale {
	return Tale{
		Name:   "membership",
		Spares: []container.MachineSpec{{Host: "10.10.10.13"}},
		Chapters: []Chapter{
			{Name: "addMember", Command: "addMember SPARE"},
			{Name: "removeMember of the leader", Command: "removeMember LEADER"},
			{Name: "restart", Command: "restart -soak=0s"},
			// No earlier chapter restarts vip-manager, so it still runs with its initial
			// endpoint list.
			{Name: "restart of vip-manager", Command: "reloadConfig -vips=true"},
		},
	}
}

// Renewal upgrades etcd from 3.5 to 3.6 and to 3.7, including one upgrade that is
// interrupted and rolled back, and then migrates to three other hosts. One of those starts
// with the old etcd and must be upgraded first.
func Renewal() Tale {
	return Tale{
		Name:   "renewal",
		Etcd:   "3.5.37",
		Spares: []container.MachineSpec{{Host: "10.10.10.13", Etcd: "3.5.37"}, {Host: "10.10.10.14"}, {Host: "10.10.10.15"}},
		Chapters: []Chapter{
			{Name: "upgrade to 3.6", Command: "upgrade 3.6.18 -soak=0s", Etcd: "3.6.18"},
			{Name: "part of an upgrade to 3.7", Command: "upgrade 3.7.5 -soak=0s", Etcd: "3.7.5", Until: "restart etcd"},
			{Name: "rollback to 3.6", Command: "upgrade 3.6.18 -downgrade=true -soak=0s", Etcd: "3.6.18"},
			{Name: "upgrade to 3.7", Command: "upgrade 3.7.5 -soak=0s", Etcd: "3.7.5"},
			{Name: "migrate", Command: "migrate SPARES"},
		},
	}
}

// Trust replaces the CA, in its three phases. The safeguard against unknown clients is
// waived: the only such client is the story's own load, which uses the admin host's
// certificates.
func Trust() Tale {
	const waived = " -waive=unknown-clients -reason=story"
	return Tale{
		Name: "trust",
		Chapters: []Chapter{
			{Name: "trust the new CA", Command: "rotateCerts -ca=trust -soak=0s"},
			{Name: "sign with the new CA", Command: "rotateCerts -ca=sign -clients=true -soak=0s" + waived},
			{Name: "retire the old CA", Command: "rotateCerts -ca=retire -soak=0s" + waived},
		},
	}
}

// A StorySpec says how to run a story.
type StorySpec struct {
	Tale       Tale
	Executable string    // the etcdrill binary, which runs every command
	Root       string    // absolute path of the directory for container labs
	Cache      string    // absolute path of the directory for etcd binaries
	Out        string    // absolute path of the directory in which .etcdrill/runs is created
	Path       string    // PATH of the etcdrill processes, which need ssh; empty for the usual directories
	Seed       int64     // seed of the load on etcd
	Report     io.Writer // receives progress and the final report; nil for none
}

// Story runs an end-to-end story on the container lab. PostgreSQL under Patroni and
// vip-manager takes writes through its virtual IP, while the tale's procedures run on its
// etcd over SSH. The summary has the verdict. An error means that the story could not run
// or that its results could not be saved; there may still be a summary.
func Story(ctx context.Context, spec StorySpec) (result.Summary, error) {
	if spec.Report == nil {
		spec.Report = io.Discard
	}
	if spec.Tale.Etcd == "" {
		spec.Tale.Etcd = image.DefaultEtcd
	}
	sh := execute.RunSpec{
		Name: "story of " + spec.Tale.Name, Seed: spec.Seed, Out: spec.Out, Report: spec.Report, Quiet: storyQuiet,
		Profile:  workload.Profile{Clients: storyEtcdLoad, Rate: storyEtcdRate},
		Rig:      rig.Spec{Executable: spec.Executable, Inventory: []byte(storyInventory), Group: "etcd", Seed: spec.Seed},
		Postgres: new(postgres.DefaultSettings()), Ended: checkSamePrimary,
		Limits: []string{"slow networks, slow disks and clock skew: all containers share one kernel"},
	}
	var machines []container.MachineSpec
	for n := range 3 {
		machines = append(machines, container.MachineSpec{Host: rig.BuiltInHost(n), Etcd: spec.Tale.Etcd})
	}
	for _, m := range spec.Tale.Spares {
		machines, sh.Rig.Spares = append(machines, m), append(sh.Rig.Spares, m.Host)
	}
	for _, h := range rig.PostgresHosts(sh.Rig.Inventory, sh.Rig.Group) {
		machines = append(machines, container.MachineSpec{Host: h, Role: image.Database})
	}
	st, err := rig.NewStand(ctx, rig.MachineSpec{Root: spec.Root, Cache: spec.Cache, Path: spec.Path}, machines, sh.Rig.Inventory, spec.Report)
	if err != nil {
		return result.Summary{Verdict: result.Infra, Seed: spec.Seed}, err
	}
	sh.Rig.Stand = st
	sh.Phases = func(_ context.Context, ex *execute.Executor) (execute.Phases, error) {
		return execute.Phases{Test: execute.Steps(spec.invocations(ex, st)...)}, nil
	}
	sum, err := execute.Run(ctx, sh)
	return sum, errors.Join(err, rig.RemoveStand(ctx, st))
}
