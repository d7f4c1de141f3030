package probe

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
)

// An API is the way in which a client talks to etcd.
type API string

// The APIs.
const (
	Gateway API = "HTTP gateway"
	V2      API = "v2 API"
	GRPC    API = "gRPC"
	TCP     API = "TCP" // for a client whose API is unknown: only a connection is opened
)

// A Request is what one client asks of one member.
type Request struct {
	API            API
	URL            string // with scheme
	CA, Cert, Key  string // paths on the client's host; empty if not configured
	User, Password string
	Reads          string // a key, or a prefix if it ends with a slash
	ListsMembers   bool   // the client also reads the member list
	// ListsBeforeLogin is set if it asks for that list first, and so without its login.
	ListsBeforeLogin bool
	// ThroughProxy is set if the URL is no member's. The read is then linearizable, so that no cache answers it.
	ThroughProxy bool
	// Anonymous is set if the client's certificate and login are unknown. The request is then
	// made with the Prober's own certificate, and the client is at best not checked.
	Anonymous bool
	// SkipsName is set if the client accepts a member's certificate that is for another host.
	SkipsName bool
	// Opener must be allowed to read CA, Cert and Key. The Prober itself reads them as root.
	Opener Opener
}

// An Opener is the user as whom a client opens its TLS files for each connection. The zero Opener is not checked.
type Opener struct {
	User, Group string
	Groups      []string // besides the user's own
}

// Address returns the host and port of the URL.
func (r Request) Address() string {
	_, address, _ := strings.Cut(r.URL, "://")
	return strings.TrimSuffix(address, "/")
}

// UsesTLS reports whether the URL has the scheme https.
func (r Request) UsesTLS() bool { return strings.HasPrefix(r.URL, "https://") }

// LogsIn reports whether the client sends a login. Patroni and vip-manager do so only with both its parts.
func (r Request) LogsIn() bool { return r.User != "" && r.Password != "" && !r.Anonymous }

// Handshake returns the request's connection. It has no files if that is not known to use TLS.
func (r Request) Handshake() host.Handshake {
	if !r.UsesTLS() || r.CA == "" || r.SkipsName {
		return host.Handshake{Address: r.Address()}
	}
	return host.Handshake{Address: r.Address(), CA: r.CA, Cert: r.Cert, Key: r.Key}
}

// An Outcome classifies a Result.
type Outcome string

// The outcomes.
const (
	Accepted    Outcome = "accepted"
	Rejected    Outcome = "rejected"    // the member answers, and the client cannot use it
	Unreachable Outcome = "unreachable" // the client's host gets no answer
	NotChecked  Outcome = "not checked"
)

// A Result is the outcome of a Request.
type Result struct {
	Outcome Outcome
	Reason  string // empty if accepted
	Stage   Stage  // at which the request failed; empty unless it is rejected or unreachable
	Link    Link
	Denied  bool // the member rejects the login, or its absence
	// KeyDenied is set if the Opener may not read one of the TLS files. The client's open connections still work.
	KeyDenied bool
	// NeedsRoot is set if the request was not checked because only root can read the client's files.
	NeedsRoot bool
	// Further has the failures that would come next, once this one is repaired.
	Further []Failure
	Origin  Origin
	Files   TLSFiles
}

// A Failure is one reason for which a member rejects a client.
type Failure struct {
	Stage  Stage
	Reason string
	Link   Link
}

// Failure returns the first failure of a result.
func (r Result) Failure() Failure { return Failure{Stage: r.Stage, Reason: r.Reason, Link: r.Link} }

// An Origin has the IDs of the etcd that has answered. An ID is zero if no answer had it.
type Origin struct{ Cluster, Member uint64 }

// A Stage is a part of a request that can fail.
type Stage string

// The stages, in their order.
const (
	StageFiles      Stage = "its TLS files"
	StageConnection Stage = "the connection"
	StageScheme     Stage = "the choice of HTTP or HTTPS"
	StageHandshake  Stage = "the TLS handshake"
	StageServerCert Stage = "the server's certificate"
	StageClientCert Stage = "the client's certificate"
	StageAPI        Stage = "the API"
	StageLogin      Stage = "the login"
	StagePermission Stage = "the permissions"
	StageMemberList Stage = "the member list"
)

// A Link says whether the client's connection works, including TLS, whatever becomes of its request.
type Link int

// The states of a link.
const (
	LinkUnknown Link = iota
	LinkWorks
	LinkFails
)

// A Forwarder is a host that can open connections for this process.
type Forwarder interface {
	DialContext(ctx context.Context, address string) (net.Conn, error)
}

// A Simulator is a host without a network, which computes the results itself.
type Simulator interface {
	Probe(ctx context.Context, r Request) Result
}

// A Prober makes the requests of one observation. It is safe for concurrent use.
type Prober struct {
	// Own returns this program's TLS configuration.
	Own func() (*tls.Config, error)
	// Timeout bounds each question to a host, and each request to a member.
	Timeout time.Duration

	logins sync.Map // *memberLogins by loginPlace
}

// Run makes the requests of the clients on one host, in parallel. It returns a result for each.
func (p *Prober) Run(ctx context.Context, h host.Host, requests []Request) []Result {
	results := make([]Result, len(requests))
	if s, ok := h.(Simulator); ok {
		for i, r := range requests {
			results[i] = s.Probe(ctx, r)
		}
		return results
	}
	from, forwards := h.(Forwarder)
	files, denials, err := p.readTLSFiles(ctx, h, requests)
	silent := make([]bool, len(requests))
	var wg sync.WaitGroup
	for i, r := range requests {
		switch {
		case !forwards || r.API == TCP:
			results[i], silent[i] = Result{Outcome: Unreachable, Reason: "no request was sent"}, true
		case err != nil:
			results[i] = notChecked(err)
		case denials[i] != "":
			results[i] = Result{Outcome: Rejected, Reason: denials[i], Stage: StageFiles, Link: LinkFails, KeyDenied: true}
		default:
			wg.Go(func() { results[i], silent[i] = p.try(ctx, clientHost{h.Name(), from}, r, files) })
		}
	}
	wg.Wait()
	p.explainSilence(ctx, h, requests, results, silent)
	return results
}

// explainSilence lets the host itself connect to the addresses from which nothing came back.
// ssh does not say whether a forwarded connection failed or is forbidden.
func (p *Prober) explainSilence(ctx context.Context, h host.Host, requests []Request, results []Result, silent []bool) {
	var q host.Question
	for i, r := range requests {
		if !silent[i] {
			continue
		}
		q.Dial = textfmt.AppendNew(q.Dial, r.Address())
		if s := r.Handshake(); s.CA != "" && !slices.Contains(q.TLS, s) {
			q.TLS = append(q.TLS, s)
		}
	}
	if len(q.Dial) == 0 {
		return
	}
	ctx, stop := context.WithTimeout(ctx, 2*p.Timeout) // the host waits for members that do not respond
	defer stop()
	facts, err := h.Look(ctx, q)
	for i, r := range requests {
		handshake := slices.Index(q.TLS, r.Handshake())
		switch problem := facts.Dials[r.Address()]; {
		case !silent[i]:
		case err != nil:
			results[i] = notChecked(err)
		case problem != "":
			results[i] = Result{Outcome: Unreachable, Reason: problem, Stage: StageConnection, Link: LinkFails}
		case handshake >= 0 && handshake < len(facts.Handshakes) && facts.Handshakes[handshake] != "":
			results[i] = Result{Outcome: NotChecked, Link: LinkFails,
				Reason: "a forwarded connection gets no answer, and the host's own handshake fails: " + facts.Handshakes[handshake]}
		default:
			results[i] = Result{Outcome: NotChecked, Link: LinkWorks,
				Reason: "the host can connect, but a forwarded connection gets no answer: " + results[i].Reason}
		}
	}
}
