package netswitch

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxHold is the maximum Delay and Jitter. Holding a frame for longer than any TCP timeout has
// the effect of a cut, and should be specified as Cut.
const maxHold = time.Hour

// Rule describes the faults that a directed link applies to its frames. The zero Rule has no
// effect.
type Rule struct {
	// Cut drops all frames. If it is set, all other fields except Ports are ignored.
	Cut bool

	// Delay is the minimum time for which every frame is held. Jitter adds a random time
	// between zero and Jitter. Neither changes the order of frames.
	Delay, Jitter time.Duration

	// Loss, Duplicate and Reorder are probabilities per frame, from 0 to 1.
	Loss, Duplicate, Reorder float64

	// Rate limits the link's bandwidth, in bytes of Ethernet frames per second. 0 means
	// unlimited. Excess frames wait in a queue that holds 100 ms of traffic, and at least 32
	// KiB. Frames are dropped while the queue is full.
	Rate int64

	// Ports restricts the rule to TCP segments from or to one of these ports. If it is empty,
	// the rule applies to every frame.
	Ports []int
}

// Zero reports whether the rule has no effect.
func (r Rule) Zero() bool {
	return !r.Cut && r.Delay == 0 && r.Jitter == 0 &&
		r.Loss == 0 && r.Duplicate == 0 && r.Reorder == 0 && r.Rate == 0
}

// Equal reports whether two rules are the same, ignoring the order of Ports.
func (r Rule) Equal(o Rule) bool {
	a, b := r.normal(), o.normal()
	return a.Cut == b.Cut && a.Delay == b.Delay && a.Jitter == b.Jitter &&
		a.Loss == b.Loss && a.Duplicate == b.Duplicate && a.Reorder == b.Reorder &&
		a.Rate == b.Rate && slices.Equal(a.Ports, b.Ports)
}

// Validate returns all errors in the rule, joined.
func (r Rule) Validate() error {
	var faults []error
	for _, d := range []struct {
		name  string
		value time.Duration
	}{{"delay", r.Delay}, {"jitter", r.Jitter}} {
		if d.value < 0 || d.value > maxHold {
			faults = append(faults, fmt.Errorf("%s %v is not between 0 and %v", d.name, d.value, maxHold))
		}
	}
	for _, p := range []struct {
		name  string
		value float64
	}{{"loss", r.Loss}, {"duplicate", r.Duplicate}, {"reorder", r.Reorder}} {
		// The negated form also rejects NaN.
		if !(p.value >= 0 && p.value <= 1) {
			faults = append(faults, fmt.Errorf("%s %v is not a probability between 0 and 1", p.name, p.value))
		}
	}
	if r.Rate < 0 {
		faults = append(faults, fmt.Errorf("rate %d is negative", r.Rate))
	}
	for _, port := range r.Ports {
		if port < 1 || port > 65535 {
			faults = append(faults, fmt.Errorf("port %d is not between 1 and 65535", port))
		}
	}
	if len(r.Ports) > 0 && r.Zero() {
		faults = append(faults, errors.New("ports are given without a fault to apply to them"))
	}
	return errors.Join(faults...)
}

// String formats the rule on one line, for example "delay 50ms, loss 10%, ports 2379 2380". It
// returns "healthy" for the zero Rule.
func (r Rule) String() string {
	if r.Zero() {
		return "healthy"
	}
	var words []string
	percent := func(name string, p float64) {
		if p != 0 {
			words = append(words, fmt.Sprintf("%s %s%%", name, strconv.FormatFloat(p*100, 'g', 6, 64)))
		}
	}
	switch {
	case r.Cut:
		words = append(words, "cut")
	default:
		if r.Delay != 0 {
			words = append(words, "delay "+r.Delay.String())
		}
		if r.Jitter != 0 {
			words = append(words, "jitter "+r.Jitter.String())
		}
		percent("loss", r.Loss)
		percent("duplicate", r.Duplicate)
		percent("reorder", r.Reorder)
		if r.Rate != 0 {
			words = append(words, fmt.Sprintf("rate %d B/s", r.Rate))
		}
	}
	if len(r.Ports) > 0 {
		ports := make([]string, len(r.Ports))
		for i, p := range r.Ports {
			ports[i] = strconv.Itoa(p)
		}
		words = append(words, "ports "+strings.Join(ports, " "))
	}
	return strings.Join(words, ", ")
}

// normal returns the rule with a sorted, deduplicated copy of Ports.
func (r Rule) normal() Rule {
	r.Ports = slices.Clone(r.Ports)
	slices.Sort(r.Ports)
	r.Ports = slices.Compact(r.Ports)
	return r
}

// sees reports whether a frame matches the rule's Ports.
func (r Rule) sees(h header) bool {
	if len(r.Ports) == 0 {
		return true
	}
	return h.tcp && (slices.Contains(r.Ports, int(h.srcPort)) || slices.Contains(r.Ports, int(h.dstPort)))
}

// writtenRule is the JSON form of Rule. Durations are strings such as "50ms", and zero fields
// are omitted.
type writtenRule struct {
	Cut       bool    `json:"cut,omitempty"`
	Delay     string  `json:"delay,omitempty"`
	Jitter    string  `json:"jitter,omitempty"`
	Loss      float64 `json:"loss,omitempty"`
	Duplicate float64 `json:"duplicate,omitempty"`
	Reorder   float64 `json:"reorder,omitempty"`
	Rate      int64   `json:"rate,omitempty"`
	Ports     []int   `json:"ports,omitempty"`
}

// MarshalJSON encodes durations as strings and omits zero fields.
func (r Rule) MarshalJSON() ([]byte, error) {
	w := writtenRule{
		Cut: r.Cut, Loss: r.Loss, Duplicate: r.Duplicate, Reorder: r.Reorder,
		Rate: r.Rate, Ports: r.Ports,
	}
	if r.Delay != 0 {
		w.Delay = r.Delay.String()
	}
	if r.Jitter != 0 {
		w.Jitter = r.Jitter.String()
	}
	return json.Marshal(w)
}

// UnmarshalJSON decodes the output of MarshalJSON. An unknown key is an error, because a
// misspelt key would silently disable a fault. UnmarshalJSON does not validate the rule.
func (r *Rule) UnmarshalJSON(data []byte) error {
	var w writtenRule
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&w); err != nil {
		return fmt.Errorf("read rule: %w", err)
	}
	read := Rule{
		Cut: w.Cut, Loss: w.Loss, Duplicate: w.Duplicate, Reorder: w.Reorder,
		Rate: w.Rate, Ports: w.Ports,
	}
	for _, d := range []struct {
		name string
		text string
		to   *time.Duration
	}{{"delay", w.Delay, &read.Delay}, {"jitter", w.Jitter, &read.Jitter}} {
		if d.text == "" {
			continue
		}
		v, err := time.ParseDuration(d.text)
		if err != nil {
			return fmt.Errorf("read rule: %s: %w", d.name, err)
		}
		*d.to = v
	}
	*r = read
	return nil
}

// arrow separates the two names in the text form of a link.
const arrow = "->"

// Link identifies a directed link by the names of its two ports.
type Link struct {
	From, To string
}

// String returns "from->to".
func (l Link) String() string { return l.From + arrow + l.To }

// MarshalText returns the result of String, so that a Link can be a JSON object key.
func (l Link) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalText parses the output of MarshalText.
func (l *Link) UnmarshalText(text []byte) error {
	from, to, ok := strings.Cut(string(text), arrow)
	if !ok {
		return fmt.Errorf("link %q is not written as from%sto", text, arrow)
	}
	read := Link{From: from, To: to}
	if err := read.validate(); err != nil {
		return err
	}
	*l = read
	return nil
}

func (l Link) validate() error {
	for _, name := range []string{l.From, l.To} {
		if err := validateName(name); err != nil {
			return err
		}
	}
	if l.From == l.To {
		return fmt.Errorf("link from %s has the same host at both ends", l.From)
	}
	return nil
}

func validateName(name string) error {
	if name == "" {
		return errors.New("a port has no name")
	}
	if strings.Contains(name, arrow) {
		return fmt.Errorf("port name %q contains %q", name, arrow)
	}
	return nil
}

// Counter holds the statistics of a directed link since the switch was created. It counts
// frames as a physical link would carry them, so a 64 KiB superframe counts as its segments. A
// delivered duplicate counts as a separate frame.
type Counter struct {
	Frames int64 `json:"frames"` // passed to the receiving port
	Bytes  int64 `json:"bytes"`  // size of those frames, including Ethernet headers

	Cut     int64 `json:"cut"`     // dropped by Cut
	Lost    int64 `json:"lost"`    // dropped by Loss
	Limited int64 `json:"limited"` // dropped because the Rate queue or the link's 32 MiB buffer was full

	Delayed    int64 `json:"delayed"`    // held by Delay, Jitter, Rate or Reorder
	Duplicated int64 `json:"duplicated"` // copies made
	Reordered  int64 `json:"reordered"`  // delivered after a frame that arrived later

	Refused int64 `json:"refused"` // undeliverable: port removed or down, or frame too long
}

// Hits returns how many times a fault affected a frame. Zero means that the fault never took
// effect.
func (c Counter) Hits() int64 {
	return c.Cut + c.Lost + c.Limited + c.Delayed + c.Duplicated + c.Reordered
}
