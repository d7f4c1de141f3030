package clients

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
)

// An Access says how a Patroni or vip-manager uses etcd after its next start.
type Access struct {
	Request   probe.Request // without a URL
	Endpoints []string      // some may lack a scheme
	TLS       bool          // for endpoints without a scheme
	Discovers bool          // it goes on to use the URLs that the members advertise
	// TriggerValue is the name of the leader for which a vip-manager takes the VIP; empty for its host's name.
	TriggerValue string
	// Unknown says why Request may not be the client's; nil if it is.
	Unknown error
}

// URL returns an endpoint with the scheme that the client uses for it.
func (a Access) URL(endpoint string) string {
	switch {
	case strings.Contains(endpoint, "://"):
		return endpoint
	case a.TLS:
		return "https://" + endpoint
	}
	return "http://" + endpoint
}

// Access reads the client's settings from its files, its variables and its options. It has no
// endpoints if they cannot be read or parsed.
func (c Client) Access(facts host.Facts) Access {
	var a Access
	switch c.Kind {
	case Patroni:
		a = c.patroniAccess(facts)
	case VIPManager:
		args := facts.Units[c.Unit].Args
		if c.PID != 0 {
			args = c.process(facts).Args
		}
		a = vipManagerAccess(facts.Files[c.Path].Content, c.startEnv(facts), args)
		if o, found := c.Override(facts); found {
			a.Endpoints = o.Endpoints
		}
	}
	if facts.Units[c.Unit].EnvIncomplete {
		a.Unknown = member.HiddenVariable(c.Unit)
	}
	return a
}

var storeAPIs = map[string]probe.API{"etcd3": probe.Gateway, "etcd": probe.V2}

func (c Client) patroniAccess(facts host.Facts) Access {
	i := c.Patroni(facts)
	a := Access{Endpoints: i.Etcd.Endpoints, TLS: i.Etcd.TLS, Discovers: !i.Etcd.UseProxies}
	a.Request = probe.Request{
		API:          storeAPIs[i.Store],
		Reads:        cmp.Or(i.Prefix, "/"), // patronictl needs no scope
		ListsMembers: true,                  // with use_proxies too, once at its start
		CA:           i.Etcd.CA,
		Cert:         i.Etcd.Cert,
		Key:          i.Etcd.Key,
		User:         i.Etcd.User,
		Password:     i.Etcd.Password,
		Opener:       i.opener(facts),
		SkipsName:    i.Etcd.SkipsName || i.Etcd.SkipsVerification,
	}
	if i.Etcd.SkipsVerification { // the probe still verifies, with its own CA, because it sends a password
		a.Request.CA = ""
	}
	if i.Unreadable != nil && !member.Denied(i.Unreadable.Error()) { // without root, the probe is anonymous
		a.Unknown = i.Unreadable
	}
	return a
}

// opener returns who opens the instance's TLS files. It is unknown if the unit may give other rights.
func (i PatroniInstance) opener(facts host.Facts) probe.Opener {
	if i.RunsAs == "" || i.RunsAs == "root" {
		return probe.Opener{}
	}
	directives := member.DirectivesIn(i.UnitFiles(facts), facts, strings.Clone)
	if i.Unit != "" && (directives == nil || directives.ChangesServiceAccess()) {
		return probe.Opener{}
	}
	return probe.Opener{User: i.RunsAs, Group: i.RunsAsGroup, Groups: directives.SupplementaryGroups()}
}

func vipManagerAccess(content []byte, env, args []string) Access {
	m, err := config.ParseVIPManager(content)
	args = expand(args, env)
	setting := func(key, inFile string) string {
		value := lastValue(args, "--"+key)
		if i := slices.Index(args, "--"+key); i >= 0 && i+1 < len(args) {
			value = args[i+1]
		}
		return cmp.Or(value, lastValue(env, "VIP_"+strings.ToUpper(strings.ReplaceAll(key, "-", "_"))), inFile)
	}
	a := Access{Request: probe.Request{API: probe.GRPC, Reads: setting("trigger-key", m.TriggerKey),
		CA: setting("etcd-ca-file", m.CA), Cert: setting("etcd-cert-file", m.Cert), Key: setting("etcd-key-file", m.Key),
		User: setting("etcd-user", m.User), Password: setting("etcd-password", m.Password)}}
	a.Endpoints, _ = config.VIPManagerEndpoints(content) // it may use another store
	a.TLS = true                                         // also without a CA file
	a.TriggerValue = setting("trigger-value", m.TriggerValue)
	if err != nil {
		a.Unknown = errors.New("the file is incomplete or cannot be parsed")
	}
	if a.Request.Password == "" { // etcd's client logs in only with both
		a.Request.User = ""
	}
	return a
}

// lastValue returns the last value that a list of NAME=value gives to a name.
func lastValue(list []string, name string) string {
	value, _ := lookup(list, name)
	return value
}

func lookup(list []string, name string) (value string, found bool) {
	for _, e := range slices.Backward(list) {
		if value, found := strings.CutPrefix(e, name+"="); found {
			return value, true
		}
	}
	return "", false
}
