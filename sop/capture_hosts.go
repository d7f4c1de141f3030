package sop

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// addHost returns the host with a name, and adds it if it is new. The pointer is valid until
// the next host is added.
func (c *capturer) addHost(v View, name string) *capture.Host {
	if h := c.Host(name); h != nil {
		return h
	}
	hv, seen := v.Host(name)
	h := capture.Host{Name: name}
	if !isAddress(hv.Facts.System.Hostname) {
		h.Hostname = hv.Facts.System.Hostname
	}
	peer := hostPart(v.PeerURL(name))
	candidates := slices.Concat([]string{name, v.Spec(name).IP, peer, hv.Listen, v.Spec(name).Addr}, v.addresses[peer], hv.Facts.Addrs)
	if i := slices.IndexFunc(candidates, isAddress); i >= 0 {
		h.Address = candidates[i]
	}
	if !seen || !hv.Reachable() {
		h.Reach = capture.Down
	}
	c.Hosts = append(c.Hosts, h)
	return &c.Hosts[len(c.Hosts)-1]
}

// addEtcdHost describes a host that has a member, or may get one.
func (c *capturer) addEtcdHost(v View, name string) {
	h, s := c.addHost(v, name), v.stateOf(name)
	h.Installation = c.installationOf(v, name)
	if s.listed {
		h.Member = &capture.Member{Learner: s.member.Learner, Unstarted: !s.member.Started(), Size: s.look.DBSize, Used: s.look.DBUsed}
		for _, text := range c.v.Alarms() {
			if a := parseAlarm(text); a.Member == s.member.ID {
				h.Member.Alarms = append(h.Member.Alarms, a.Kind)
			}
		}
		if s.wrongPeerURL(v) {
			c.unknown("the peer URL that the member list has for %s", name)
		}
	} else if c.wasMember(v, s) {
		h.Member = &capture.Member{}
	}
	if h.Version = s.look.Version; !s.reachable {
		c.assumeInstalled(h, s)
		return
	}
	facts := v.hostView(name).Facts
	installed := cmp.Or(facts.Programs[h.Installation.Binary].Version, facts.Etcd.Version)
	if installed != "" && h.Version != "" && installed != h.Version {
		h.Running = h.Version
	}
	h.Version, h.Enabled = cmp.Or(installed, h.Version), s.unit.Enabled == "enabled"
	h.Has, h.Data = c.partsOf(v, h), c.dataOf(v, s, h)
	c.describeService(v, s, h)
	for _, other := range v.Wanted.Hosts {
		problem, tried := link{name, other.Name}.dialed(v, 0)
		blocked := tried && problem != "" && !hostFailedWith(problem, failedRefused)
		broken := slices.Contains(brokenLinks(v), link{name, other.Name}) && v.certProblem(name) == nil && v.certProblem(other.Name) == nil
		if other.Name != name && v.hostView(other.Name).Reachable() && (blocked || broken) {
			h.CutOff = append(h.CutOff, other.Name)
		}
	}
}

// wasMember stands in for the member list if no member answers.
func (c *capturer) wasMember(v View, s memberState) bool {
	if voters := storedVoters(c.v); len(voters) > 0 {
		return slices.Contains(voters, v.PeerURL(s.host))
	}
	_, listed := v.Wanted.Host(s.host)
	_, err := v.installation(s.host).Configured()
	founded := v.Admin.ClusterID != 0 || len(hostCopies(v)) > 0 || v.denied() != nil
	return !v.Exists() && listed && founded && s.data != dataForeign && (!s.reachable || err == nil || s.data == dataOwn)
}

// assumeInstalled describes a host that cannot be read, by what others know of it.
func (c *capturer) assumeInstalled(h *capture.Host, s memberState) {
	reached := func(from HostView) bool {
		problem, tried := from.Facts.Dials[dialable(h.Installation.PeerURL)]
		return tried && problem == ""
	}
	connected := func(l Look) bool { return l.health != nil && slices.Contains(l.health.Peers, s.member.ID) }
	switch {
	case s.look.Answers():
		h.Reach = capture.NoSSH
	case slices.ContainsFunc(c.v.Hosts, reached), s.listed && c.v.Linear && slices.ContainsFunc(c.v.Looks, connected),
		c.v.survey != nil && slices.ContainsFunc(c.v.survey.hidden, func(p hiddenPeer) bool { return p.host == h.Name && p.from != "" }):
		h.Reach = capture.Hidden
	}
	if h.Member == nil || h.Member.Unstarted {
		return
	}
	c.unknown("the files on %s, which cannot be reached: they are taken to be like those of the other members", h.Name)
	h.Service, h.Enabled, h.Data = capture.Running, true, capture.Own
	h.Has = []capture.Part{capture.User, capture.Etcdctl, capture.Etcdutl, capture.Unit, capture.Config, capture.Certificate}
	if c.v.Admin.Issued[h.Installation.Name] != nil {
		h.Has = append(h.Has, capture.Issued)
	}
}

func (c *capturer) describeService(v View, s memberState, h *capture.Host) {
	local, asked := v.hostView(s.host).Facts.HTTP[v.versionURL(s.host)]
	switch {
	case s.look.Answers() && s.unit.Active != "activating", s.look.Denied != "":
		h.Service = capture.Running
	case s.unit.Load == "masked":
		h.Service = capture.Masked
	case !s.look.Answers() && (s.unit.Active == "failed" || s.unit.Sub == "auto-restart" || s.unit.Runs() && s.crash.line != ""):
		h.Service = capture.Failing
	case s.unit.Active == "activating":
		if h.Service = capture.Starting; s.alive && s.look.Leader != 0 {
			h.Service = capture.Running
		}
	case s.unit.Runs() && (s.member.Learner && c.Auth || v.certProblem(s.host) != nil || v.Admin.CA == "" && v.layout(s.host).TLS):
		h.Service = capture.Running
	case s.unit.Runs() && asked && (local.Status != 0 || hostFailedWith(local.Problem, failedCertificate)):
		h.Service, h.Reach = capture.Running, capture.NoClientPort
	case s.unit.Runs():
		h.Service = capture.Hung
	case s.unit.Load == "loaded":
		h.Service = capture.Stopped
	}
}

func (c *capturer) dataOf(v View, s memberState, h *capture.Host) capture.Data {
	copied, found := copyOn(v, s.host)
	dir := v.hostView(s.host).Facts.Dirs[h.Installation.DataDir]
	switch {
	case s.data == dataForeign:
		return capture.Foreign
	case s.look.Answers() && len(s.look.Members) == 1 && s.look.Leader == s.look.MemberID && (len(v.Members) > 1 || !s.listed):
		return capture.Split
	case s.data == dataRemoved:
		return capture.Removed
	case s.look.Answers() && dir.Exists && dir.Problem == "" && !member.HoldsData(dir):
		return capture.Deleted
	case v.provedWrong(s.host) != nil:
		return capture.Corrupt
	case s.look.Answers():
	case s.crash.kind == crashLostLog:
		return ""
	case found && copied.WALDamage != "":
		return capture.DamagedWAL
	case found && copied.Damage != "", s.crash.kind == crashDamaged:
		return capture.DamagedDatabase
	case s.data == dataMissing:
		return ""
	case s.data == dataUnknown && s.look.Denied == "":
		c.unknown("the data on %s, which could not be read: it is taken to be intact", s.host)
	}
	if h.Member == nil && s.data == dataOwn {
		return capture.Removed
	} else if h.Member == nil {
		return ""
	}
	if !v.Exists() {
		c.unknown("the size of the database, because no member answers")
	}
	return capture.Own
}

func (c *capturer) partsOf(v View, h *capture.Host) (parts []capture.Part) {
	in, facts := v.installation(h.Name), v.hostView(h.Name).Facts
	exists := func(file string) bool { return facts.Files[file].Exists || facts.Files[file].Problem != "" }
	_, err := in.Configured()
	configured := err == nil || isHidden(in.Problem)
	if isHidden(in.Problem) {
		c.unknown("the configuration on %s, which only root can read", h.Name)
	}
	for _, p := range configuredPairs(v, h.Name) {
		if at := toSecond(pki.NotAfter(p.onHost(v))); !at.IsZero() && (h.CertificateExpires.IsZero() || at.Before(h.CertificateExpires)) {
			h.CertificateExpires = at
		}
	}
	for part, has := range map[capture.Part]bool{
		capture.User:          facts.Users[in.User] || facts.Units[in.Unit].Runs(),
		capture.Etcdctl:       hasTool(h.Name, "etcdctl")(v) == nil,
		capture.Etcdutl:       hasTool(h.Name, "etcdutl")(v) == nil,
		capture.Unit:          facts.Units[in.Unit].Load == "loaded",
		capture.Config:        configured,
		capture.InvalidConfig: !configured && in.Problem != nil && exists(in.Conf) && in.Form != config.Flags,
		capture.Certificate:   in.TLS && exists(in.Cert),
		capture.Issued:        v.Admin.Issued[in.Name] != nil,
		capture.JoinDropIn:    exists(in.JoinDropInPath()),
		capture.PasswordFile:  exists(config.PassPath) || facts.Sums[config.PassPath] != "",
		capture.SetAside:      len(facts.Dirs[in.DataDir].Aside) > 0,
	} {
		if has {
			parts = append(parts, part)
		}
	}
	slices.Sort(parts)
	return parts
}

// valuesOf returns a member's settings, or else those of a sibling.
func valuesOf(v View, name string) (values settings.Values, own bool) {
	if _, err := v.installation(name).Configured(); err == nil {
		return v.installation(name).Next.Values, true
	}
	if running := v.installation(name).Running; running != nil {
		return running.Values, true
	}
	for _, h := range v.Wanted.Hosts {
		if _, err := v.installation(h.Name).Configured(); err == nil {
			return v.installation(h.Name).Next.Values, false
		}
	}
	return nil, false
}

// sharedSettings leaves out what an Installation has in other fields, or a twin derives.
func sharedSettings(values settings.Values) capture.Settings {
	shared := capture.Settings{}
	for name, value := range values {
		if class := settings.Lookup(name).Class; class != settings.PerMember && class != settings.FirstStart && !strings.HasSuffix(name, "trusted-ca-file") {
			shared[name] = value
		}
	}
	return shared
}

func (c *capturer) installationOf(v View, name string) *capture.Installation {
	in, files := v.installation(name), v.hostView(name).Facts.Files
	values, own := valuesOf(v, name)
	out := &capture.Installation{
		Name: cmp.Or(in.Name, "member-"+Digest(name)), PeerURL: in.PeerURL, ClientURL: in.ClientURL, Unit: in.Unit, Binary: in.Binary, User: in.User, Form: string(in.Form), Conf: in.Conf,
		DataDir: in.DataDir, WALDir: in.WALDir, Settings: sharedSettings(values), State: values["initial-cluster-state"],
		Packaged: strings.Contains(cmp.Or(v.hostView(name).Facts.Units[in.Unit].Path, in.Template.Unit.Path), "/lib/systemd/"),
	}
	for _, file := range v.hostView(name).Facts.Units[in.Unit].DropIns {
		if path.Dir(file) == in.JoinDropInDir() && file != in.JoinDropInPath() {
			out.DropIns = append(out.DropIns, path.Base(file))
		}
	}
	if m, ok := v.memberOn(name); ok && m.Started() {
		out.Name = m.Name
	}
	if in.Form == config.Flags {
		out.Conf = ""
	}
	if in.Running != nil && !maps.Equal(sharedSettings(in.Running.Values), out.Settings) {
		out.RunningSettings = sharedSettings(in.Running.Values)
	}
	if strings.HasPrefix(in.ClientURL, "https:") || strings.HasPrefix(in.PeerURL, "https:") {
		out.TLS = capture.TLS{CA: in.CA, Cert: in.Cert, Key: in.Key}
		if peer := (capture.TLS{CA: values["peer-trusted-ca-file"], Cert: values["peer-cert-file"], Key: values["peer-key-file"]}); own && peer != out.TLS && peer.Cert != "" {
			out.PeerTLS = peer
		}
	}
	if !own {
		delete(out.Settings, "force-new-cluster")
	}
	declared := member.Declared(&v.Wanted, v.Spec(name))
	out.StandardUnit = bytes.Equal(files[in.UnitPath()].Content, unitContent(&declared))
	if m, err := config.ParseConf(in.Form, files[in.Conf].Content); err == nil {
		out.StandardConf = len(m.Other) == 0 && bytes.Equal(m.RenderConf(in.Form), files[in.Conf].Content)
	}
	return out
}

// describeFiles adds the lists of members: initial-cluster, and the files of clients.
func (c *capturer) describeFiles() {
	for i := range len(c.Hosts) { // not those that are added meanwhile
		name, v := c.Hosts[i].Name, c.v
		if _, seen := v.Host(name); !seen {
			v = c.wide
		}
		if conf, err := v.installation(name).Configured(); err == nil && c.Hosts[i].Installation != nil {
			var urls []string
			for _, p := range conf.Initial {
				urls = append(urls, p.URL)
			}
			initial := c.hostsAt(urls)
			c.Hosts[i].Installation.Initial = initial
		}
		found := c.clientsOn(v, name)
		c.Hosts[i].Clients = found
	}
}

// hostsAt returns the hosts of endpoints. It adds a host that only a stale list has, as down.
func (c *capturer) hostsAt(endpoints []string) (names []string) {
	for _, e := range endpoints {
		at := strings.TrimRight(e[strings.LastIndex(e, "@")+1:], "/")
		if _, rest, ok := strings.Cut(at, "://"); ok {
			at = rest
		}
		if name, _, err := net.SplitHostPort(at); err == nil {
			at = name
		}
		i := slices.IndexFunc(c.Hosts, func(h capture.Host) bool {
			in := h.Installation
			return at == h.Name || at == h.Address || in != nil && (at == hostPart(in.PeerURL) || at == hostPart(in.ClientURL))
		})
		if i >= 0 {
			at = c.Hosts[i].Name
		} else if isHostLocal(net.JoinHostPort(at, "1")) {
			c.unknown("an endpoint on the loopback address")
			continue
		}
		if h := c.addHost(c.v, at); h.Installation == nil {
			h.Installation = c.installationOf(c.v, at)
			h.Installation.Settings, h.Installation.Name = nil, "former-"+Digest(at)
		}
		names = append(names, at)
	}
	return uniqueInOrder(names)
}

func (c *capturer) clientsOn(v View, name string) (all []capture.Client) {
	hv := v.hostView(name)
	add := func(client capture.Client, endpoints []string) {
		if client.Kind != "etcdctl" && !config.MeetsCluster(endpoints, v.knownURLs(name)) {
			return // a client of another cluster
		}
		if client.Endpoints = c.hostsAt(endpoints); len(client.Endpoints) > 0 {
			all = append(all, client)
		}
	}
	if env, err := config.ParseClientEnv(hv.Facts.Files[config.EnvPath].Content); err == nil {
		add(capture.Client{Kind: "etcdctl", Path: config.EnvPath, TLS: capture.TLS{CA: env.CAFile, Cert: env.CertFile, Key: env.KeyFile}, Login: env.UserFile != ""}, env.Endpoints)
	}
	for _, file := range []string{config.PatronictlPath, config.PatronictlInfraPath} {
		if endpoints, err := config.PatroniEndpoints(hv.Facts.Files[file].Content); err == nil {
			add(capture.Client{Kind: "patronictl", Path: file}, endpoints)
		}
	}
	for _, found := range hv.clients {
		client, file := capture.Client{Kind: string(found.Kind), Path: found.Path, Runs: hv.runs(found)}, hv.Facts.Files[found.Path]
		if file.Problem != "" {
			c.unknown("a client's file on %s, which could not be read", name)
		}
		switch found.Kind {
		case clients.Patroni:
			p, _ := config.ParsePatroni(file.Content) // an invalid file has no endpoints
			client.Scope, client.Login, client.TLS = p.Scope, p.User != "", capture.TLS{CA: p.CA, Cert: p.Cert, Key: p.Key}
			timing := capture.Timing{TTL: 30, LoopWait: 10, RetryTimeout: 10} // Patroni's defaults
			if reply := hv.Facts.HTTP[restURL(v, hv, "config")]; reply.Status == 200 && json.Unmarshal(reply.Body, &timing) == nil && min(timing.TTL, timing.LoopWait, timing.RetryTimeout) >= 0 {
				client.Timing = &timing
			}
		case clients.VIPManager:
			m, _ := config.ParseVIPManager(file.Content)
			client.Login, client.TLS = m.User != "", capture.TLS{CA: m.CA, Cert: m.Cert, Key: m.Key}
		}
		add(client, hv.endpointsOf(found))
	}
	for _, dir := range v.Wanted.TargetDirs {
		if len(hv.Facts.Globs[targetGlob(dir)]) > 0 {
			c.unknown("the monitoring targets on %s", name)
		}
	}
	return all
}
