package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A DamageKind names lasting damage that a person, a playbook or a disk does to a member.
type DamageKind string

// A damageRecipe says how a kind of damage is done. Each phase is done on all hosts before the next.
type damageRecipe struct {
	kind    DamageKind
	help    string
	band    Band
	effects Effects
	phases  []func(*damageTarget, context.Context) error
}

func damageRecipes() []damageRecipe {
	type t = damageTarget
	phases := func(all ...func(*t, context.Context) error) []func(*t, context.Context) error { return all }
	halts := func(verb string) Effects {
		e := memberDamage()
		e.Verb = verb
		return e
	}
	lost := Effects{LosesVote: true, OutlastsRestart: true, LosesHost: true, Verb: "was lost"}
	return []damageRecipe{
		{"stop", "stops etcd with systemctl", Process, halts("was stopped by a fault"), phases((*t).stop)},
		{"wipe", "stops etcd, and deletes its data", Disk, halts("was wiped"), phases((*t).stop, (*t).deleteData)},
		{"reinstall", "like wipe, and starts etcd again", Disk, halts(""), phases((*t).stop, (*t).deleteData, (*t).start)},
		{"unlink", "deletes the data while etcd runs", Disk, Effects{}, phases((*t).deleteData)},
		{"damage-wal", "restarts etcd on a damaged WAL", Disk, halts(""), phases((*t).stop, (*t).damageWAL, (*t).resume)},
		{rotWAL, "damages the WAL while etcd runs", Disk, Effects{}, phases((*t).damageWAL)},
		{"damage-db", "restarts etcd on a damaged database", Disk, halts(""), phases((*t).stop, (*t).damageDatabase, (*t).resume)},
		{"lose-writes", "restarts etcd without its last write", Disk, Effects{}, phases((*t).stop, (*t).deleteLastWrite, (*t).resume)},
		{"force-new-cluster", "restarts etcd once with that setting", Process, halts(""), phases((*t).stop, (*t).forceNewCluster)},
		{"delete-config", "stops etcd, and deletes its settings", Process, halts(""), phases((*t).stop, (*t).deleteConfig)},
		{"member-remove", "etcdctl member remove", Process, halts(""), phases((*t).removeMember)},
		{"member-add", "adds a voter that never starts", Process, halts(""), phases((*t).addVoter)},
		{"unlist", "deletes the host from the inventory", Operator, Effects{}, phases((*t).unlist)},
		{loseHost, "switches the host off for good", Disk, lost, phases((*t).powerOff)},
	}
}

const (
	rotWAL   DamageKind = "rot-wal"
	loseHost DamageKind = "lose-host"
)

// DamageKinds returns the kinds that Damage takes, such as "wipe" and "force-new-cluster".
func DamageKinds() (all []DamageKind) {
	for _, r := range damageRecipes() {
		all = append(all, r.kind)
	}
	return all
}

func (k DamageKind) recipe() damageRecipe {
	all := damageRecipes()
	if i := slices.IndexFunc(all, func(r damageRecipe) bool { return r.kind == k }); i >= 0 {
		return all[i]
	}
	return damageRecipe{band: Process}
}

// Help describes the damage in a few words.
func (k DamageKind) Help() string { return k.recipe().help }

// Damage does a kind of damage to the hosts of some roles. Where the damage needs a stopped
// member, all of them are stopped before any is started again. It is never undone.
func Damage(kind DamageKind, who ...Role) Fault { return &lastingDamage{kind, who} }

type lastingDamage struct {
	kind DamageKind
	who  []Role
}

func (d *lastingDamage) String() string { return string(d.kind) + " " + d.roles(Role.name) }
func (d *lastingDamage) Kind() string   { return string(d.kind) }
func (d *lastingDamage) Band() Band     { return d.kind.recipe().band }
func (d *lastingDamage) Roles() []Role  { return d.who }

func (d *lastingDamage) Source() string {
	return fmt.Sprintf("fault.Damage(%q, %s)", d.kind, d.roles(Role.source))
}

func (r Role) name() string { return string(r) }

func (d *lastingDamage) roles(format func(Role) string) string {
	var all []string
	for _, r := range d.who {
		all = append(all, format(r))
	}
	return strings.Join(all, ", ")
}

func (d *lastingDamage) Probe(g *Ground) (err error) {
	if d.kind.recipe().kind == "" {
		return fmt.Errorf("%q is not one of the kinds of damage %v", d.kind, DamageKinds())
	}
	if d.kind == rotWAL { // a new file would not be the one that etcd has open
		_, err = needs[Files](g, "access a host's files directly")
	}
	if d.kind == loseHost {
		_, err = needs[Powered](g, "power hosts off")
	}
	for _, r := range d.who {
		err = errors.Join(err, r.Check())
	}
	return err
}

func (d *lastingDamage) Plan(ctx context.Context, g *Ground) (Harm, error) {
	var hosts []string
	for _, r := range d.who {
		some, err := g.Cast.Hosts(ctx, g, r)
		if err != nil {
			return Harm{}, err
		}
		hosts = append(hosts, some...)
	}
	var targets []*damageTarget
	for _, name := range sorted(hosts) {
		targets = append(targets, &damageTarget{Ground: g, name: name})
	}
	return Harm{Hosts: sorted(hosts), Passing: true, Effects: d.kind.recipe().effects,
		Do: func(ctx context.Context) error {
			for _, phase := range d.kind.recipe().phases {
				for _, t := range targets {
					if err := phase(t, ctx); err != nil {
						return fmt.Errorf("%s: %w", t.name, err)
					}
				}
			}
			return nil
		},
		Bit: func(context.Context) (err error) {
			for _, t := range targets {
				err = errors.Join(err, t.noEffect)
			}
			return err
		}}, nil
}

// A damageTarget is a host to which damage is done.
type damageTarget struct {
	*Ground
	name       string
	wasRunning bool
	noEffect   error // why a phase had nothing to do
}

func (t *damageTarget) do(ctx context.Context, a host.Act) error {
	return hostIn(t.Lab, t.name).Do(ctx, a)
}

func (t *damageTarget) stop(ctx context.Context) error {
	u, err := unit(ctx, t.Lab, t.name)
	if t.wasRunning = u.Runs(); err != nil || !t.wasRunning {
		return err
	}
	return t.do(ctx, host.Systemctl{Verb: host.Stop, Unit: u.Name})
}

// A hostLoser is a lab that can lose even a host that it could not power on again.
type hostLoser interface {
	LoseHost(ctx context.Context, name string) error
}

func (t *damageTarget) powerOff(ctx context.Context) (err error) {
	if lab, ok := t.Lab.(hostLoser); ok {
		err = lab.LoseHost(ctx, t.name)
	} else {
		err = t.Lab.(Powered).Power(ctx, t.name, false)
	}
	if err != nil {
		return err
	}
	if _, err := unit(ctx, t.Lab, t.name); !errors.Is(err, host.ErrUnreachable) {
		t.noEffect = fmt.Errorf("%s still answered", t.name)
	}
	return nil
}

func (t *damageTarget) start(ctx context.Context) error {
	err := etcdunit.Do(ctx, hostIn(t.Lab, t.name), host.Systemctl{Verb: host.Start, NoBlock: true})
	t.noEffect = errors.Join(t.noEffect, err) // a former member has no unit
	return nil
}

// resume starts a member that stop has stopped.
func (t *damageTarget) resume(ctx context.Context) error {
	if !t.wasRunning {
		return nil
	}
	return t.start(ctx)
}

func (t *damageTarget) deleteData(ctx context.Context) error {
	err := t.do(ctx, host.Delete{Path: t.paths(t.name).DataDir})
	if dir := t.paths(t.name).WALDir; err == nil && dir != "" {
		err = t.do(ctx, host.Delete{Path: dir})
	}
	return err
}

func (t *damageTarget) deleteConfig(ctx context.Context) error {
	conf := t.paths(t.name).Conf
	if path.Ext(conf) == ".service" {
		t.noEffect = fmt.Errorf("the settings on %s are in the unit", t.name)
		return nil
	}
	return t.do(ctx, host.RemoveFile{Path: conf})
}

// forceNewCluster starts the member with that setting, and takes the setting out again.
func (t *damageTarget) forceNewCluster(ctx context.Context) error {
	conf := t.paths(t.name).Conf
	f, err := fileOf(ctx, t.Lab, t.name, conf)
	if errors.Is(err, os.ErrNotExist) {
		t.noEffect = err
		return nil
	} else if err != nil {
		return err
	}
	write := func(text string) error {
		return errors.Join(t.do(ctx, host.WriteFile{Path: conf, Content: []byte(text), Owner: f.Owner, Group: f.Group, Mode: f.Mode}), t.do(ctx, host.Systemctl{Verb: host.DaemonReload}))
	}
	forced := string(f.Content) + "\nforce-new-cluster: true\n"
	switch text := string(f.Content); {
	case strings.Contains(text, "ExecStart="):
		forced = strings.Replace(text, "--name", "--force-new-cluster --name", 1)
	case strings.Contains("\n"+text, "\nETCD_"):
		forced = text + "\nETCD_FORCE_NEW_CLUSTER=true\n"
	}
	if err := errors.Join(write(forced), t.start(ctx)); err != nil {
		return err
	}
	starting, stop := context.WithTimeout(ctx, patience)
	defer stop()
	t.noEffect = errors.Join(t.noEffect, awaitAnswer(starting, t.Ground, t.name))
	return write(string(f.Content))
}

// changeMembers calls change on the leader until it succeeds, because etcd refuses a change soon
// after members have connected.
func (t *damageTarget) changeMembers(ctx context.Context, change func(context.Context, workload.Etcd, *clientv3.MemberListResponse) error) error {
	ctx, stop := context.WithTimeout(ctx, 7*time.Second)
	defer stop()
	leader, err := t.Cast.Hosts(ctx, t.Ground, Leader)
	if err == nil {
		err = onMember(ctx, t.Ground, leader[0], func(c workload.Etcd) error {
			return wait.Poll(ctx, 100*time.Millisecond, func() error {
				list, err := c.MemberList(ctx)
				if err != nil {
					return err
				}
				return change(ctx, c, list)
			})
		})
	}
	t.noEffect = err
	return nil
}

func (t *damageTarget) removeMember(ctx context.Context) error {
	return t.changeMembers(ctx, func(ctx context.Context, c workload.Etcd, list *clientv3.MemberListResponse) error {
		for _, m := range list.Members {
			if name, _ := t.hostOf(m.PeerURLs[0]); name == t.name {
				_, err := c.MemberRemove(ctx, m.ID)
				return err
			}
		}
		return fmt.Errorf("%s has no member", t.name)
	})
}

func (t *damageTarget) addVoter(ctx context.Context) error {
	return t.changeMembers(ctx, func(ctx context.Context, c workload.Etcd, list *clientv3.MemberListResponse) error {
		peer, err := url.Parse(list.Members[0].PeerURLs[0])
		if err == nil {
			peer.Host = net.JoinHostPort(t.name, peer.Port())
			_, err = c.MemberAdd(ctx, []string{peer.String()})
		}
		return err
	})
}

func (t *damageTarget) unlist(context.Context) error {
	file := filepath.Join(t.Beside, "pigsty.yml")
	inv, err := inventory.Read(file)
	if err != nil {
		return err
	}
	group, err := inv.Choose(t.Group)
	if err != nil {
		return err
	}
	content, err := inventory.RemoveHost(inv.Bytes(), group, cmp.Or(t.paths(t.name).Listed, t.name))
	if t.noEffect = err; err != nil {
		return nil
	}
	return os.WriteFile(file, content, 0o600)
}

func (t *damageTarget) databaseFile() string {
	return path.Join(t.paths(t.name).DataDir, "member/snap/db")
}
