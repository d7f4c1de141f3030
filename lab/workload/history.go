package workload

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/etcdrill/etcdrill/internal/version"
)

// Schema is the version of the history format that this package writes and
// reads.
const Schema = 2

// maxLine is the maximum length of a history line, so that a file of another format is
// rejected before it exhausts memory.
const maxLine = 4 << 20

var (
	// ErrForeign indicates that a file is not a history, or has a different schema.
	ErrForeign = errors.New("not a history file")
	// ErrTruncated indicates that a history ends before its closing line, for example because
	// its writer was killed. The part that was read is returned with the error.
	ErrTruncated = errors.New("history is truncated")
	// ErrCorrupt indicates that a complete line of a history is invalid, which an interrupted
	// writer cannot cause.
	ErrCorrupt = errors.New("history is corrupt")
)

// A Kind is the type of an operation.
type Kind uint8

// The kinds of operation. A Txn compares the mod revision of its key with Op.Expect. It puts
// the key if they are equal, and gets it otherwise.
const (
	Put Kind = iota + 1
	Get
	SerializableGet
	Delete
	Txn
	Grant
	KeepAlive
	Revoke
)

// An Outcome is what a client can conclude from the result of a call.
type Outcome uint8

// The outcomes. The package comment explains what each one guarantees.
const (
	OK Outcome = iota + 1
	Fail
	Unknown
)

func (k Kind) String() string {
	switch k {
	case Put:
		return "put"
	case Get:
		return "get"
	case SerializableGet:
		return "serializable-get"
	case Delete:
		return "delete"
	case Txn:
		return "txn"
	case Grant:
		return "grant"
	case KeepAlive:
		return "keepalive"
	case Revoke:
		return "revoke"
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// OfLease reports whether the operation acts on a lease instead of a key.
func (k Kind) OfLease() bool { return k == Grant || k == KeepAlive || k == Revoke }

// MarshalText returns the same name as String, such as "put" or "get".
func (k Kind) MarshalText() ([]byte, error) {
	if k < Put || k > Revoke {
		return nil, fmt.Errorf("unknown kind of operation: %d", uint8(k))
	}
	return []byte(k.String()), nil
}

// UnmarshalText parses the output of MarshalText.
func (k *Kind) UnmarshalText(b []byte) error {
	for i := Put; i <= Revoke; i++ {
		if i.String() == string(b) {
			*k = i
			return nil
		}
	}
	return fmt.Errorf("unknown kind of operation: %q", b)
}

func (o Outcome) String() string {
	switch o {
	case OK:
		return "ok"
	case Fail:
		return "fail"
	case Unknown:
		return "unknown"
	}
	return fmt.Sprintf("outcome(%d)", uint8(o))
}

// MarshalText returns "ok", "fail" or "unknown".
func (o Outcome) MarshalText() ([]byte, error) {
	if o != OK && o != Fail && o != Unknown {
		return nil, fmt.Errorf("invalid outcome: %d", uint8(o))
	}
	return []byte(o.String()), nil
}

// UnmarshalText parses the output of MarshalText.
func (o *Outcome) UnmarshalText(b []byte) error {
	for _, x := range []Outcome{OK, Fail, Unknown} {
		if x.String() == string(b) {
			*o = x
			return nil
		}
	}
	return fmt.Errorf("invalid outcome: %q", b)
}

// An Op is one call of one client. Times are offsets from the history's Base
// on the monotonic clock.
type Op struct {
	Call, Return time.Duration
	Client       int
	Kind         Kind
	Key          string // empty for lease operations
	// Value is the value that a put or txn tried to write, or that a get read. It is empty if
	// the get found no key.
	Value  string
	Expect int64 // the mod revision that a txn compares with; 0 for a missing key
	// Lease is the lease of a lease operation, or the lease that a put attaches its key to. 0
	// means none.
	Lease int64
	// TTL is the TTL in the reply to a grant or keepalive, in seconds.
	TTL int64
	// Revision is the revision in the reply's header. For a write, it is the revision that the
	// write created. It is 0 unless the outcome is OK.
	Revision int64
	// ModRevision is the mod revision of the value found at the key, or 0 if there was none.
	// For a get, that is the value it read. For other operations, it is the previous value,
	// Prev.
	ModRevision int64
	Prev        string
	// Done reports that a txn's comparison succeeded and its put was applied.
	Done     bool
	Outcome  Outcome
	Error    string
	Endpoint string
}

// Acked reports whether the operation is an acknowledged write: it is known to have
// changed its key, at Revision. A delete of a missing key is not one.
func (o *Op) Acked() bool {
	if o.Outcome != OK {
		return false
	}
	switch o.Kind {
	case Put:
		return true
	case Delete:
		return o.ModRevision != 0
	case Txn:
		return o.Done
	}
	return false
}

// Writes reports whether operations of this kind may change their key.
func (k Kind) Writes() bool { return k == Put || k == Delete || k == Txn }

// Found returns the value that a successful operation found at its key, and its mod revision.
// The mod revision is 0 if the key did not exist.
func (o *Op) Found() (value string, modRevision int64) {
	if o.Kind == Get || o.Kind == SerializableGet {
		return o.Value, o.ModRevision
	}
	return o.Prev, o.ModRevision
}

func (o Op) String() string {
	s := fmt.Sprintf("client %d %s", o.Client, o.Kind)
	if o.Key != "" {
		s += " " + o.Key
	}
	if o.Value != "" {
		s += " = " + o.Value
	}
	if o.Lease != 0 {
		s += fmt.Sprintf(" lease %x", o.Lease)
	}
	s += fmt.Sprintf(" at %s..%s: %s", o.Call.Round(time.Microsecond), o.Return.Round(time.Microsecond), o.Outcome)
	if o.Revision != 0 {
		s += fmt.Sprintf(", revision %d", o.Revision)
	}
	if o.Kind == Txn && o.Outcome == OK && !o.Done {
		s += ", not put"
	}
	if o.Outcome == OK && !o.Kind.OfLease() && !o.Acked() {
		s += fmt.Sprintf(", mod revision %d", o.ModRevision)
	}
	return s
}

// An Event is one change of one key, as a watch reports it.
type Event struct {
	Key         string `json:"key"`
	Deleted     bool   `json:"deleted,omitempty"`
	Value       string `json:"value,omitempty"`
	ModRevision int64  `json:"mod_revision"` // revision of the change
	Lease       int64  `json:"lease,omitempty"`
}

func (e Event) String() string {
	if e.Deleted {
		return fmt.Sprintf("delete of %s at revision %d", e.Key, e.ModRevision)
	}
	return fmt.Sprintf("put of %s = %s at revision %d", e.Key, e.Value, e.ModRevision)
}

// A NoticeKind is the type of a Notice.
type NoticeKind string

// The kinds of notice.
const (
	Opened   NoticeKind = "open"     // a watch was requested, starting at Notice.From
	Events   NoticeKind = "events"   // one response with changes
	Progress NoticeKind = "progress" // all events up to Notice.Revision have been delivered
	Ended    NoticeKind = "ended"    // the watch ended; it may be resumed
)

// A Notice is one thing that a watcher did or received.
type Notice struct {
	At       time.Duration `json:"t_ns"`
	Watcher  int           `json:"watcher"`
	Kind     NoticeKind    `json:"notice"`
	From     int64         `json:"from,omitempty"`     // for Opened: the first revision requested
	Revision int64         `json:"revision,omitempty"` // revision in the response's header
	// Compacted is set for Ended if the requested revision was compacted. It is the oldest
	// revision that is still available.
	Compacted int64   `json:"compacted,omitempty"`
	Events    []Event `json:"events,omitempty"`
	Error     string  `json:"error,omitempty"`
	Endpoint  string  `json:"endpoint,omitempty"`
}

// A Mark labels a point in time in a history, for example "step 3 begins".
type Mark struct {
	At   time.Duration `json:"t_ns"`
	Name string        `json:"mark"`
}

// A Header is the first line of a history.
type Header struct {
	Schema int       `json:"etcdrill_history"`
	Base   time.Time `json:"base"`
	Seed   int64     `json:"seed"`
	// Clients is the number of clients that work on keys. Lease clients are numbered after
	// them, followed by stale clients.
	Clients      int    `json:"clients"`
	LeaseClients int    `json:"lease_clients,omitempty"`
	Stale        int    `json:"stale_clients,omitempty"`
	Watchers     int    `json:"watchers,omitempty"`
	Prefix       string `json:"prefix"`
	// StartRevision is the cluster's revision before the first operation. Values at or below
	// it were written before the load.
	StartRevision int64 `json:"start_revision"`
	// Etcd is the server version at each endpoint that responded at the start.
	Etcd map[string]string `json:"etcd,omitempty"`
	// Profile is the configuration of the load.
	Profile *Profile `json:"profile,omitempty"`
}

// EarlyProgress reports whether a member runs an etcd before 3.4.31 or 3.5.13. Its watch progress
// notifications can overtake events or stay away (etcd issues 15220 and 17507), so they prove nothing.
func (h Header) EarlyProgress() bool {
	for _, release := range h.Etcd {
		if version.Etcd(release).IsKnownToHave(version.ReportsProgressEarly) {
			return true
		}
	}
	return false
}

// A History is everything that the clients of a load observed, roughly in the order of the
// replies. Calls that have no reply because the load was killed come last, with an unknown
// outcome.
type History struct {
	Header
	Ops     []Op
	Notices []Notice // from the watchers, in order of arrival
	Marks   []Mark
	// Complete reports that the load was stopped cleanly. An incomplete history may lack
	// replies and watch notices.
	Complete bool
}

// Offset converts a wall clock time to an offset in the history.
func (h *History) Offset(t time.Time) time.Duration { return t.Sub(h.Base) }

// End returns the time of the last reply or mark.
func (h *History) End() time.Duration {
	var end time.Duration
	for i := range h.Ops {
		end = max(end, h.Ops[i].Return)
	}
	for _, m := range h.Marks {
		end = max(end, m.At)
	}
	return end
}

// Acked counts the acknowledged writes.
func (h *History) Acked() int {
	n := 0
	for i := range h.Ops {
		if h.Ops[i].Acked() {
			n++
		}
	}
	return n
}

// ReadHistory reads a history from a file. Errors name the file and line, and wrap ErrForeign,
// ErrCorrupt or ErrTruncated. For a truncated history, it also returns the part that was read,
// with Complete unset.
func ReadHistory(path string) (*History, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read history: %w", err)
	}
	defer f.Close()
	h, err := Read(f)
	if err != nil {
		return h, fmt.Errorf("read history %s: %w", path, err)
	}
	return h, nil
}

// Read is ReadHistory for an io.Reader.
func Read(r io.Reader) (*History, error) {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 0, 64<<10), maxLine)
	lines.Split(wholeLines)

	if !lines.Scan() {
		if err := scanError(lines, 1); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("the file is empty: %w", ErrTruncated)
	}
	h := &History{}
	first, whole := bytes.CutSuffix(lines.Bytes(), []byte("\n"))
	if err := json.Unmarshal(first, &h.Header); err != nil {
		if !whole && bytes.HasPrefix(first, []byte(`{"etcdrill_history":`)) {
			return nil, fmt.Errorf("line 1 is truncated: %w", ErrTruncated)
		}
		return nil, fmt.Errorf("line 1: %w: %w", ErrForeign, err)
	}
	switch {
	case h.Schema == 0:
		return nil, fmt.Errorf("line 1: no header: %w", ErrForeign)
	case h.Schema != Schema:
		return nil, fmt.Errorf("line 1: schema %d, this program reads %d: %w", h.Schema, Schema, ErrForeign)
	case !whole:
		return h, fmt.Errorf("line 1 is truncated: %w", ErrTruncated)
	case h.Clients < 1 || h.LeaseClients < 0 || h.Stale < 0 || h.Watchers < 0 || h.Prefix == "" || h.StartRevision < 0:
		return nil, fmt.Errorf("line 1: header without clients, prefix or start revision: %w", ErrForeign)
	}

	reading := reader{h: h, open: map[uint64]*Op{}, names: map[string]string{}}
	n := 1
	for lines.Scan() {
		n++
		text, whole := bytes.CutSuffix(lines.Bytes(), []byte("\n"))
		if !whole {
			reading.unanswered()
			return h, fmt.Errorf("line %d is truncated after %d operations: %w", n, len(h.Ops), ErrTruncated)
		}
		if h.Complete {
			return nil, fmt.Errorf("line %d: text after the end: %w", n, ErrCorrupt)
		}
		switch err := reading.line(text); {
		case errors.Is(err, ErrTruncated):
			return h, fmt.Errorf("line %d: %w", n, err)
		case err != nil:
			return nil, fmt.Errorf("line %d: %w: %w", n, ErrCorrupt, err)
		}
	}
	if err := scanError(lines, n+1); err != nil {
		return nil, err
	}
	reading.unanswered()
	if !h.Complete {
		return h, fmt.Errorf("the closing line is missing after %d operations (the load was not stopped cleanly): %w", len(h.Ops), ErrTruncated)
	}
	return h, nil
}

// wholeLines splits after each newline and keeps the newline, so that the caller can detect a
// last line that was truncated when its writer died.
func wholeLines(data []byte, atEOF bool) (int, []byte, error) {
	if i := bytes.IndexByte(data, '\n'); i >= 0 {
		return i + 1, data[:i+1], nil
	}
	if atEOF && len(data) > 0 {
		return len(data), data, nil
	}
	return 0, nil, nil
}

func scanError(s *bufio.Scanner, n int) error {
	switch err := s.Err(); {
	case err == nil:
		return nil
	case errors.Is(err, bufio.ErrTooLong):
		return fmt.Errorf("line %d is longer than %d bytes: %w", n, maxLine, ErrForeign)
	default:
		return fmt.Errorf("line %d: %w", n, err)
	}
}
