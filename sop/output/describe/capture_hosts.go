package describe

import (
	"bytes"
	"cmp"
	"maps"
	"net"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// addHost returns the host with a name, and adds it if it is new. The pointer is valid until
// the next host is added.
func (c *capturer) addHost(v view.View, name string) *capture.Host {
	if h := c.Host(name); h != nil {
		return h
	}
	hv, seen := v.Host(name)
	h := capture.Host{Name: name}
	if view.IsHostName(hv.Facts.System.Hostname) {
		h.Hostname = hv.Facts.System.Hostname
	}
	peer := view.HostOfURL(v.PeerURL(name))
	candidates := slices.Concat([]string{name, v.Spec(name).IP, peer, hv.Listen, v.Spec(name).Addr}, v.ResolvedAddresses[peer], hv.Facts.Addrs)
	if i := slices.IndexFunc(candidates, func(name string) bool { return !view.IsHostName(name) }); i >= 0 {
		h.Address = candidates[i]
	}
	if !seen || !hv.Reachable() {
		h.Reach = capture.Down
	}
	c.Hosts = append(c.Hosts, h)
	return &c.Hosts[len(c.Hosts)-1]
}

// addEtcdHost describes a host that has a member, or may get one.
func (c *capturer) addEtcdHost(v view.View, name string) {
	h, s := c.addHost(v, name), view.MemberStateOn(v, name)
	h.Installation = c.installationOf(v, name)
	if s.Listed {
		h.Member = &capture.Member{Learner: s.Member.Learner, Unstarted: !s.Member.Started(), Size: s.Report.DBSize, Used: s.Report.DBUsed}
		for _, text := range c.v.Alarms() {
			if a := view.ParseAlarm(text); a.Member == s.Member.ID {
				h.Member.Alarms = append(h.Member.Alarms, a.Kind)
			}
		}
		if s.HasWrongPeerURL(v) {
			c.noteUnknown("the peer URL that the member list has for %s", name)
		}
	} else if c.wasMember(v, s) {
		h.Member = &capture.Member{}
	}
	if h.Version = s.Report.Version; !s.Reachable {
		c.assumeInstalled(h, s)
		return
	}
	facts := v.HostOrZero(name).Facts
	installed := cmp.Or(facts.Programs[h.Installation.Binary].Version, facts.Etcd.Version)
	if installed != "" && h.Version != "" && installed != h.Version {
		h.Running = h.Version
	}
	h.Version, h.Enabled = cmp.Or(installed, h.Version), s.Unit.Enabled == "enabled"
	h.Has, h.Data = c.partsOf(v, h), c.dataOf(v, s, h)
	c.describeService(v, s, h)
	h.Dependents = dependentsOn(v, name)
	for _, other := range v.Wanted.Hosts {
		problem, tried := view.PeerLink{name, other.Name}.DialResult(v, 0)
		blocked := tried && problem != "" && !view.HostFailedWith(problem, view.FailedRefused)
		broken := slices.Contains(v.BrokenLinks(), view.PeerLink{name, other.Name}) && view.CertProblem(v, name) == nil && view.CertProblem(v, other.Name) == nil
		if other.Name != name && v.HostOrZero(other.Name).Reachable() && (blocked || broken) {
			h.CutOff = append(h.CutOff, other.Name)
		}
	}
}

// unusualInName matches what a unit's name may have and a name in a capture may not, such as systemd's escapes.
var unusualInName = regexp.MustCompile(`^\W|[^\w.@-]`)

func dependentsOn(v view.View, name string) (all []capture.Dependent) {
	roles := map[guard.UnitRole]string{guard.RunsDatabase: "postgres", guard.RunsVIP: "vip-manager"}
	plain := func(unit string) string { return unusualInName.ReplaceAllString(unit, "_") }
	h := v.HostOrZero(name)
	etcd := v.UnitName(name)
	for _, d := range h.Facts.Units[etcd].Dependents {
		captured := capture.Dependent{
			Unit: plain(d.Name), Directive: d.Directive, Role: roles[guard.RoleOf(h, d)], Runs: d.Runs, Enabled: d.Enabled,
		}
		if d.On != etcd {
			captured.Through = plain(d.On)
		}
		all = append(all, captured)
	}
	return all
}

// wasMember stands in for the member list if no member answers.
func (c *capturer) wasMember(v view.View, s view.MemberState) bool {
	if voters := view.StoredVoterURLs(c.v); len(voters) > 0 {
		return slices.Contains(voters, v.PeerURL(s.Host))
	}
	_, listed := v.Wanted.Host(s.Host)
	_, err := view.InstallationOn(v, s.Host).Configured()
	founded := v.Admin.ClusterID != 0 || len(view.HostCopies(v)) > 0 || v.FirstAuthRejection() != nil
	return !v.Exists() && listed && founded && s.Data != view.DataForeign && (!s.Reachable || err == nil || s.Data == view.DataOwn)
}

// peersReach reports whether other hosts reach a member that the admin host does not. A new connection
// decides if one was tried, because etcd counts a peer as connected for some seconds after its host has died.
func peersReach(v view.View, s view.MemberState, peerURL string) bool {
	wasTried := false
	for _, from := range v.Hosts {
		problem, tried := from.Facts.Dials[view.WithoutScheme(peerURL)]
		if tried && problem == "" {
			return true
		}
		wasTried = wasTried || tried
	}
	isReached := func(p view.HiddenPeer) bool { return p.Host == s.Host && p.ReachableFrom != "" }
	if survey := v.Survey; survey != nil && slices.ContainsFunc(survey.HiddenPeers, isReached) {
		return true
	}
	isConnected := func(l view.Look) bool {
		reported := l.ReportedHealth
		return reported != nil && slices.Contains(reported.Peers, s.Member.ID)
	}
	return !wasTried && s.Listed && v.Linear && slices.ContainsFunc(v.Looks, isConnected)
}

// assumeInstalled describes a host that cannot be read, by what others know of it.
func (c *capturer) assumeInstalled(h *capture.Host, s view.MemberState) {
	switch {
	case s.Report.Answers():
		h.Reach = capture.NoSSH
	case peersReach(c.v, s, h.Installation.PeerURL):
		h.Reach = capture.Hidden
	}
	if h.Member == nil || h.Member.Unstarted {
		return
	}
	c.noteUnknown("the files on %s, which cannot be reached: they are taken to be like those of the other members", h.Name)
	h.Service, h.Enabled, h.Data = capture.Running, true, capture.Own
	h.Has = []capture.Part{capture.User, capture.Etcdctl, capture.Etcdutl, capture.Unit, capture.Config, capture.Certificate}
	if c.v.Admin.Issued[h.Installation.Name] != nil {
		h.Has = append(h.Has, capture.Issued)
	}
}

func (c *capturer) describeService(v view.View, s view.MemberState, h *capture.Host) {
	local, asked := v.HostOrZero(s.Host).Facts.HTTP[health.VersionURL(v, s.Host)]
	switch {
	case s.Report.Answers() && s.Unit.Active != "activating", s.Report.Denied != "":
		h.Service = capture.Running
	case s.Unit.Load == "masked":
		h.Service = capture.Masked
	case !s.Report.Answers() && (s.Unit.Active == "failed" || s.Unit.Sub == "auto-restart" || s.Unit.Runs() && s.Crash.Line != ""):
		h.Service = capture.Failing
	case s.Unit.Active == "activating":
		if h.Service = capture.Starting; s.Alive && s.Report.Leader != 0 {
			h.Service = capture.Running
		}
	case s.Unit.Runs() && (s.Member.Learner && c.Auth || view.CertProblem(v, s.Host) != nil || v.Admin.CA == "" && v.LayoutOn(s.Host).TLS):
		h.Service = capture.Running
	case s.Unit.Runs() && asked && (local.Status != 0 || view.HostFailedWith(local.Problem, view.FailedCertificate)):
		h.Service, h.Reach = capture.Running, capture.NoClientPort
	case s.Unit.Runs():
		h.Service = capture.Hung
	case s.Unit.Load == "loaded":
		h.Service = capture.Stopped
	}
}

func (c *capturer) dataOf(v view.View, s view.MemberState, h *capture.Host) capture.Data {
	copied, found := view.CopyOn(v, s.Host)
	dir := v.HostOrZero(s.Host).Facts.Dirs[h.Installation.DataDir]
	switch {
	case s.Data == view.DataForeign:
		return capture.Foreign
	case s.Report.Answers() && len(s.Report.Members) == 1 && s.Report.Leader == s.Report.MemberID && (len(v.Members) > 1 || !s.Listed):
		return capture.Split
	case s.Data == view.DataRemoved:
		return capture.Removed
	case s.Report.Answers() && dir.Exists && dir.Problem == "" && !member.HoldsData(dir):
		return capture.Deleted
	case view.DivergenceEvidence(v, s.Host) != nil:
		return capture.Corrupt
	case s.Report.Answers():
	case s.Crash.Kind == view.CrashLostLog:
		return ""
	case found && copied.WALDamage != "":
		return capture.DamagedWAL
	case found && copied.Damage != "", s.Crash.Kind == view.CrashDamaged:
		return capture.DamagedDatabase
	case s.Data == view.DataMissing:
		return ""
	case s.Data == view.DataUnknown && s.Report.Denied == "":
		c.noteUnknown("the data on %s, which could not be read: it is taken to be intact", s.Host)
	}
	if h.Member == nil && s.Data == view.DataOwn {
		return capture.Removed
	} else if h.Member == nil {
		return ""
	}
	if !v.Exists() {
		c.noteUnknown("the size of the database, because no member answers")
	}
	return capture.Own
}

func (c *capturer) partsOf(v view.View, h *capture.Host) (parts []capture.Part) {
	in, facts := view.InstallationOn(v, h.Name), v.HostOrZero(h.Name).Facts
	exists := func(file string) bool { return facts.Files[file].Exists || facts.Files[file].Problem != "" }
	_, err := in.Configured()
	configured := err == nil || plan.IsHiddenError(in.Problem)
	if plan.IsHiddenError(in.Problem) {
		c.noteUnknown("the configuration on %s, which only root can read", h.Name)
	}
	for _, p := range view.ConfiguredPairs(v, h.Name) {
		if at := wholeSeconds(pki.NotAfter(p.CertOnHost(v))); !at.IsZero() && (h.CertificateExpires.IsZero() || at.Before(h.CertificateExpires)) {
			h.CertificateExpires = at
		}
	}
	_, hasKey := facts.Sums[in.Key]
	isFormerMember := h.Member == nil && !configured && !facts.Units[in.Unit].Runs()
	for part, has := range map[capture.Part]bool{
		capture.NoKey:         in.TLS && exists(in.Cert) && !hasKey && isFormerMember,
		capture.User:          facts.Users[in.User] || facts.Units[in.Unit].Runs(),
		capture.Etcdctl:       step.HasTool(h.Name, "etcdctl")(v) == nil,
		capture.Etcdutl:       step.HasTool(h.Name, "etcdutl")(v) == nil,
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

// memberSettings returns a member's settings, or else those of a sibling.
func memberSettings(v view.View, name string) (values settings.Values, own bool) {
	if _, err := view.InstallationOn(v, name).Configured(); err == nil {
		return view.InstallationOn(v, name).Next.Values, true
	}
	if running := view.InstallationOn(v, name).Running; running != nil {
		return running.Values, true
	}
	for _, h := range v.Wanted.Hosts {
		if _, err := view.InstallationOn(v, h.Name).Configured(); err == nil {
			return view.InstallationOn(v, h.Name).Next.Values, false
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

func (c *capturer) installationOf(v view.View, name string) *capture.Installation {
	in, files := view.InstallationOn(v, name), v.HostOrZero(name).Facts.Files
	values, own := memberSettings(v, name)
	out := &capture.Installation{
		Name: cmp.Or(in.Name, "member-"+plan.Digest(name)), PeerURL: in.PeerURL, ClientURL: in.ClientURL, Unit: in.Unit, Binary: in.Binary, User: in.User, Form: string(in.Form), Conf: in.Conf,
		DataDir: in.DataDir, WALDir: in.WALDir, Settings: sharedSettings(values), State: values["initial-cluster-state"],
		Packaged: strings.Contains(cmp.Or(v.HostOrZero(name).Facts.Units[in.Unit].Path, in.Template.Unit.Path), "/lib/systemd/"),
	}
	for _, file := range v.HostOrZero(name).Facts.Units[in.Unit].DropIns {
		if path.Dir(file) == in.JoinDropInDir() && file != in.JoinDropInPath() {
			out.DropIns = append(out.DropIns, path.Base(file))
		}
	}
	if m, ok := view.MemberOnHost(v, name); ok && m.Started() {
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
		out.NoClientCA = values["cert-file"] != "" && values[plan.ClientCASetting] == ""
		out.NoPeerCA = values["peer-cert-file"] != "" && values[plan.PeerCASetting] == ""
	}
	if !own {
		delete(out.Settings, "force-new-cluster")
	}
	declared := member.Declared(&v.Wanted, v.Spec(name))
	out.StandardUnit = bytes.Equal(files[in.UnitPath()].Content, guard.WantedUnit(&declared))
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
			v = c.withOutsiders
		}
		if conf, err := view.InstallationOn(v, name).Configured(); err == nil && c.Hosts[i].Installation != nil {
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
			return at == h.Name || at == h.Address || in != nil && (at == view.HostOfURL(in.PeerURL) || at == view.HostOfURL(in.ClientURL))
		})
		if i >= 0 {
			at = c.Hosts[i].Name
		} else if view.IsHostLocal(net.JoinHostPort(at, "1")) {
			c.noteUnknown("an endpoint on the loopback address")
			continue
		}
		if h := c.addHost(c.v, at); h.Installation == nil {
			h.Installation = c.installationOf(c.v, at)
			h.Installation.Settings, h.Installation.Name = nil, "former-"+plan.Digest(at)
		}
		names = append(names, at)
	}
	return uniqueInOrder(names)
}

func (c *capturer) clientsOn(v view.View, name string) (all []capture.Client) {
	hv := v.HostOrZero(name)
	add := func(client capture.Client, endpoints []string) {
		if client.Kind != "etcdctl" && !config.MeetsCluster(endpoints, plan.KnownURLs(v, name)) {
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
	for _, found := range hv.FoundClients {
		client, file := capture.Client{Kind: string(found.Kind), Path: found.Path, Runs: hv.RunsClient(found)}, hv.Facts.Files[found.Path]
		client.ByUnit = found.Kind != clients.Other && !found.IsAtUsualPath()
		if file.Problem != "" {
			c.noteUnknown("a client's file on %s, which could not be read", name)
		}
		switch found.Kind {
		case clients.Patroni:
			p := found.Patroni(hv.Facts)
			client.Scope, client.Login = p.Scope, p.Etcd.User != ""
			client.TLS = capture.TLS{CA: p.Etcd.CA, Cert: p.Etcd.Cert, Key: p.Etcd.Key}
			client.UseProxies = p.Etcd.UseProxies
			switch {
			case p.Etcd.ByURL:
				client.EndpointKey = "url"
			case p.Etcd.OneHost:
				client.EndpointKey = "host"
			}
			client.Timing = timingIn(hv.Facts.HTTP[view.InstanceURL(v, hv, p, "config")])
		case clients.VIPManager:
			m, _ := config.ParseVIPManager(file.Content)
			client.Login, client.TLS = m.User != "", capture.TLS{CA: m.CA, Cert: m.Cert, Key: m.Key}
		}
		add(client, plan.ClientEndpoints(hv, found))
	}
	for _, dir := range v.Wanted.TargetDirs {
		if len(hv.Facts.Globs[view.TargetGlob(dir)]) > 0 {
			c.noteUnknown("the monitoring targets on %s", name)
		}
	}
	return all
}

// timingIn returns nil unless a reply has Patroni's dynamic configuration.
func timingIn(reply host.Reply) *capture.Timing {
	dynamic := dcs.ParseConfig(reply.Body)
	if reply.Status != http.StatusOK || dynamic == nil {
		return nil
	}
	timing := dynamic.Timing()
	return &capture.Timing{
		TTL:          int64(timing.TTL.Seconds()),
		LoopWait:     int64(timing.LoopWait.Seconds()),
		RetryTimeout: int64(timing.RetryTimeout.Seconds()),
		Failsafe:     dynamic.IsOn("failsafe_mode"),
	}
}
