package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
)

// PatroniQuestion asks a host for pages of its Patronis, with the client certificates that they need.
func PatroniQuestion(v View, h HostView, urls ...string) host.Question {
	q := host.Question{HTTP: urls}
	if !slices.ContainsFunc(urls, func(url string) bool { return strings.HasPrefix(url, "https://") }) {
		return q
	}
	for _, i := range h.PatroniInstances() {
		credentials, root := i.REST.ReadCredentials(), InstanceURL(v, h, i, "")
		for _, url := range urls {
			_, hasCredentials := q.HTTPCredentials[url] // the instances that run come first
			if credentials.Cert != "" && !hasCredentials && strings.HasPrefix(url, root) {
				q.HTTPCredentials = MergeFacts(q.HTTPCredentials, map[string]host.HTTPCredentials{url: credentials})
			}
		}
	}
	return q
}

// A RESTObstacle is why etcdrill cannot read a REST API at whose address something listens.
type RESTObstacle struct {
	Problem   string // as the host has reported it
	Check     string // the settings that decide it
	NeedsRoot bool   // only root can read the client certificate or its key
	// LacksProgram is set if the host has nothing to send the request with.
	LacksProgram bool
}

// RESTObstacleOf returns the obstacle of an instance, if it has one that waiting does not remove.
func RESTObstacleOf(v View, h HostView, i clients.PatroniInstance) (o RESTObstacle, exists bool) {
	reply := h.Facts.HTTP[InstanceURL(v, h, i, "patroni")]
	failedWith := func(kinds ...ConnFailure) bool {
		return slices.ContainsFunc(kinds, func(kind ConnFailure) bool { return HostFailedWith(reply.Problem, kind) })
	}
	if reply.Status != 0 || i.Unreadable != nil || !h.RunsClient(i.Client) {
		return o, false
	}
	o.Problem = textfmt.FirstLine(strings.TrimSpace(reply.Problem))
	section := i.REST.CertSection()
	switch {
	case failedWith(failedNoHTTPTool):
		o.Check = "that curl is installed"
		o.LacksProgram = true
	case failedWith(failedClientKeyPair):
		o.Check = fmt.Sprintf("%[1]s.certfile, %[1]s.keyfile and %[1]s.keyfile_password", section)
		o.NeedsRoot = failedWith(failedDenied)
	case failedWith(FailedRefused, FailedNoAnswer):
		return o, false
	case !i.REST.ReadsNeedCert && failedWith(FailedTLSAlert, failedTLSProtocol):
		o.Check = "that Patroni has loaded its present restapi.certfile and restapi.verify_client"
	case !i.REST.ReadsNeedCert || !failedWith(FailedTLSAlert, failedTLSProtocol, failedClosed):
		return o, false
	case i.REST.UsesServerCert:
		o.Check = "that ctl.certfile and ctl.keyfile are set, as restapi.verify_client requires"
	default:
		o.Check = "that ctl.certfile has not expired, allows client authentication, and is signed by restapi.cafile"
	}
	return o, true
}
