package fault

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/sop/config"
)

// A Point is a gofail failpoint in etcd's code, at which a member can be made to crash or
// to wait.
type Point string

// The failpoints that this package uses. etcd has more.
const (
	BeforeSave   Point = "raftBeforeSave"           // raft's new entries and state are not yet in the WAL
	AfterSave    Point = "raftAfterSave"            // they are in the WAL, but not applied
	BeforeSync   Point = "walBeforeSync"            // the WAL is written, but not synced
	BeforeApply  Point = "beforeApplyOneConfChange" // a membership change is committed, but not applied
	BeforeSnap   Point = "raftBeforeApplySnap"      // a received snapshot is on disk, but raft still uses the old log
	BeforeCommit Point = "beforeCommit"             // applied entries are about to be committed to the backend
	MidCommit    Point = "commitAfterPreCommitHook" // the applied index is in the transaction too, which is not yet committed
	BeforeRename Point = "defragBeforeRename"       // the defragmented database is written, but has not replaced the old one
)

// Points returns all failpoints.
func Points() []Point {
	return []Point{BeforeSave, AfterSave, BeforeSync, BeforeApply, BeforeSnap, BeforeCommit, MidCommit, BeforeRename}
}

// PointsAddress is the loopback address on which a member built with gofail accepts requests
// to enable failpoints. PointsEnvironment is the environment variable that makes the member
// listen there.
const (
	PointsAddress     = "127.0.0.1:22381"
	PointsEnvironment = "GOFAIL_HTTP=" + PointsAddress
)

// CrashAt crashes etcd on a role's hosts the next time it reaches a failpoint. systemd
// restarts it. The members must be built with failpoints, by image.EtcdWithPoints.
func CrashAt(who Role, p Point) Fault { return crashAt{who, p} }

type crashAt struct {
	who   Role
	point Point
}

func (c crashAt) String() string { return fmt.Sprintf("crash %s at %s", c.who, c.point) }
func (c crashAt) Kind() string   { return "crash point" }
func (c crashAt) Band() Band     { return Process }
func (c crashAt) Roles() []Role  { return []Role{c.who} }

func (c crashAt) Probe(g *Ground) error {
	_, dials := needs[Dialer](g, "connect to a member from its own host")
	_, reads := needs[Files](g, "access a host's files directly")
	err := errors.Join(dials, reads, c.who.Check())
	if !slices.Contains(Points(), c.point) {
		err = errors.Join(err, fmt.Errorf("%q is not one of the failpoints %v", c.point, Points()))
	}
	if err == nil && !g.Points {
		err = unsupported(g, "its members were built without gofail failpoints")
	}
	return err
}

func (c crashAt) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, c.who)
	if err != nil {
		return Harm{}, err
	}
	h := Harm{Hosts: hosts, Returns: true, Remedy: c.disarmed(hosts)}
	h.Effects = Effects{LosesVote: true, Verb: "crashed"}
	said := map[string]int{} // length of each host's log before the fault
	h.Do = func(ctx context.Context) error {
		for _, name := range hosts {
			log, err := logged(g.Lab.(Files), name)
			if err != nil {
				return err
			}
			said[name] = len(log)
			if _, err := pointed(ctx, g.Lab.(Dialer), name, c.point, http.MethodPut, "return"); err != nil {
				return err
			}
		}
		return nil
	}
	h.Bit = func(context.Context) error {
		for _, name := range hosts {
			log, err := logged(g.Lab.(Files), name)
			if err != nil {
				return err
			}
			if !strings.Contains(log[min(said[name], len(log)):], "failpoint panic: "+string(c.point)) {
				return fmt.Errorf("etcd on %s did not reach failpoint %s", name, c.point)
			}
		}
		return nil
	}
	return h, nil
}

func (c crashAt) disarmed(hosts []string) (r Remedy) {
	for _, name := range hosts {
		r.Points = append(r.Points, Armed{name, c.point})
	}
	return r
}

// WaitAt delays etcd on a role's hosts the next time it reaches a failpoint. The members
// must be built with failpoints.
func WaitAt(who Role, p Point, d time.Duration) Fault { return waitAt{crashAt{who, p}, d} }

type waitAt struct {
	crashAt
	d time.Duration
}

func (w waitAt) String() string { return fmt.Sprintf("delay %s by %v at %s", w.who, w.d, w.point) }
func (w waitAt) Kind() string   { return "slow point" }

func (w waitAt) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, w.who)
	if err != nil {
		return Harm{}, err
	}
	lab := g.Lab.(Dialer)
	return Harm{Hosts: hosts, Remedy: w.disarmed(hosts),
		Do: func(ctx context.Context) error {
			for _, name := range hosts {
				if _, err := pointed(ctx, lab, name, w.point, http.MethodPut, fmt.Sprintf("1*sleep(%d)", w.d.Milliseconds())); err != nil {
					return err
				}
			}
			return nil
		},
		Bit: func(ctx context.Context) error {
			for _, name := range hosts {
				waited, err := pointed(ctx, lab, name, w.point+"/count", http.MethodGet, "")
				if err == nil && waited == "0" {
					err = fmt.Errorf("etcd on %s did not reach failpoint %s", name, w.point)
				}
				if err != nil {
					return err
				}
			}
			return nil
		}}, nil
}

// logged returns the journal of a host's etcd unit, including the service manager's messages.
func logged(lab Files, name string) (string, error) {
	content, err := os.ReadFile(filepath.Join(lab.Root(name), "var", "log", "journal-"+config.UnitName+".log"))
	if err != nil {
		return "", fmt.Errorf("read the log of etcd on %s: %w", name, err)
	}
	return string(content), nil
}

// Gone returns the downtime of members that restart by themselves after a fault: from the
// first exit to the last start. The end is zero if one has not started again. If the lab
// does not report these times, they are those of the fault itself.
func (w *Wound) Gone() (from, to time.Time) {
	from, to = w.Struck, w.Mended
	lab, ok := w.ground.Lab.(Files)
	if !w.harm.Returns || !ok {
		return from, to
	}
	var ended, started time.Time
	for _, name := range w.Hosts {
		log, err := logged(lab, name)
		if err != nil {
			return from, to
		}
		exited := w.Struck // a power loss logs no exit
		loggedExit := firstLoggedAfter(log, config.UnitName+": Main process exited", w.Struck)
		isCrashPoint := w.Fault.Kind() == crashAt{}.Kind()
		if isCrashPoint && !loggedExit.IsZero() {
			exited = loggedExit
		}
		if ended.IsZero() || exited.Before(ended) {
			ended = exited
		}
		back := firstLoggedAfter(log, config.UnitName+": Started.", exited)
		if back.IsZero() {
			return ended, time.Time{}
		}
		if back.After(started) {
			started = back
		}
	}
	return ended, started
}

// firstLoggedAfter returns the time of the first service manager message after the given time that
// contains text. It returns the zero time if there is none.
func firstLoggedAfter(log, text string, after time.Time) time.Time {
	for line := range strings.Lines(log) {
		when, rest, _ := strings.Cut(line, " ")
		if !strings.Contains(rest, text) {
			continue
		}
		if at, err := time.Parse(time.RFC3339Nano, when); err == nil && at.After(after) {
			return at
		}
	}
	return time.Time{}
}

// Armed is an enabled failpoint of a host's member.
type Armed struct {
	Host  string
	Point Point
}

// disarm disables the failpoint. It is not an error if the member has crashed or exited,
// because that also disables it.
func (a Armed) disarm(ctx context.Context, lab Dialer) error {
	_, err := pointed(ctx, lab, a.Host, a.Point, http.MethodDelete, "")
	if errors.Is(err, unix.ECONNREFUSED) || errors.Is(err, unix.ECONNRESET) || errors.Is(err, io.EOF) || errors.Is(err, errNotArmed) {
		return nil
	}
	return err
}

// errNotArmed is the result of disabling a failpoint that is not enabled.
var errNotArmed = errors.New("the failpoint is not enabled")

// pointed sends an HTTP request for a failpoint to the member on a host and returns the
// response body.
func pointed(ctx context.Context, lab Dialer, name string, p Point, method, body string) (string, error) {
	ctx, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	dial := lab.DialContext(name)
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }}
	defer transport.CloseIdleConnections()
	r, err := http.NewRequestWithContext(ctx, method, "http://"+PointsAddress+"/"+string(p), strings.NewReader(body))
	if err != nil {
		return "", err
	}
	reply, err := (&http.Client{Transport: transport}).Do(r)
	if err != nil {
		return "", fmt.Errorf("failpoint %s of the member on %s: %w", p, name, err)
	}
	defer reply.Body.Close()
	said, err := io.ReadAll(io.LimitReader(reply.Body, 1<<10))
	switch {
	case err != nil:
		return "", fmt.Errorf("failpoint %s of the member on %s: %w", p, name, err)
	case method == http.MethodDelete && reply.StatusCode == http.StatusBadRequest:
		return "", errNotArmed
	case reply.StatusCode >= http.StatusBadRequest:
		return "", fmt.Errorf("failpoint %s of the member on %s: %s: %s", p, name, reply.Status, strings.TrimSpace(string(said)))
	}
	return string(said), nil
}
