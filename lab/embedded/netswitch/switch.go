package netswitch

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

// ErrClosed is returned by attempts to change a closed switch.
var ErrClosed = errors.New("switch is closed")

// Wire carries the frames of one port. A frame is an Ethernet frame prefixed with a ten-byte
// virtio-net header (see virtio 1.x, "struct virtio_net_hdr"). An all-zero header means an
// ordinary frame with no pending offloads. One goroutine reads, and several may write. Close
// interrupts a read in progress.
type Wire interface {
	// ReadFrame reads one frame into buf and returns its length. The switch stops reading the
	// port after an error, so ReadFrame must retry transient errors itself.
	ReadFrame(buf []byte) (int, error)
	// WriteFrame sends one frame. It must not retain frame.
	WriteFrame(frame []byte) error
	Close() error
}

// Port connects a host to the switch.
type Port struct {
	Name string // the name that rules and counters use
	Wire Wire   // closed by the switch, even if AddPort fails

	// IP and MAC are the host's addresses, if known. The switch does not have to learn a
	// declared MAC. IP is required if hosts share a MAC.
	IP  netip.Addr
	MAC net.HardwareAddr
}

// Switch forwards frames between ports and applies the rule of each directed link to them. Its
// methods may be called concurrently.
type Switch struct {
	seed int64

	mu       sync.RWMutex
	closed   bool
	ports    map[string]*port
	links    map[Link]*link
	stations map[mac]station
	owners   map[netip.Addr]*port
	overruns map[string]uint64 // overruns of removed ports
	ended    []error           // read errors of failed wires

	timers sync.WaitGroup // pending delivery timers
}

// port is a Port that was added to the switch.
type port struct {
	Port
	mac  mac
	done chan struct{} // closed when the wire's reader has exited
}

// station records the port of a MAC address. If several ports have the same address, the
// station is marked as shared and is not used for forwarding.
type station struct {
	port     *port
	declared bool
	shared   bool
}

// New returns a switch without ports or rules. The seed determines all of its random
// decisions.
func New(seed int64) *Switch {
	return &Switch{
		seed:     seed,
		ports:    make(map[string]*port),
		links:    make(map[Link]*link),
		stations: make(map[mac]station),
		owners:   make(map[netip.Addr]*port),
		overruns: make(map[string]uint64),
	}
}

// AddPort connects a host and starts forwarding its frames. The switch takes ownership of the
// wire, and closes it if AddPort fails. AddPort fails for a duplicate name or IP, for a MAC
// that is not six bytes long, and with ErrClosed on a closed switch.
func (s *Switch) AddPort(p Port) error {
	if p.Wire == nil {
		return fmt.Errorf("add port %s: it has no Wire", p.Name)
	}
	added := &port{Port: p, done: make(chan struct{})}
	if err := s.plug(added); err != nil {
		return errors.Join(fmt.Errorf("add port %s: %w", p.Name, err), p.Wire.Close())
	}
	return nil
}

func (s *Switch) plug(p *port) error {
	if err := validateName(p.Name); err != nil {
		return err
	}
	if len(p.MAC) != 0 && len(p.MAC) != len(p.mac) {
		return fmt.Errorf("MAC %v is not an Ethernet address", p.MAC)
	}
	copy(p.mac[:], p.MAC)
	p.IP = p.IP.Unmap()

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return ErrClosed
	}
	if s.ports[p.Name] != nil {
		return errors.New("a port of this name exists")
	}
	if other := s.owners[p.IP]; other != nil {
		return fmt.Errorf("port %s has address %v", other.Name, p.IP)
	}
	for name := range s.ports {
		s.link(Link{From: p.Name, To: name})
		s.link(Link{From: name, To: p.Name})
	}
	s.ports[p.Name] = p
	s.chart()
	go s.serve(p)
	return nil
}

// RemovePort disconnects a host and closes its wire. Frames queued on the links from and to
// the port are dropped and counted as Refused. Rules and counters are kept.
func (s *Switch) RemovePort(name string) error {
	s.mu.Lock()
	p := s.ports[name]
	if p == nil {
		s.mu.Unlock()
		return fmt.Errorf("remove port %s: no such port", name)
	}
	delete(s.ports, name)
	s.chart()
	s.overruns[name] += overruns(p.Wire)
	err := p.Wire.Close()
	s.mu.Unlock()

	<-p.done
	s.mu.RLock()
	defer s.mu.RUnlock()
	for l, k := range s.links {
		if l.From == name || l.To == name {
			k.drop()
		}
	}
	if err != nil {
		return fmt.Errorf("remove port %s: %w", name, err)
	}
	return nil
}

// chart rebuilds the address tables from the addresses that the ports declare. Learned
// addresses are discarded and must be learned again. s.mu must be held.
func (s *Switch) chart() {
	clear(s.stations)
	clear(s.owners)
	for _, p := range s.ports {
		if p.IP.IsValid() {
			s.owners[p.IP] = p
		}
		if len(p.MAC) != 0 {
			_, twice := s.stations[p.mac]
			s.stations[p.mac] = station{port: p, declared: true, shared: twice}
		}
	}
}

// link returns a directed link, creating it if necessary. s.mu must be held.
func (s *Switch) link(name Link) *link {
	k := s.links[name]
	if k == nil {
		k = &link{line: newLine(s.seed, name), timers: &s.timers}
		s.links[name] = k
	}
	return k
}

// SetRule sets the rule of a directed link. The zero Rule heals the link. When SetRule
// returns, the new rule has been applied to all frames queued on the link. The ports need not
// exist yet.
func (s *Switch) SetRule(from, to string, r Rule) error {
	name := Link{From: from, To: to}
	if err := errors.Join(name.validate(), r.Validate()); err != nil {
		return fmt.Errorf("set rule of %v: %w", name, err)
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return fmt.Errorf("set rule of %v: %w", name, ErrClosed)
	}
	k := s.link(name)
	s.mu.Unlock()
	k.set(r)
	return nil
}

// Rules returns the rule of every link that has one.
func (s *Switch) Rules() map[Link]Rule {
	s.mu.RLock()
	defer s.mu.RUnlock()
	rules := make(map[Link]Rule)
	for name, k := range s.links {
		if r := k.rule(); !r.Zero() {
			rules[name] = r
		}
	}
	return rules
}

// Counters returns the counters of every link that has seen a frame. It may also be called
// after Close.
func (s *Switch) Counters() map[Link]Counter {
	s.mu.RLock()
	defer s.mu.RUnlock()
	counters := make(map[Link]Counter)
	for name, k := range s.links {
		if c := k.counter(); c != (Counter{}) {
			counters[name] = c
		}
	}
	return counters
}

// Overruns returns, by port, the number of frames that the kernel dropped because the switch
// was too slow. No rule requested these losses. Ports without overruns are omitted.
func (s *Switch) Overruns() map[string]uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	all := make(map[string]uint64)
	for name, n := range s.overruns {
		if n > 0 {
			all[name] = n
		}
	}
	for name, p := range s.ports {
		if n := overruns(p.Wire); n > 0 {
			all[name] += n
		}
	}
	return all
}

// overruns returns a wire's overrun count, or 0 if the wire does not support it. A closed wire
// returns its last count.
func overruns(w Wire) uint64 {
	teller, ok := w.(interface{ Overruns() (uint64, error) })
	if !ok {
		return 0
	}
	n, _ := teller.Overruns() // the count is valid even with an error
	return n
}

// Close removes all ports, discards the queued frames, and waits for the switch's goroutines
// to exit. The error includes earlier failures of wires. Closing twice is not an error.
func (s *Switch) Close() error {
	s.mu.Lock()
	first := !s.closed
	s.closed = true
	ports := s.ports
	s.ports = make(map[string]*port)
	s.chart()
	var errs []error
	for name, p := range ports {
		s.overruns[name] += overruns(p.Wire)
		if err := p.Wire.Close(); err != nil {
			errs = append(errs, fmt.Errorf("close port %s: %w", name, err))
		}
	}
	s.mu.Unlock()

	for _, p := range ports {
		<-p.done
	}
	s.mu.Lock()
	for _, k := range s.links {
		k.close()
	}
	if first {
		errs = append(errs, s.ended...)
	}
	s.mu.Unlock()
	s.timers.Wait()
	return errors.Join(errs...)
}

// serve reads and forwards a port's frames until its wire fails or is closed.
func (s *Switch) serve(p *port) {
	defer close(p.done)
	buf := make([]byte, maxFrame+1)
	var hops []hop
	for {
		n, err := p.Wire.ReadFrame(buf)
		if err != nil {
			if !errors.Is(err, os.ErrClosed) && !errors.Is(err, net.ErrClosed) {
				s.mu.Lock()
				s.ended = append(s.ended, fmt.Errorf("read port %s: %w", p.Name, err))
				s.mu.Unlock()
			}
			return
		}
		if n < offloadLen || n == len(buf) { // too short, or truncated
			continue
		}
		frame := buf[:n]
		h, ok := parse(frame[offloadLen:])
		if !ok {
			continue
		}
		// The other flags describe received frames. Only the pending checksum matters for
		// sending.
		frame[offloadFlags] &= needsChecksum

		s.learn(p, h.src)
		hops = s.route(hops[:0], p, h)
		for _, hop := range hops {
			hop.link.send(hop.to, frame, h)
		}
	}
}

// learn records the port on which a MAC address was seen.
func (s *Switch) learn(p *port, src mac) {
	if src.group() || src == (mac{}) {
		return
	}
	known := func() bool {
		at, ok := s.stations[src]
		return ok && (at.port == p || at.declared || at.shared)
	}
	s.mu.RLock()
	done := known()
	s.mu.RUnlock()
	if done {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if known() || s.ports[p.Name] != p {
		return
	}
	_, elsewhere := s.stations[src]
	s.stations[src] = station{port: p, shared: elsewhere}
}

// hop is one destination of a frame, with the link to it.
type hop struct {
	link *link
	to   *port
}

// route appends the destinations of a frame that arrived at port from.
func (s *Switch) route(hops []hop, from *port, h header) []hop {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.ports[from.Name] != from { // the port was just removed
		return hops
	}
	to := func(p *port) []hop {
		if p == from {
			return hops
		}
		return append(hops, hop{link: s.links[Link{From: from.Name, To: p.Name}], to: p})
	}
	if !h.dst.group() {
		at, known := s.stations[h.dst]
		if known && !at.shared && at.port != from {
			return to(at.port)
		}
		if owner := s.owners[h.dstIP]; owner != nil {
			return to(owner)
		}
		if known && !at.shared { // the destination is behind the source port
			return hops
		}
	}
	for _, p := range s.ports {
		hops = to(p)
	}
	return hops
}

// link adds a lock, a timer and a destination port to a line.
type link struct {
	timers *sync.WaitGroup

	mu     sync.Mutex
	line   *line
	to     *port
	timer  *time.Timer
	wake   time.Time // when the timer fires; zero if there is no timer
	closed bool
}

// send forwards a frame, now or later. It does not retain frame.
func (k *link) send(to *port, frame []byte, h header) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed {
		return
	}
	k.to = to
	now := time.Now()
	if k.line.offer(now, frame, h) {
		k.write(frame, h)
		return
	}
	k.deliver(now)
}

// set changes the rule and delivers the frames that are due under the new rule. It holds the
// lock throughout, so no frame is delivered after a cut has returned.
func (k *link) set(r Rule) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed {
		return
	}
	now := time.Now()
	k.line.set(now, r)
	k.deliver(now)
}

// deliver writes all frames that are due and sets the timer for the rest. k.mu must be held.
func (k *link) deliver(now time.Time) {
	for {
		f, ok := k.line.pop(now)
		if !ok {
			break
		}
		k.write(f.frame, f.header)
	}
	next, ok := k.line.next()
	if ok && !k.wake.IsZero() && !next.Before(k.wake) {
		return // the current timer fires early enough
	}
	k.stop()
	if !ok {
		return
	}
	k.timers.Add(1)
	k.wake = next
	k.timer = time.AfterFunc(next.Sub(now), func() {
		defer k.timers.Done()
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.closed {
			return
		}
		if k.wake.Equal(next) {
			k.wake = time.Time{}
		}
		k.deliver(time.Now())
	})
}

// stop stops the timer. A timer that is already firing finds nothing to do. k.mu must be held.
func (k *link) stop() {
	if k.timer != nil && k.timer.Stop() {
		k.timers.Done()
	}
	k.timer, k.wake = nil, time.Time{}
}

// write writes a frame to the destination port. k.mu must be held.
func (k *link) write(frame []byte, h header) {
	n := wireFrames(frame, h)
	if err := k.to.Wire.WriteFrame(frame); err != nil {
		k.line.count.Refused += n
		return
	}
	k.line.count.Frames += n
	k.line.count.Bytes += int64(size(frame))
}

// drop discards the queued frames after a port was removed.
func (k *link) drop() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.line.count.Refused += k.line.drop()
	k.stop()
}

func (k *link) close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.closed = true
	k.line.drop()
	k.stop()
}

func (k *link) rule() Rule {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.line.rule.normal()
}

func (k *link) counter() Counter {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.line.count
}
