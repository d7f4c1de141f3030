package clients

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A RESTAccess says where an instance's REST API is, whom it accepts, and what etcdrill presents to it.
type RESTAccess struct {
	Listen, Connect string // host:port
	TLS             bool
	// ReadsNeedCert and ChangesNeedCert say for which requests the API wants a client certificate.
	ReadsNeedCert, ChangesNeedCert bool
	// Credentials are those of patronictl. They have a certificate only if the API wants one.
	Credentials host.HTTPCredentials
	// UsesServerCert is set if that is the API's own, because the section ctl names none. Patroni and
	// patronictl have done the same before version 3.1.
	UsesServerCert bool
	// HasWrongLogin is set if the section ctl has another user or password than the API wants.
	HasWrongLogin bool
	// Allowlist has the networks, addresses and names from which it accepts changes; empty for all.
	Allowlist     []string
	AllowsMembers bool // it also accepts changes from the advertised addresses of its cluster's members
}

// ReadCredentials returns what a GET needs. It presents no needless certificate, because the key may be
// readable only by root, and a certificate that the API does not trust would end the connection.
func (r RESTAccess) ReadCredentials() host.HTTPCredentials {
	if !r.ReadsNeedCert {
		return host.HTTPCredentials{}
	}
	return host.HTTPCredentials{Cert: r.Credentials.Cert, Key: r.Credentials.Key, KeyPassword: r.Credentials.KeyPassword}
}

// CertSection returns the section that names the certificate in Credentials.
func (r RESTAccess) CertSection() string {
	if r.UsesServerCert {
		return "restapi"
	}
	return "ctl"
}

// DeniesOwnHost reports whether the allowlist is known to exclude a request from the API's own host to an address
// or a name. resolve returns the addresses of a name on that host, or none if they are not known.
func (r RESTAccess) DeniesOwnHost(target string, resolve func(name string) []string) bool {
	addressesOf := func(word string) (all []netip.Addr) {
		for _, text := range append(resolve(word), word) {
			if address, err := netip.ParseAddr(text); err == nil {
				all = append(all, address)
			}
		}
		return all
	}
	sources := addressesOf(target)
	for i, source := range sources {
		if source.Is4() && source.IsLoopback() { // Linux connects to 127.0.1.1 from there
			sources[i] = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		}
	}
	if len(sources) == 0 || len(r.Allowlist) == 0 || r.AllowsMembers {
		return false
	}
	return !slices.ContainsFunc(r.Allowlist, func(entry string) bool {
		if network, err := netip.ParsePrefix(entry); err == nil {
			return slices.ContainsFunc(sources, network.Contains)
		}
		allowed := addressesOf(entry)
		return len(allowed) == 0 || slices.ContainsFunc(sources, func(source netip.Addr) bool { return slices.Contains(allowed, source) })
	})
}

// RESTVariablesFile returns the last file of the instance's unit that has variables of the sections restapi or
// ctl, or "".
func (i PatroniInstance) RESTVariablesFile(facts host.Facts) string {
	for _, file := range slices.Backward(slices.Concat(i.UnitFiles(facts), facts.Units[i.Unit].EnvFiles)) {
		if textfmt.ContainsAny(string(facts.Files[file].Content), "PATRONI_RESTAPI_", "PATRONI_CTL_") {
			return file
		}
	}
	return ""
}

func (s patroniSettings) restAccess() RESTAccess {
	r := RESTAccess{
		Listen:        s["restapi.listen"],
		Connect:       s["restapi.connect_address"],
		TLS:           s["restapi.certfile"] != "",
		AllowsMembers: isTrue(s["restapi.allowlist_include_members"]),
	}
	if list := s["restapi.allowlist"]; list != "" {
		r.Allowlist = strings.Split(list, ",")
	}

	verifies := strings.ToLower(s["restapi.verify_client"])
	r.ReadsNeedCert = r.TLS && verifies == "required"
	r.ChangesNeedCert = r.ReadsNeedCert || (r.TLS && verifies == "optional")
	if r.ChangesNeedCert {
		r.UsesServerCert = s["ctl.certfile"] == ""
		r.Credentials.Cert = s[r.CertSection()+".certfile"]
		r.Credentials.Key = s[r.CertSection()+".keyfile"]
		r.Credentials.KeyPassword = s[r.CertSection()+".keyfile_password"]
	}

	wanted, sent := s.login("restapi"), s.login("ctl")
	if sent == "" {
		sent = wanted
	}
	r.HasWrongLogin = wanted != "" && sent != wanted
	r.Credentials.User, r.Credentials.Password, _ = strings.Cut(sent, ":")
	return r
}

// login returns the login of a section as USER:PASSWORD, or "".
func (s patroniSettings) login(section string) string {
	if user := s[section+".authentication.username"]; user != "" {
		return user + ":" + s[section+".authentication.password"]
	}
	return s[section+".auth"]
}
