package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"slices"
	"sync"
	"time"
)

// A Holding is a period during which a machine held the VIP, by the machines' clock.
type Holding struct {
	Instance string
	From, To time.Time // To is the end of the watch if the VIP was still held then
}

// An addressChange is a kernel event for one address of a machine.
type addressChange struct {
	at      time.Time
	address netip.Addr
	gone    bool
}

const (
	// stateEvery is the interval between requests to an instance's Patroni.
	stateEvery = time.Second
	// proveEvery is how long to wait for a machine to report the marker address before adding
	// it again.
	proveEvery = time.Second
	// hushWithin is the timeout for the monitor commands on the machines to exit.
	hushWithin = 5 * time.Second
)

// marker returns the watch's own address, a loopback address that nothing else uses.
func marker() netip.Addr { return netip.AddrFrom4([4]byte{127, 255, 255, 1}) }

// monitor runs until its standard input is closed, so that a remote watch leaves no process
// behind on the machine.
const monitor = `env TZ=UTC ip -ts -o monitor address & watch=$!; cat >/dev/null; kill $watch; wait $watch || true`

// A Watch monitors a cluster's VIP and the states of its instances.
type Watch struct {
	cluster  *Cluster
	evidence Evidence
	ears     []*ear
	cancel   context.CancelFunc
	asking   sync.WaitGroup
	resuming sync.WaitGroup // its goroutines replace the elements of ears
	settle   context.CancelFunc

	mu     sync.Mutex // guards the fields below
	states []State
}

// An ear monitors the addresses of one machine.
type ear struct {
	instance instance
	vip      netip.Addr
	from     time.Time // the time from which the VIP's state is known
	held     bool      // whether the machine held the VIP at that time
	boot     string    // identifies the machine's boot
	earlier  []Holding // of the machine's earlier boots
	mute     *io.PipeWriter
	ended    chan struct{} // closed when the monitor command has exited
	said     chan struct{}

	mu      sync.Mutex // guards the fields below
	rest    []byte     // an incomplete line
	changes []addressChange
	broken  error // why the monitor's output is unreliable
}

// Watch starts monitoring the VIP on every machine, and each instance's Patroni. It returns
// once the monitors on all machines are confirmed to work. ctx bounds the whole watch. Unless
// Watch returns an error, the caller must call Stop.
func (c *Cluster) Watch(ctx context.Context) (*Watch, error) {
	watching, cancel := context.WithCancel(ctx)
	w := &Watch{cluster: c, cancel: cancel, evidence: Evidence{Instances: c.Instances(), NoVIP: !c.spec.hasVIP()}}
	var err error
	if w.evidence.Before, err = c.answered(ctx); err != nil {
		cancel()
		return nil, fmt.Errorf("watch PostgreSQL: %w", err)
	}
	for _, i := range c.instances {
		w.ears = append(w.ears, listen(watching, i, c.spec.VIP.Addr()))
	}
	err = c.each(func(n int, _ instance) error { return w.ears[n].begin(ctx, c) })
	if err != nil {
		w.hush(ctx)
		return nil, fmt.Errorf("watch the VIP: %w", err)
	}
	w.evidence.Began = c.spec.Clock()
	resuming, settle := context.WithCancel(watching)
	w.settle = settle
	for n, i := range c.instances {
		w.evidence.From = latest(w.evidence.From, w.ears[n].from)
		w.asking.Go(func() { w.ask(watching, i) })
		w.resuming.Go(func() { w.resume(resuming, watching, n) })
	}
	return w, nil
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// resume starts a machine's monitor again after each reboot, until ctx ends. A machine that is
// off holds no address. A monitor that exits for another reason stays broken.
func (w *Watch) resume(ctx, watching context.Context, n int) {
	for {
		old := w.ears[n]
		select {
		case <-old.ended:
		case <-ctx.Done():
			return
		}
		off := w.cluster.spec.Clock()
		var next *ear
		err := await(ctx, lookEvery, func(ctx context.Context) error {
			next = listen(watching, old.instance, old.vip)
			err := next.begin(ctx, w.cluster)
			if err != nil || next.boot == old.boot {
				next.mute.Close()
			}
			return err
		})
		if err != nil || next.boot == old.boot {
			return
		}
		next.earlier = old.holdings(off)
		w.ears[n] = next
	}
}

// Stop ends the watch and returns the evidence. An error means that the final state could not
// be read. The evidence is then incomplete, and shows that too.
func (w *Watch) Stop(ctx context.Context) (Evidence, error) {
	w.settle()
	w.resuming.Wait()
	e := w.evidence
	e.Ended = w.cluster.spec.Clock()
	for _, x := range w.ears {
		until, err := x.prove(ctx)
		if err == nil {
			err = x.trouble()
		}
		if err != nil {
			e.Blind = append(e.Blind, fmt.Sprintf("%s: %v", x.instance.Name, err))
			continue
		}
		if e.To.IsZero() || until.Before(e.To) {
			e.To = until
		}
		e.Holdings = append(e.Holdings, x.holdings(until)...)
	}
	w.hush(ctx)
	e.States = slices.Clone(w.states)
	slices.SortStableFunc(e.States, func(a, b State) int { return a.At.Compare(b.At) })
	slices.SortStableFunc(e.Holdings, func(a, b Holding) int { return a.From.Compare(b.From) })
	var err error
	if e.After, err = w.cluster.answered(ctx); err != nil {
		return e, fmt.Errorf("end the watch of PostgreSQL: %w", err)
	}
	return e, nil
}

// hush stops the monitor commands by closing their input. If they do not exit in time, it
// stops waiting for them.
func (w *Watch) hush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, hushWithin)
	defer cancel()
	for _, x := range w.ears {
		x.mute.Close()
	}
	for _, x := range w.ears {
		select {
		case <-x.ended:
		case <-ctx.Done():
		}
	}
	w.cancel()
	for _, x := range w.ears {
		<-x.ended
	}
	w.asking.Wait()
}

// ask polls one instance's Patroni until ctx ends.
func (w *Watch) ask(ctx context.Context, i instance) {
	tick := time.NewTicker(stateEvery)
	defer tick.Stop()
	for {
		s := w.cluster.state(ctx, i)
		if ctx.Err() != nil {
			return
		}
		w.mu.Lock()
		w.states = append(w.states, s)
		w.mu.Unlock()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func listen(ctx context.Context, i instance, vip netip.Addr) *ear {
	in, mute := io.Pipe()
	x := &ear{instance: i, vip: vip, mute: mute, ended: make(chan struct{}), said: make(chan struct{}, 1)}
	go func() {
		err := i.Machine.Exec(ctx, in, x, "sh", "-c", monitor)
		in.Close()
		x.fail(fmt.Errorf("the address monitor exited: %w", errors.Join(err, io.EOF)))
		close(x.ended)
	}()
	return x
}

// Write receives the monitor's output, in chunks of any size.
func (x *ear) Write(p []byte) (int, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.rest = append(x.rest, p...)
	for {
		n := bytes.IndexByte(x.rest, '\n')
		if n < 0 {
			break
		}
		c, ok, err := parseChange(string(x.rest[:n]))
		x.rest = x.rest[n+1:]
		if err != nil && x.broken == nil {
			x.broken = err
		}
		if ok {
			x.changes = append(x.changes, c)
		}
	}
	select {
	case x.said <- struct{}{}:
	default:
	}
	return len(p), nil
}

func (x *ear) fail(err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.broken == nil {
		x.broken = err
	}
}

func (x *ear) trouble() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.broken
}

// begin determines whether the machine holds the VIP. It checks while the monitor is known to
// work, and retries if the VIP changed during the check.
func (x *ear) begin(ctx context.Context, c *Cluster) (err error) {
	// Containers share the kernel's boot ID. This is the start time of their first process.
	if x.boot, err = x.instance.Machine.Run(ctx, "cut", "-d", " ", "-f", "22", "/proc/1/stat"); err != nil {
		return err
	}
	for {
		from, err := x.prove(ctx)
		if err != nil {
			return err
		}
		if x.held, err = c.holds(ctx, x.instance); err != nil {
			return err
		}
		until, err := x.prove(ctx)
		if err != nil {
			return err
		}
		if !x.changed(from, until) {
			x.from = until
			return nil
		}
	}
}

func (x *ear) changed(from, until time.Time) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.ContainsFunc(x.changes, func(c addressChange) bool {
		return c.address == x.vip && !c.at.Before(from) && !c.at.After(until)
	})
}

// prove adds and removes the marker address until the monitor reports the removal, and returns
// the time of that event. All earlier kernel events have then been received.
func (x *ear) prove(ctx context.Context) (time.Time, error) {
	before := x.marks()
	for {
		if err := x.trouble(); err != nil {
			return time.Time{}, err
		}
		const script = `ip address add "$1" dev lo; ip address del "$1" dev lo`
		if _, err := x.instance.Machine.Run(ctx, "sh", "-ec", script, "sh", marker().String()+"/32"); err != nil {
			return time.Time{}, fmt.Errorf("add the monitor's test address: %w", err)
		}
		t := time.NewTimer(proveEvery)
		for heard := true; heard; {
			if marks := x.marks(); len(marks) > len(before) {
				t.Stop()
				return marks[len(marks)-1], nil
			}
			select {
			case <-x.said:
			case <-t.C:
				heard = false
			case <-ctx.Done():
				return time.Time{}, fmt.Errorf("the address monitor reports nothing: %w", ctx.Err())
			}
		}
	}
}

func (x *ear) marks() []time.Time {
	x.mu.Lock()
	defer x.mu.Unlock()
	var all []time.Time
	for _, c := range x.changes {
		if c.address == marker() && c.gone {
			all = append(all, c.at)
		}
	}
	return all
}

// holdings returns the periods during which the machine held the VIP.
func (x *ear) holdings(until time.Time) []Holding {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := slices.Clone(x.earlier)
	held, since := x.held, x.from
	for _, c := range x.changes {
		if c.address != x.vip || c.at.Before(x.from) {
			continue
		}
		switch {
		case held && c.gone:
			all, held = append(all, Holding{x.instance.Name, since, c.at}), false
		case !held && !c.gone:
			held, since = true, c.at
		}
	}
	if held {
		all = append(all, Holding{x.instance.Name, since, until})
	}
	return all
}

// changePattern matches a line of "ip -ts -o monitor address".
var changePattern = regexp.MustCompile(`^\[(\S+)\] (Deleted )?\d+: \S+ +inet6? ([0-9A-Fa-f.:]+)(?:/\d+)?(?: |$)`)

// parseChange parses a line of the monitor's output. It ignores lines that are not about
// addresses, and returns an error for an address line that it cannot parse.
func parseChange(line string) (addressChange, bool, error) {
	m := changePattern.FindStringSubmatch(line)
	if m == nil {
		return addressChange{}, false, nil
	}
	at, err := time.ParseInLocation("2006-01-02T15:04:05.999999", m[1], time.UTC)
	if err != nil {
		return addressChange{}, false, fmt.Errorf("read %q from the address monitor: %w", line, err)
	}
	address, err := netip.ParseAddr(m[3])
	if err != nil {
		return addressChange{}, false, fmt.Errorf("read %q from the address monitor: %w", line, err)
	}
	return addressChange{at, address, m[2] != ""}, true, nil
}
