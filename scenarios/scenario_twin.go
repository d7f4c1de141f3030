package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/layout"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A twin describes the cluster that a lab starts with: a copy of a user's, or a built-in one.
type twin struct {
	members []string
	spares  []string // non-members that the inventory or the command names
	unknown []string // what the lab does not reproduce
	// inventory is the user's inventory; see TwinInventory. founding is the inventory for
	// createCluster, which lists only the members.
	inventory, founding []byte
	data                *sop.Saved    // the data to load into the twin; nil for none
	file                *sop.Saved    // the snapshot restored as data or by the procedure; nil for none
	layout              layout.Layout // zero for none
	captured            *capturedTwin // nil unless it is built from a capture
}

func (s Start) group() string { return cmp.Or(s.layout().Group, s.Group, "etcd") }

// layout is zero if the start has none.
func (s Start) layout() layout.Layout {
	l, _ := layout.Named(s.Layout) // twin reports an unknown name
	return l
}

// listed returns the hosts of the inventory's etcd group.
func (s Start) listed() (hosts []string) {
	if s.Inventory == nil {
		for i := range s.hosts() {
			hosts = append(hosts, hostOfScenario(i))
		}
	} else if g, err := s.Inventory.Group(s.group()); err == nil { // else twin reports it
		for _, h := range g.Hosts {
			hosts = append(hosts, addressIn(s.Inventory)(h.Name))
		}
	}
	return hosts
}

// members returns the hosts of the cluster that is created at the start.
func (s Start) members() []string {
	if s.from != nil {
		return s.from.members()
	}
	return slices.DeleteFunc(s.listed(), func(h string) bool { return slices.Contains(s.SpareHosts, h) })
}

// twin describes the lab and the cluster of a start.
func (s Start) twin(ctx context.Context) (*twin, error) {
	if s.from != nil {
		return s.capturedTwin()
	}
	if s.Layout != "" {
		return s.layoutTwin()
	}
	t := &twin{members: s.members()}
	if len(t.members) == 0 {
		return nil, fmt.Errorf("group %s has no host to create the cluster on, apart from spare hosts", s.group())
	}
	if s.Inventory == nil {
		t.inventory, t.spares = s.inventory()
	} else if err := s.copyInventory(ctx, t); err != nil {
		return nil, err
	}
	for _, h := range s.SpareHosts {
		t.spare(h)
	}
	if s.Postgres != nil {
		var err error
		if t.inventory, err = WithPostgres(t.inventory, s.group(), t.spares); err != nil {
			return nil, err
		}
	}
	g, err := groupOf(t.inventory, s.group())
	if err == nil {
		t.founding, err = founding(t.inventory, s.group(), g, t.members)
	}
	return t, err
}

func groupOf(content []byte, group string) (*inventory.Group, error) {
	inv, err := inventory.Parse("of the twin", content)
	if err != nil {
		return nil, err
	}
	return inv.Group(group)
}

// copyInventory gives a twin the user's inventory. Faults and checks expect etcd's unit and
// files where Pigsty has them, so variables that name other places are disabled.
func (s Start) copyInventory(ctx context.Context, t *twin) (err error) {
	write := TwinInventory
	if s.forScripts {
		write = TwinInventoryForScripts
	}
	if t.inventory, t.unknown, err = write(ctx, s.Inventory, s.group(), s.SpareHosts, cmp.Or(s.Etcd, machine.EmbeddedVersion())); err != nil {
		return err
	}
	g, err := groupOf(t.inventory, s.group())
	if err != nil {
		return err
	}
	p := config.Pigsty()
	for _, v := range []struct{ name, value, standard string }{
		{"etcd_unit", g.Unit, p.Unit}, {"etcd_conf", g.Conf, p.Conf}, {"etcd_user", g.User, p.User},
		{"etcd_ca_file", g.CAFile, p.CA}, {"etcd_cert_file", g.CertFile, p.Cert}, {"etcd_key_file", g.KeyFile, p.Key},
	} {
		if v.value != "" && v.value != v.standard {
			t.inventory = setAside(t.inventory, v.name)
			t.unknown = append(t.unknown, fmt.Sprintf("%s of the inventory: scenarios use %s", v.name, v.standard))
		}
	}
	return nil
}

// loadSnapshot makes a twin hold the data of a snapshot. It may need a copy, which it
// makes in a new directory below out and which the returned function removes.
func (t *twin) loadSnapshot(ctx context.Context, path, out string) (remove func(), err error) {
	saved, err := sop.ReadSnapshot(path)
	if err != nil {
		return nil, err
	}
	t.restoredFrom(&saved)
	t.data = t.file
	return t.disableAuth(ctx, out)
}

// disableAuth replaces the twin's snapshot with a copy in which authentication is off.
func (t *twin) disableAuth(ctx context.Context, out string) (remove func(), err error) {
	if t.file == nil || !t.file.Auth {
		return func() {}, nil
	}
	dir, err := os.MkdirTemp(out, "twin")
	if err != nil {
		return nil, err
	}
	remove = func() { _ = os.RemoveAll(dir) }
	if t.file.Path, err = withoutUsers(ctx, *t.file, dir); err != nil {
		remove()
		return nil, err
	}
	return remove, nil
}

// dataDirs returns the data directory of each host of a twin, by its address in the lab.
func (t *twin) dataDirs(r *Rig) (map[string]string, error) {
	g, err := groupOf(t.inventory, r.Group)
	if err != nil {
		return nil, err
	}
	dirs := map[string]string{}
	for _, name := range slices.Concat(t.members, t.spares) {
		h, _ := g.Host(name)
		dirs[r.backend.Here(name)] = cmp.Or(h.DataDir, g.DataDir)
	}
	return dirs, nil
}

// A twinLayout is how a twin differs from the built-in inventory.
type twinLayout struct {
	renamed  hostMap           // for a built-in scenario
	dataDirs map[string]string // by host
}

func (r *Rig) twinned() twinLayout { return *cmp.Or(r.onTwin, &twinLayout{}) }

// A hostMap maps the addresses of the built-in inventory to the hosts of a twin. The two
// may overlap, so it must be applied to a text only once.
type hostMap map[string]string

var anyIPv4 = regexp.MustCompile(`\b\d+\.\d+\.\d+\.\d+\b`)

func (r hostMap) in(text string) string {
	return anyIPv4.ReplaceAllStringFunc(text, func(address string) string { return cmp.Or(r[address], address) })
}

func (r hostMap) inEach(texts []string) (renamed []string) {
	for _, text := range texts {
		renamed = append(renamed, r.in(text))
	}
	return renamed
}

// here puts the lab's addresses into a text from the code of a scenario.
func (r *Rig) here(text string) string { return r.backend.Here(r.twinned().renamed.in(text)) }

// A renamedFault describes itself with the hosts of a twin. It finds them through fault.Ground.Here.
type renamedFault struct {
	fault.Fault
	hosts hostMap
}

func (f renamedFault) String() string { return f.hosts.in(f.Fault.String()) }

func (f renamedFault) Roles() (roles []fault.Role) {
	for _, r := range f.Fault.Roles() {
		if renamed := fault.Role(f.hosts.in(string(r))); renamed.Check() == nil { // a host name is not a valid role
			r = renamed
		}
		roles = append(roles, r)
	}
	return roles
}

// onTwin moves a scenario that was written for the built-in inventory to a twin of the
// run's inventory. One that does not fit there is marked as skipped.
func (s Scenario) onTwin(ctx context.Context, all *inventories) (Scenario, error) {
	if s.Start.Layout != "" {
		s.extras.unfit = "its layout has an inventory of its own"
		return s, nil
	}
	if err := all.use(ctx, &s, all.fallback, ""); err != nil {
		return s, err
	}
	g, err := s.Start.Inventory.Group(s.Start.Group)
	if err != nil {
		return s, err
	}
	if s.extras.unfit = s.misfit(g); s.extras.unfit != "" {
		return s, nil
	}
	spares, err := freeHosts(ctx, s.Start, s.Start.Spares)
	if err != nil {
		return s, err
	}
	s.extras.renamed = hostMap{}
	for i, h := range slices.Concat(s.Start.listed()[:s.Start.hosts()], spares) {
		s.extras.renamed[hostOfScenario(i)] = h
	}
	s.Start.SpareHosts, s.Start.Before = spares, s.extras.renamed.inEach(s.Start.Before)
	s.Procedure, s.Ending.Says, s.Ending.Then = s.extras.renamed.in(s.Procedure), s.extras.renamed.in(s.Ending.Says), s.extras.renamed.inEach(s.Ending.Then)
	s.Strikes = slices.Clone(s.Strikes)
	for i := range s.Strikes {
		s.Strikes[i].Fault = renamedFault{s.Strikes[i].Fault, s.extras.renamed}
	}
	return s, nil
}

// misfit says why a scenario cannot run on a twin of a group. It is empty if it can.
func (s Scenario) misfit(g *inventory.Group) string {
	commands := slices.Concat(s.Start.Before, []string{s.Procedure}, s.Ending.Then)
	uses := func(is func(procedureRecord) bool) bool {
		return slices.ContainsFunc(commands, func(c string) bool { return is(procedureOf(strings.TrimPrefix(c, elsewhere))) })
	}
	wipes := uses(func(p procedureRecord) bool { return p.wholeCluster && p.subject == nil })
	// More members change the arithmetic of the quorum, and with it what is refused.
	anySize := s.Start.Hosts == 0 && s.Ending.diagnosis == nil && (s.Ending.Statuses == nil || slices.Contains(s.Ending.Statuses, 0)) &&
		!wipes && !uses(func(p procedureRecord) bool {
		return slices.Contains([]string{"migrate", "forgetHost", "snapshot"}, p.name)
	})
	switch n := s.Start.hosts(); {
	case s.Tier == Soak || isDrawn(s.Name):
		return "the soak test runs on the built-in inventory only"
	case len(g.Hosts) < n || len(g.Hosts) > n && !anySize:
		return fmt.Sprintf("it needs %s, and the inventory has %d", counted(n, "member"), len(g.Hosts))
	case s.Start.Vars != "":
		return "it sets variables of its own: " + strings.ReplaceAll(s.Start.Vars, "\n", ", ")
	case s.Start.Infra:
		return "it needs an infra host of its own"
	case wipes && g.Safeguard:
		return "it replaces or removes the cluster, and the inventory sets etcd_safeguard"
	}
	ownPorts := slices.ContainsFunc(g.Hosts, func(h inventory.Host) bool { return h.ClientPort != 2379 || h.PeerPort != 2380 })
	ownDirs := slices.ContainsFunc(g.Hosts, func(h inventory.Host) bool { return h.DataDir != config.DefaultDataDir || h.WALDir != "" })
	if (ownPorts || ownDirs) && (len(s.Swarm) > 0 || s.Ending.diagnosis != nil) {
		return "it needs the default ports and data directory"
	}
	for _, k := range s.Strikes {
		switch kind := k.Fault.Kind(); {
		case ownPorts && (slices.Contains(faultsOnDefaultPorts, kind) || strings.Contains(k.Fault.Source(), ":2379")):
			return fmt.Sprintf("its fault %q needs the ports 2379 and 2380", kind)
		case ownDirs && slices.Contains(faultsOnDefaultDir, kind):
			return fmt.Sprintf("its fault %q needs the data directory %s", kind, config.DefaultDataDir)
		}
	}
	return ""
}

// The kinds of fault that do not follow the inventory.
var (
	faultsOnDefaultPorts = []string{"firewall", "peer URL", "foreign cluster", "mistake", "edited inventory"}
	faultsOnDefaultDir   = []string{"corruption", "truncate WAL", "truncate backend", "flip WAL", "flip backend", "image", "old image", "stale data", "former data",
		"foreign cluster", "lost data", "newer file", "mistake"}
)

// freeHosts returns n addresses near those of the members that the inventory does not use.
func freeHosts(ctx context.Context, s Start, n int) (free []string, err error) {
	t, err := s.twin(ctx)
	if err != nil {
		return nil, err
	}
	words := strings.FieldsFunc(string(t.inventory), func(r rune) bool { return strings.ContainsRune(" \n\"'/,{}", r) })
	next, err := netip.ParseAddr(t.members[len(t.members)-1])
	if err != nil { // the members have names
		next = netip.MustParseAddr(hostOfScenario(2))
	}
	address := next.AsSlice()
	last := &address[len(address)-1]
	for range 256 {
		*last++ // after 255 it starts again at 0
		a, _ := netip.AddrFromSlice(address)
		if h := a.String(); len(free) < n && *last > 1 && *last < 255 && !slices.Contains(words, h) && !slices.Contains(words, h+":") {
			free = append(free, h)
		}
	}
	if len(free) < n {
		return nil, fmt.Errorf("the network of %s has no free addresses for %s", next, counted(n, "spare host"))
	}
	return free, nil
}
