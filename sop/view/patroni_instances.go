package view

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
)

// PatroniInstances returns every Patroni that was found on a host, running or stopped.
func (h HostView) PatroniInstances() []clients.PatroniInstance {
	return clients.PatroniInstances(h.Facts, h.FoundClients)
}

// ManagedPatroni returns the configuration of PatroniClient.
func (h HostView) ManagedPatroni() clients.PatroniInstance { return h.PatroniClient().Patroni(h.Facts) }

// DeniesOwnHost reports whether an instance's restapi.allowlist is known to lack the host from which etcdrill
// sends its requests, which is the instance's own.
func DeniesOwnHost(v View, h HostView, i clients.PatroniInstance) bool {
	return i.REST.DeniesOwnHost(HostOfURL(InstanceURL(v, h, i, "")), func(name string) []string {
		return AddressesInHostsFile(h.Facts.Files[HostsFile].Content, name)
	})
}

// InstanceURL returns the URL of a page of an instance's REST API, for a request from its own host. The
// inventory gives what the instance's configuration does not.
func InstanceURL(v View, h HostView, i clients.PatroniInstance, page string) string {
	listed, _ := v.Wanted.PostgresOn(h.Name)
	address := cmp.Or(inventoryEntry(v, h.Name).IP, h.Name)
	port := strconv.Itoa(cmp.Or(listed.Port, 8008))
	for _, setting := range []string{i.REST.Connect, i.REST.Listen} {
		at, number, err := net.SplitHostPort(setting)
		if err != nil {
			continue
		}
		port = number
		if at != "" && at != "*" && !net.ParseIP(at).IsUnspecified() {
			address = at
		}
	}
	scheme := "http"
	if i.REST.TLS || (listed.TLS && i.Client == h.PatroniClient()) {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(address, port) + "/" + page
}

// InstanceStatus returns what an instance reports on its page /patroni. On a host with several
// instances, the answer of another one at the same address is an error.
func InstanceStatus(v View, h HostView, i clients.PatroniInstance) (dcs.Report, error) {
	if !h.Reachable() {
		_, err := HostFacts(v, h.Name)
		return dcs.Report{}, cmp.Or(err, fmt.Errorf("Patroni on %s was not queried", h.Name))
	}
	m, err := statusAt(h, InstanceURL(v, h, i, "patroni"))
	if err != nil || len(h.PatroniInstances()) < 2 {
		return m, err
	}
	differs := func(configured, reported string) bool {
		return configured != "" && reported != "" && configured != reported
	}
	isGuessed := i.REST.Listen == "" && i.REST.Connect == "" && i.Client != h.PatroniClient()
	switch {
	case differs(i.Scope, m.Scope) || differs(i.Name, m.Name):
		return dcs.Report{}, fmt.Errorf("Patroni on %s (%s) does not answer: %s of %s has its address",
			h.Name, i.Path, m.Name, m.Scope)
	case isGuessed && i.Name == "":
		return dcs.Report{}, fmt.Errorf("Patroni on %s (%s): the address of its REST API is not known", h.Name, i.Path)
	}
	return m, nil
}

// LivenessPage is the page of Patroni's REST API that says whether its loop runs. It needs no etcd.
const LivenessPage = "liveness"

// LoopHangs reports whether an instance says that its loop has not run for longer than its ttl allows.
func (v View) LoopHangs(h HostView, i clients.PatroniInstance) bool {
	return h.Facts.HTTP[InstanceURL(v, h, i, LivenessPage)].Status == http.StatusServiceUnavailable
}

func statusAt(h HostView, url string) (dcs.Report, error) {
	r, asked := h.Facts.HTTP[url]
	switch {
	case !asked:
		return dcs.Report{}, fmt.Errorf("Patroni on %s was not queried", h.Name)
	case r.Status == 0:
		return dcs.Report{}, fmt.Errorf("Patroni on %s does not answer: %s", h.Name, textfmt.FirstLine(r.Problem))
	}
	m, err := dcs.ParseReport(r.Body)
	if err != nil {
		return dcs.Report{}, fmt.Errorf("Patroni on %s: status %d: %w", h.Name, r.Status, err)
	}
	return m, nil
}

// IsNotListening reports whether nothing listens at an address that is known to be an instance's.
func (v View) IsNotListening(h HostView, i clients.PatroniInstance) bool {
	problem := strings.ToLower(h.Facts.HTTP[InstanceURL(v, h, i, "patroni")].Problem)
	isRefused := textfmt.ContainsAny(problem, "refused", "couldn't connect", "could not connect")
	inventoryHasPort := v.IsPigstyPostgres(h.Name) && i.Client == h.PatroniClient()
	knowsPort := i.REST.Listen != "" || inventoryHasPort
	return isRefused && knowsPort
}
