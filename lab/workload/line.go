package workload

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// A history has one JSON object per line: a header; then calls, replies, notices of watchers
// and marks, in the order in which they happen; and a count at the end. A call is written
// before it is sent, so even after a crash the file has every call that etcd may have applied.
//
//	{"call":7,"t_ns":1200,"client":0,"op":"put","key":"/load/k","value":"a","endpoint":"..."}
//	{"reply":7,"t_ns":2900,"outcome":"ok","revision":4}
//	{"watcher":0,"t_ns":3100,"notice":"events","revision":4,"events":[...]}
//	{"t_ns":4000,"mark":"step 1"}
//	{"end":{"ops":1,"notices":1,"marks":1}}

// A trailer is the last line of a history. A file without it is truncated.
type trailer struct {
	Ops     int `json:"ops"`
	Notices int `json:"notices,omitempty"`
	Marks   int `json:"marks"`
	// TurnedAway counts the requests of an open loop that were dropped because the backlog was
	// full.
	TurnedAway int64 `json:"turned_away,omitempty"`
}

type endLine struct {
	End trailer `json:"end"`
}

type callLine struct {
	Call     uint64        `json:"call"`
	At       time.Duration `json:"t_ns"`
	Client   int           `json:"client"`
	Op       string        `json:"op"`
	Key      string        `json:"key,omitempty"`
	Value    string        `json:"value,omitempty"`
	Expect   int64         `json:"expect,omitempty"`
	Lease    int64         `json:"lease,omitempty"`
	Endpoint string        `json:"endpoint,omitempty"`
}

type replyLine struct {
	Reply       uint64        `json:"reply"`
	At          time.Duration `json:"t_ns"`
	Outcome     string        `json:"outcome"`
	Revision    int64         `json:"revision,omitempty"`
	ModRevision int64         `json:"mod_revision,omitempty"`
	Value       string        `json:"value,omitempty"`
	Prev        string        `json:"prev,omitempty"`
	Done        bool          `json:"done,omitempty"`
	Lease       int64         `json:"lease,omitempty"`
	TTL         int64         `json:"ttl,omitempty"`
	Error       string        `json:"error,omitempty"`
}

// appendCall appends the line of a call, with its newline.
func appendCall(b []byte, id uint64, o *Op) []byte {
	l := callLine{
		Call: id, At: o.Call, Client: o.Client, Op: o.Kind.String(),
		Key: o.Key, Expect: o.Expect, Endpoint: o.Endpoint,
	}
	if o.Kind == Put || o.Kind == Txn {
		l.Value = o.Value
	}
	if o.Kind != Grant {
		l.Lease = o.Lease
	}
	return appendLine(b, l)
}

// appendReply appends the line of a reply, with its newline.
func appendReply(b []byte, id uint64, o *Op) []byte {
	l := replyLine{
		Reply: id, At: o.Return, Outcome: o.Outcome.String(), Revision: o.Revision,
		ModRevision: o.ModRevision, Prev: o.Prev, Done: o.Done, TTL: o.TTL, Error: o.Error,
	}
	switch o.Kind {
	case Get, SerializableGet:
		l.Value = o.Value
	case Grant:
		l.Lease = o.Lease
	}
	return appendLine(b, l)
}

// appendLine appends a line, with its newline. The values passed to it can always be
// encoded as JSON.
func appendLine(b []byte, v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("encode history: %v", err))
	}
	return append(append(b, text...), '\n')
}

// WriteTo writes the history in the format that ReadHistory reads. To keep the file readable,
// each call directly precedes its reply, and marks and notices are placed in time order.
func (h *History) WriteTo(w io.Writer) (int64, error) {
	text := appendLine(nil, h.Header)
	marks, notices := h.Marks, h.Notices
	appendEventsUntil := func(at time.Duration) {
		for ; len(notices) > 0 && notices[0].At <= at; notices = notices[1:] {
			text = appendLine(text, notices[0])
		}
		for ; len(marks) > 0 && marks[0].At <= at; marks = marks[1:] {
			text = appendLine(text, marks[0])
		}
	}
	for i := range h.Ops {
		o := &h.Ops[i]
		appendEventsUntil(o.Return)
		text = appendReply(appendCall(text, uint64(i), o), uint64(i), o)
	}
	appendEventsUntil(1<<63 - 1)
	if h.Complete {
		text = appendLine(text, endLine{trailer{Ops: len(h.Ops), Notices: len(h.Notices), Marks: len(h.Marks)}})
	}
	n, err := w.Write(text)
	return int64(n), err
}

// line holds any line except the first. The pointer fields that are set identify its type.
type line struct {
	Call  *uint64        `json:"call"`
	Reply *uint64        `json:"reply"`
	At    *time.Duration `json:"t_ns"`

	Client   int    `json:"client"`
	Op       Kind   `json:"op"`
	Key      string `json:"key"`
	Value    string `json:"value"`
	Expect   int64  `json:"expect"`
	Lease    int64  `json:"lease"`
	Endpoint string `json:"endpoint"`

	Outcome     Outcome `json:"outcome"`
	Revision    int64   `json:"revision"`
	ModRevision int64   `json:"mod_revision"`
	Prev        string  `json:"prev"`
	Done        bool    `json:"done"`
	TTL         int64   `json:"ttl"`
	Error       string  `json:"error"`

	Watcher   *int       `json:"watcher"`
	Notice    NoticeKind `json:"notice"`
	From      int64      `json:"from"`
	Compacted int64      `json:"compacted"`
	Events    []Event    `json:"events"`

	Mark *string  `json:"mark"`
	End  *trailer `json:"end"`
}

// reader builds a history from its lines.
type reader struct {
	h     *History
	open  map[uint64]*Op    // calls that have no reply yet
	free  []*Op             // Ops of answered calls, for reuse
	names map[string]string // interned keys and endpoints
	last  time.Duration     // the latest time of any line
	now   line
}

func (r *reader) once(s string) string {
	if known, ok := r.names[s]; ok {
		return known
	}
	r.names[s] = s
	return s
}

func (r *reader) line(text []byte) error {
	r.now = line{}
	l := &r.now
	if err := json.Unmarshal(text, l); err != nil {
		return err
	}
	h := r.h
	if l.End != nil {
		if *l.End != (trailer{len(h.Ops), len(h.Notices), len(h.Marks), l.End.TurnedAway}) || len(r.open) > 0 {
			r.unanswered()
			return fmt.Errorf("%d operations, %d notices and %d marks read, %d, %d and %d were written: %w",
				len(h.Ops), len(h.Notices), len(h.Marks), l.End.Ops, l.End.Notices, l.End.Marks, ErrTruncated)
		}
		h.Complete = true
		return nil
	}
	if l.At == nil || *l.At < 0 {
		return errors.New("a line without a time")
	}
	r.last = max(r.last, *l.At)
	switch {
	case l.Call != nil:
		return r.call(l)
	case l.Reply != nil:
		return r.reply(l)
	case l.Watcher != nil:
		return r.notice(l)
	case l.Mark != nil:
		h.Marks = append(h.Marks, Mark{*l.At, *l.Mark})
		return nil
	}
	return errors.New("not a call, reply, notice or mark")
}

func (r *reader) call(l *line) error {
	if _, twice := r.open[*l.Call]; twice {
		return fmt.Errorf("duplicate call %d", *l.Call)
	}
	o := new(Op)
	if n := len(r.free); n > 0 {
		o, r.free = r.free[n-1], r.free[:n-1]
	}
	*o = Op{Call: *l.At, Client: l.Client, Kind: l.Op, Key: r.once(l.Key), Value: l.Value, Expect: l.Expect, Lease: l.Lease, Endpoint: r.once(l.Endpoint)}
	if err := o.validCall(&r.h.Header); err != nil {
		return err
	}
	r.open[*l.Call] = o
	return nil
}

func (r *reader) reply(l *line) error {
	o, ok := r.open[*l.Reply]
	if !ok {
		return fmt.Errorf("reply to call %d, which is unknown or already answered", *l.Reply)
	}
	delete(r.open, *l.Reply)
	defer func() { r.free = append(r.free, o) }()
	o.Return, o.Outcome, o.Error = *l.At, l.Outcome, l.Error
	o.Revision, o.ModRevision, o.Prev, o.Done, o.TTL = l.Revision, l.ModRevision, l.Prev, l.Done, l.TTL
	switch o.Kind {
	case Get, SerializableGet:
		o.Value = l.Value
	case Grant:
		o.Lease = l.Lease
	}
	if err := o.validReply(); err != nil {
		return err
	}
	r.h.Ops = append(r.h.Ops, *o)
	return nil
}

func (r *reader) notice(l *line) error {
	n := Notice{At: *l.At, Watcher: *l.Watcher, Kind: l.Notice, From: l.From, Revision: l.Revision,
		Compacted: l.Compacted, Events: l.Events, Error: l.Error, Endpoint: r.once(l.Endpoint)}
	switch {
	case n.Watcher < 0 || n.Watcher >= r.h.Watchers:
		return fmt.Errorf("watcher %d of %d", n.Watcher, r.h.Watchers)
	case !slices.Contains([]NoticeKind{Opened, Events, Progress, Ended}, n.Kind):
		return fmt.Errorf("unknown kind of notice: %q", n.Kind)
	case (n.Kind == Opened) != (n.From > 0):
		return fmt.Errorf("notice %q from revision %d", n.Kind, n.From)
	case (n.Kind == Events) != (len(n.Events) > 0):
		return fmt.Errorf("notice %q with %d events", n.Kind, len(n.Events))
	case n.Kind == Progress && n.Revision <= 0 || n.Revision < 0 || n.Compacted < 0:
		return fmt.Errorf("notice %q with revision %d, compacted %d", n.Kind, n.Revision, n.Compacted)
	}
	for _, e := range n.Events {
		if e.ModRevision <= 0 || !strings.HasPrefix(e.Key, r.h.Prefix) {
			return fmt.Errorf("event has no revision, or no key under %q: %s", r.h.Prefix, e)
		}
	}
	r.h.Notices = append(r.h.Notices, n)
	return nil
}

// unanswered appends the calls that have no reply, with an unknown outcome.
func (r *reader) unanswered() {
	if len(r.open) == 0 {
		return
	}
	left := slices.SortedFunc(maps.Values(r.open), func(a, b *Op) int {
		return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.Client, b.Client))
	})
	for _, o := range left {
		o.Return, o.Outcome, o.Error = r.last, Unknown, "no reply was recorded"
		r.h.Ops = append(r.h.Ops, *o)
	}
	clear(r.open)
}

func (o *Op) validCall(h *Header) error {
	lease := o.Client >= h.Clients
	switch {
	case o.Kind == 0:
		return errors.New("call without an operation")
	case o.Client < 0 || o.Client >= h.Clients+h.LeaseClients+h.Stale:
		return fmt.Errorf("client %d of %d", o.Client, h.Clients+h.LeaseClients+h.Stale)
	case o.Kind.OfLease() && !lease:
		return fmt.Errorf("client %d has no leases", o.Client)
	case o.Kind.OfLease() != (o.Key == ""):
		return fmt.Errorf("%s of key %q", o.Kind, o.Key)
	case o.Key != "" && !strings.HasPrefix(o.Key, h.Prefix):
		return fmt.Errorf("key %q is not under %q", o.Key, h.Prefix)
	case (o.Kind == Put || o.Kind == Txn) && o.Value == "":
		return errors.New("write without a value")
	case o.Expect < 0 || o.Expect != 0 && o.Kind != Txn:
		return fmt.Errorf("%s expects mod revision %d", o.Kind, o.Expect)
	case (o.Kind == KeepAlive || o.Kind == Revoke) && o.Lease == 0:
		return fmt.Errorf("%s without a lease", o.Kind)
	}
	return nil
}

func (o *Op) validReply() error {
	switch {
	case o.Outcome == 0:
		return errors.New("reply without an outcome")
	case o.Return < o.Call:
		return fmt.Errorf("called at %s, returned at %s", o.Call, o.Return)
	case (o.Outcome == OK) != (o.Revision > 0):
		return fmt.Errorf("outcome %s with revision %d", o.Outcome, o.Revision)
	case o.ModRevision < 0 || o.ModRevision > o.Revision:
		return fmt.Errorf("mod revision %d with revision %d", o.ModRevision, o.Revision)
	case o.Acked() && o.ModRevision == o.Revision:
		return fmt.Errorf("write at revision %d replaced itself", o.Revision)
	case o.Kind == Grant && (o.Outcome == OK) != (o.Lease != 0):
		return fmt.Errorf("grant with outcome %s of lease %x", o.Outcome, o.Lease)
	case o.Outcome == OK && (o.Kind == Grant || o.Kind == KeepAlive) && o.TTL <= 0:
		return fmt.Errorf("%s of %d seconds", o.Kind, o.TTL)
	case o.Done && o.Kind != Txn:
		return fmt.Errorf("%s is not a txn", o.Kind)
	}
	return nil
}
