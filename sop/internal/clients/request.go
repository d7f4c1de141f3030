package clients

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/probe"
)

// An Access says how a Patroni or vip-manager uses etcd after its next start.
type Access struct {
	Request   probe.Request // without a URL
	Endpoints []string      // some may lack a scheme
	TLS       bool          // for endpoints without a scheme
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

// Access reads the client's settings from its file, its variables and its options. It has no
// endpoints if the file cannot be read or parsed.
func (c Client) Access(facts host.Facts) Access {
	var env, args []string
	for _, p := range processes(facts, c.Kind) {
		if c.PID != 0 && p.PID == c.PID {
			env, args = p.Env, p.Args
		}
	}
	env, args = slices.Concat(env, c.Env(facts)), slices.Concat(args, facts.Units[c.Unit].Args)
	var a Access
	switch c.Kind {
	case Patroni:
		a = patroniAccess(facts.Files[c.Path].Content, env)
		if dir := path.Dir(c.Path); len(facts.Globs[inDirectory(dir)]) > 1 {
			a.Unknown = fmt.Errorf("Patroni merges the files in %s", dir)
		}
	case VIPManager:
		a = vipManagerAccess(facts.Files[c.Path].Content, env, args)
	}
	if facts.Units[c.Unit].EnvIncomplete {
		a.Unknown = member.HiddenVariable(c.Unit)
	}
	if o, found := c.Override(facts); found {
		if a.Endpoints = o.Endpoints; strings.HasSuffix(o.Name, "_URL") || strings.HasSuffix(o.Name, "_PROXY") {
			a.Unknown = errors.New(o.Name + " sets the scheme and the login")
		}
	}
	return a
}

var v2Section, v3Section = regexp.MustCompile(`(?m)^etcd:`), regexp.MustCompile(`(?m)^etcd3:`)

func patroniAccess(content []byte, env []string) Access {
	api, prefix := probe.Gateway, "PATRONI_ETCD3_"
	if _, overridden := config.PatroniOverride(env, false); !overridden && v2Section.Match(content) && !v3Section.Match(content) {
		api, prefix, content = probe.V2, "PATRONI_ETCD_", v2Section.ReplaceAll(content, []byte("etcd3:")) // both have the same keys
	}
	p, err := config.ParsePatroni(content)
	if err != nil {
		return Access{Unknown: errors.New("the file cannot be parsed")}
	}
	setting := func(name, inFile string) string { return cmp.Or(lastValue(env, prefix+name), inFile) }
	p.Scope, p.Namespace = cmp.Or(lastValue(env, "PATRONI_SCOPE"), p.Scope), cmp.Or(lastValue(env, "PATRONI_NAMESPACE"), p.Namespace)
	a := Access{TLS: !p.HTTP, Request: probe.Request{API: api, Reads: p.Prefix(), ListsMembers: !config.PatroniUsesProxies(p, env),
		CA: setting("CACERT", p.CA), Cert: setting("CERT", p.Cert), Key: setting("KEY", p.Key),
		User: setting("USERNAME", p.User), Password: setting("PASSWORD", p.Password)}}
	if protocol := setting("PROTOCOL", ""); protocol != "" {
		a.TLS = protocol == "https"
	}
	a.Endpoints, _ = config.PatroniEndpoints(content) // it may use DNS or another store
	return a
}

func vipManagerAccess(content []byte, env, args []string) Access {
	m, err := config.ParseVIPManager(content)
	args = strings.Fields(os.Expand(strings.Join(args, " "), func(name string) string { return lastValue(env, name) }))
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
	if a.TLS = a.Request.CA != ""; err != nil {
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
