package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A Fault describes what to inject and where. Strike injects it.
type Fault interface {
	// String describes the fault, for example "cut learner from leader".
	String() string
	// Kind returns the short name under which reports count the fault, such as "cut" or
	// "pause".
	Kind() string
	// Band returns the fault's category, which is its lane in the report.
	Band() Band
	// Roles returns the roles that the fault targets, for the coverage report.
	Roles() []Role
	// Source returns the fault as Go source code.
	Source() string
	// Probe returns an error if the fault cannot be injected in g. The error wraps
	// errors.ErrUnsupported if the lab does not support the fault.
	Probe(g *Ground) error
	// Plan resolves the roles and returns how to inject and remove the fault. It changes
	// nothing on the hosts.
	Plan(ctx context.Context, g *Ground) (Harm, error)
}

// A Band is the category of a fault in reports.
type Band string

// The categories of faults.
const (
	Process  Band = "process"
	Network  Band = "network"
	Disk     Band = "disk"
	Trust    Band = "trust"
	Operator Band = "operator"
	// Harmless marks setup steps. They impair no member, so they are never the cause of a
	// failure.
	Harmless Band = "harmless"
)

// A Harm is a fault whose roles are resolved to hosts, ready to be injected.
type Harm struct {
	Hosts  []string // the affected hosts
	Remedy Remedy
	Do     func(ctx context.Context) error
	// Bit returns nil once the fault has taken effect, and otherwise an error that describes
	// what is missing. The field is nil if a successful Do is proof enough.
	Bit func(ctx context.Context) error
	// Undo removes the parts of the fault that a Remedy cannot express and that disappear with
	// the lab anyway. It may be nil.
	Undo func(ctx context.Context) error
	// Passing is set if the fault is instantaneous and need not be removed. Returns is set if
	// the members restart by themselves after a while.
	Passing, Returns bool
	Effects          Effects

	rule netswitch.Rule // of Remedy.Links
	disk baddisk.Fault  // of Remedy.Disks

	paused, partitioned []string // instances of the workload
}

// Effects say what a fault does to the members on its hosts. The checks use them to distinguish damage
// caused by the fault from damage caused by the command under test. With the zero value, the members
// keep their votes.
type Effects struct {
	LosesVote       bool // the members cannot vote, or their votes are worthless
	OutlastsRestart bool // a restart does not bring a vote back
	DamagesMember   bool // removing the fault does not help either: the member has to be replaced
	LosesHost       bool // the hosts never answer again
	KeepsFiles      bool // it changes no file. This is implied for the band Network
	// Verb says how a member has lost its vote, such as "crashed". If it is empty, reports name the fault.
	Verb string
}

// memberDamage returns the effects of damage that only a repair undoes.
func memberDamage() Effects {
	return Effects{LosesVote: true, OutlastsRestart: true, DamagesMember: true}
}

// A Ground is the environment that faults act on.
type Ground struct {
	Lab  Lab
	Kind string // kind of lab, for messages: "embedded"
	// Here replaces the addresses of the original inventory in a text with the lab's
	// addresses. It is nil if they are the same.
	Here    func(text string) string
	Cast    Cast
	Journal *Journal   // nil disables the journal
	Random  *rand.Rand // seeded by the caller
	// Operator is the etcdrill process that runs the procedure. It is nil if the procedure
	// does not run in a separate process.
	Operator Handle
	// Target is the host that etcdrill's current step acts on. It is empty between steps.
	Target string
	// Beside is the directory on the admin host that contains the inventory.
	Beside string
	Group  string // the etcd group of that inventory; empty if it has only one
	// Disks is set if the lab was created with support for disk faults. Points is set if its
	// members were built with gofail failpoints.
	Disks, Points bool
	// PKI holds the cluster's certificates, for certificate faults.
	PKI pki.Dir
	// Clients are the workload clients that know only the endpoints they started with. It is
	// nil if there are none.
	Clients Restarted
	// Instances is nil unless a user's client runs.
	Instances Instances
	// Acked, if not nil, is called for each acknowledged write of the Write fault.
	Acked func(key string, revision int64)
	// Images is a directory on this machine in which faults store copies of files.
	Images string
	Now    func() time.Time
	// Layout returns the paths on a host. It is nil if members are installed as Pigsty does it.
	Layout func(host string) Paths
	// Addresses has the address of each host name in the members' URLs.
	Addresses map[string]string

	injected []*Wound // in their order; see overlap.go
}

// Restarted are clients that can be restarted with the current endpoints.
type Restarted interface{ RestartStale() }

// A Lab provides the hosts into which faults are injected.
type Lab interface {
	Host(name string) host.Host
}

// consoles is a lab that reaches its hosts without the network that faults break.
type consoles interface {
	Console(name string) host.Host
}

// hostIn returns a host of a lab, through its console if it has one.
func hostIn(lab Lab, name string) host.Host {
	if c, ok := lab.(consoles); ok {
		return c.Console(name)
	}
	return lab.Host(name)
}

// Members is a lab that can send signals to a host's etcd process.
type Members interface {
	Member(ctx context.Context, name string, sig syscall.Signal) error
}

// Powered is a lab whose hosts can be powered off.
type Powered interface {
	Power(ctx context.Context, name string, on bool) error
}

// Links is a lab that controls every directed link between its hosts.
type Links interface {
	Link(ctx context.Context, from, to string, rule netswitch.Rule) error
	Counters(ctx context.Context) (map[netswitch.Link]netswitch.Counter, error)
}

// Choosy is a lab that supports only some link or disk faults, and says why it lacks the
// others.
type Choosy interface {
	BearsLink(from, to Role, rule netswitch.Rule) error
	// BearsDisk is also called with the zero Fault, which stands for a disk that loses
	// unsynced data on power loss.
	BearsDisk(f baddisk.Fault) error
}

// Files is a lab that stores the files of its hosts in directories on this machine.
type Files interface {
	Root(name string) string
}

// Clocks is a lab that can shift the time that a host reports.
type Clocks interface {
	Clock(ctx context.Context, name string, offset time.Duration) error
}

// Disks is a lab that supports disk faults.
type Disks interface {
	Disk(ctx context.Context, name string, f baddisk.Fault) error
	DiskCounts(ctx context.Context, name string) (baddisk.Counts, error)
}

// Dialer is a lab that can open connections from inside a host.
type Dialer interface {
	DialContext(at string) func(ctx context.Context, address string) (net.Conn, error)
}

func (g *Ground) here(text string) string {
	if g.Here == nil {
		return text
	}
	return g.Here(text)
}

// unsupported returns a Probe error that wraps errors.ErrUnsupported.
func unsupported(g *Ground, format string, args ...any) error {
	return fmt.Errorf("%s lab: %s: %w", g.Kind, fmt.Sprintf(format, args...), errors.ErrUnsupported)
}

// needs returns the lab as a T, or an unsupported error if the lab does not implement T.
func needs[T any](g *Ground, what string) (T, error) {
	t, ok := g.Lab.(T)
	if !ok {
		return t, unsupported(g, "it cannot %s", what)
	}
	return t, nil
}

// A Wound is a fault that has been injected.
type Wound struct {
	Fault  Fault
	Hosts  []string
	Struck time.Time
	Mended time.Time // when the fault was removed; zero until then, and for permanent damage

	ground *Ground
	harm   Harm
	id     int
	healed bool

	tookEffect bool   // Bit has returned nil
	postponed  Remedy // the parts of its removal that wait for another fault's
}

// UnreachableFrom returns the hosts that cannot be reached from a host until the fault
// is removed: they are switched off, or their link to it is cut on all ports.
func (w *Wound) UnreachableFrom(from string) []string {
	if w.harm.Effects.LosesHost {
		return w.Hosts
	}
	if w.harm.Passing || w.harm.Returns {
		return nil // they are back when Strike returns
	}
	hosts := append([]string(nil), w.harm.Remedy.Power...)
	if l, ok := w.Fault.(links); !ok || !l.rule.Cut || len(l.rule.Ports) > 0 {
		return hosts
	}
	for _, link := range w.harm.Remedy.Links {
		switch from {
		case link.From:
			hosts = append(hosts, link.To)
		case link.To:
			hosts = append(hosts, link.From)
		}
	}
	return hosts
}

// Strike injects a fault. It first writes the Remedy to the journal. The error wraps ErrMasked if an
// earlier fault in g has left this one nothing to act on.
func Strike(ctx context.Context, g *Ground, f Fault) (*Wound, error) {
	if err := cmp.Or(ProbeWorkload(g, f), f.Probe(g)); err != nil {
		return nil, fmt.Errorf("%s: %w", f, err)
	}
	harm, err := f.Plan(ctx, g)
	if err != nil {
		return nil, g.explain(f, nil, err)
	}
	g.noteEffects(ctx, harm.Hosts)
	w := &Wound{Fault: f, Hosts: harm.Hosts, ground: g, harm: harm, Struck: g.now()}
	if w.id, err = g.Journal.struck(f, harm, w.Struck); err != nil {
		return nil, fmt.Errorf("%s: %w", f, err)
	}
	if err := harm.Do(ctx); err != nil {
		// The fault may have been partly injected.
		healing, stop := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer stop()
		err = g.explain(f, harm.Hosts, err)
		g.injected = append(g.injected, w)
		return nil, errors.Join(err, w.Heal(healing))
	}
	g.injected = append(g.injected, w)
	return w, nil
}

func (g *Ground) now() time.Time {
	if g.Now == nil {
		return time.Now()
	}
	return g.Now()
}

// Bit returns nil if the fault took effect, and else what is missing. It may be called
// more than once, and after Heal.
func (w *Wound) Bit(ctx context.Context) error {
	if w.harm.Bit == nil || w.tookEffect {
		return nil
	}
	if err := w.harm.Bit(ctx); err != nil {
		return fmt.Errorf("%s never took effect: %w", w.Fault, err)
	}
	w.tookEffect = true
	return nil
}

// Heal removes the fault. A second call does nothing. What another fault still needs, and what needs a
// host that another fault keeps off, is removed together with that other fault.
func (w *Wound) Heal(ctx context.Context) error {
	if w.healed {
		return nil
	}
	w.healed = true
	w.postponed = w.harm.Remedy
	err := w.removeWhatIsFree(ctx)
	if w.harm.Undo != nil {
		err = errors.Join(err, w.harm.Undo(ctx))
	}
	if err != nil {
		w.healed = false
		return fmt.Errorf("heal %s: %w", w.Fault, err)
	}
	return errors.Join(w.noteIfRemoved(), w.ground.resumeRemovals(ctx))
}

// noteIfRemoved records the removal of the fault, unless a part of it is postponed.
func (w *Wound) noteIfRemoved() error {
	if !w.postponed.Empty() {
		return nil
	}
	_, isLasting := w.Fault.(*lastingDamage)
	damagesData := w.harm.Passing && w.harm.Remedy.Empty() && w.Fault.Band() == Disk
	if !isLasting && !damagesData {
		w.Mended = w.ground.now()
	}
	return w.ground.Journal.healed(w.id, w.ground.now())
}

// Effects returns what the fault has declared.
func (w *Wound) Effects() Effects { return w.harm.Effects }

// Passing reports whether the fault is instantaneous and need not be removed.
func (w *Wound) Passing() bool { return w.harm.Passing }

// Returns reports whether the affected members restart by themselves.
func (w *Wound) Returns() bool { return w.harm.Returns }

// When says when the fault was injected, and when it was removed if that was needed.
func (w *Wound) When() string {
	clock := func(t time.Time) string { return t.UTC().Format("15:04:05.000Z") }
	when := "injected at " + clock(w.Struck)
	if !w.harm.Passing && !w.harm.Returns && !w.Mended.IsZero() {
		when += ", removed at " + clock(w.Mended)
	}
	return when
}

// String names the fault and the hosts that its roles resolved to.
func (w *Wound) String() string {
	if len(w.Hosts) == 0 {
		return w.Fault.String()
	}
	return fmt.Sprintf("%s (%s)", w.Fault, strings.Join(w.Hosts, ", "))
}
