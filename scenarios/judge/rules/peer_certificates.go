package rules

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// A certificateRejection is a handshake between two members that has failed because of a certificate.
type certificateRejection struct {
	of, by string // the hosts of the certificate, and of the member that has rejected it
	why    string // empty if only the host of the certificate has logged it
	at     time.Time
}

// A peerEntry is a line of etcd's log about a connection with a peer.
type peerEntry struct {
	At         time.Time `json:"ts"`
	Message    string    `json:"msg"`
	RemoteAddr string    `json:"remote-addr"`
	Error      string    `json:"error"`
	Addresses  []string  `json:"ip-addresses"`
}

// certificateError matches why Go or etcd rejects a certificate. etcd may put Go's reason in parentheses.
var certificateError = regexp.MustCompile(`x509: (?:[^()]|\([^()]*\))*` +
	`|tls: "[^"]*" does not match any of DNSNames|client didn't provide a certificate|certificate serial \w+ revoked`)

// nameNotAllowed is all that etcd says about a certificate without one of the names that its settings allow.
const nameNotAllowed = "client certificate authentication failed"

// certificateAlert matches the TLS alert that a member receives when its certificate is rejected.
var certificateAlert = regexp.MustCompile(`remote error: tls: .*certificate`)

// rejectionsIn reads a host's log since a time. dialError is why that host has first rejected the certificate
// of a peer that it has dialed; etcd does not log that peer's address.
func rejectionsIn(h HostEnd, since time.Time) (all []certificateRejection, dialError string) {
	for line := range strings.Lines(h.Log) {
		var e peerEntry
		begin := strings.IndexByte(line, '{') // the journal adds a prefix
		if begin < 0 || !strings.Contains(line, "peer") || json.Unmarshal([]byte(line[begin:]), &e) != nil || e.At.Before(since) {
			continue
		}
		remote, _, _ := net.SplitHostPort(e.RemoteAddr)
		why := certificateError.FindString(e.Error)
		if strings.Contains(e.Error, nameNotAllowed) {
			why = "it has no name that peer-cert-allowed-cn or peer-cert-allowed-hostname allows there; those take no patterns"
		}
		switch {
		case e.Message != "rejected connection on peer endpoint":
			dialError = cmp.Or(dialError, why)
		case lacksAddress(remote, e.Error):
			why = "it is not valid for that address, only for " + cmp.Or(strings.Join(e.Addresses, ", "), "host names")
			fallthrough
		case why != "":
			all = append(all, certificateRejection{of: remote, by: h.Name, why: why, at: e.At})
		case certificateAlert.MatchString(e.Error):
			all = append(all, certificateRejection{of: h.Name, by: remote, at: e.At})
		}
	}
	return all, dialError
}

// rejectedCertificate says whose certificate the peers have rejected first, and why. Members with different CAs
// reject each other; it then names the one that most have rejected. The host is empty if there is none.
func rejectedCertificate(hosts []HostEnd, since time.Time) (name string, cause servicelog.Line) {
	const sameIncident = 3 * time.Second
	var all []certificateRejection
	dialErrors, isPeer := map[string]string{}, map[string]bool{}
	for _, h := range hosts {
		found, dialError := rejectionsIn(h, since)
		all = append(all, found...)
		dialErrors[h.Name], isPeer[h.Name] = dialError, h.Entry != RemovedEntry
	}
	all = slices.DeleteFunc(all, func(r certificateRejection) bool { return !isPeer[r.of] || !isPeer[r.by] })
	if len(all) == 0 {
		return "", cause
	}
	slices.SortStableFunc(all, func(a, b certificateRejection) int { return a.at.Compare(b.at) })
	peers, whys := map[string][]string{}, map[string]string{}
	for _, r := range all {
		if r.at.Sub(all[0].at) > sameIncident {
			break
		}
		if !slices.Contains(peers[r.of], r.by) {
			peers[r.of] = append(peers[r.of], r.by)
		}
		whys[r.of] = cmp.Or(whys[r.of], r.why, dialErrors[r.by])
		if len(peers[r.of]) > len(peers[name]) {
			name = r.of
		}
	}
	slices.Sort(peers[name])
	why := cmp.Or(whys[name], "their logs do not say why; compare its issuer and its names with their trusted CA and its peer URL")
	text := fmt.Sprintf("the certificate of %s is rejected by etcd on %s: %s", name, wording.List(peers[name]), why)
	return name, servicelog.Line{Text: text, At: all[0].at}
}
