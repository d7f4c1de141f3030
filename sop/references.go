package sop

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// References are the files that name the members: etcd.conf, etcdctl's
// environment, and those of other clients. Only the endpoints in them are
// edited; a file that would not change is left alone, and then nothing is
// reloaded or restarted either.
//
// Which PostgreSQL belongs to which etcd is in no inventory. A client's file is
// ours if the endpoints that it holds now meet this cluster's members; any other
// is left alone.

// A change is what the references are to say: the voters, dead ones too, which
// may come back; without some, with others that are voters by then. A learner is
// never among them.
type change struct {
	without []string // hosts whose members are left out
	with    []string // hosts whose members are voters by then
	parting []string // of the hosts that go, those where etcdctl is told of the others
	vips    bool     // restart vip-manager wherever it runs with another list
}

// A reference is what brings one kind of file up to date on some hosts, and lets
// who reads it know.
type reference struct {
	kind     File
	hosts    []string
	steps    []Step
	warnings []string
}

// A refreshment is all of that: the parts in order, and what must hold before
// the first of them.
type refreshment struct {
	parts []reference
	needs []Safeguard
}

func (r *refreshment) add(kind File, hosts []string, steps ...Step) {
	r.parts = append(r.parts, reference{kind: kind, hosts: hosts, steps: steps})
}

func (r *refreshment) warn(kind File, host string, texts ...string) {
	r.parts = append(r.parts, reference{kind: kind, hosts: []string{host}, warnings: texts})
}

func (r *refreshment) join(o refreshment) {
	r.parts, r.needs = append(r.parts, o.parts...), append(r.needs, o.needs...)
}

func (r refreshment) warnings() []string {
	var all []string
	for _, p := range r.parts {
		all = append(all, p.warnings...)
	}
	return all
}

func (r refreshment) steps() []Step {
	var all []Step
	for _, p := range r.parts {
		all = append(all, p.steps...)
	}
	return all
}

// only leaves out what concerns neither one of the hosts nor one of the kinds
// that are named.
func (r refreshment) only(names []string) refreshment {
	named := func(p reference) bool {
		return slices.Contains(names, string(p.kind)) || slices.ContainsFunc(p.hosts, func(h string) bool { return slices.Contains(names, h) })
	}
	r.parts = slices.DeleteFunc(slices.Clone(r.parts), func(p reference) bool { return !named(p) })
	return r
}

// refreshmentOf gives everything that a change of the members asks for.
func (v View) refreshmentOf(c change) refreshment {
	var r refreshment
	for _, name := range v.envHosts(c.with...) {
		goes := slices.Contains(c.without, name)
		if goes && !slices.Contains(c.parting, name) && !slices.Contains(v.infraHosts(), name) {
			continue
		}
		for _, f := range []File{Conf, EnvFile} {
			if f == Conf && goes || f == Conf && !slices.Contains(c.with, name) && !v.isMemberHost(name) {
				continue
			}
			a := Refresh{Host: name, File: f, Without: c.without, With: c.with, At: v.at(f)}
			r.add(f, []string{name}, Step{ID: refreshSteps[f], Title: "update " + string(f), Host: name, Act: a, Until: owed(v, name, isFresh(a)), Abreast: true, Together: true})
			r.needs = append(r.needs, ownEditable(a))
		}
	}
	r.join(v.patronictlRefreshment(c))
	r.join(v.patroniRefreshment(c))
	r.join(v.vipRefreshment(c))
	r.join(v.targetRefreshment(c))
	return r
}

// owed holds for a host that could not be reached when the plan was made: its
// references are a debt that status shows, and that a rerun pays.
func owed(v View, name string, c Condition) Condition {
	if h, ok := v.Host(name); ok && !h.Reachable() {
		return func(View) error { return nil }
	}
	return c
}

func (v View) isMemberHost(name string) bool {
	_, ok := v.At(name)
	return ok
}

// envHosts are the hosts that have etcdctl's environment: members, infra hosts
// and the admin host.
func (v View) envHosts(also ...string) []string {
	var names []string
	add := func(name string) {
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, m := range v.Members {
		add(v.HostOf(m))
	}
	for _, name := range also {
		add(name)
	}
	slices.Sort(names)
	for _, name := range v.infraHosts() {
		add(name)
	}
	return names
}

// infraHosts are those with monitoring and administration on them.
func (v View) infraHosts() []string {
	names := slices.Clone(v.Wanted.InfraHosts)
	if a := v.Wanted.AdminHost; a != "" && !slices.Contains(names, a) {
		names = append(names, a)
	}
	return names
}

// referenceHosts are all hosts with files that may name the members.
func (v View) referenceHosts() []string {
	names := v.envHosts()
	listed := map[string]bool{}
	for _, name := range names {
		listed[name] = true
	}
	for _, p := range v.Wanted.Postgres {
		if !listed[p.Host] {
			names = append(names, p.Host)
		}
	}
	return names
}

// referenceKinds are the kinds of files that -only takes.
func referenceKinds() []string {
	var names []string
	for _, f := range []File{Conf, EnvFile, PatroniConf, VIPConf, PatronictlConf, Targets} {
		names = append(names, string(f))
	}
	return names
}

// isClients reports whether a file is a client's own, with its secrets in it.
func (f File) isClients() bool { return f == PatroniConf || f == VIPConf || f == PatronictlConf }

// endpointsIn reads the endpoints that a client's file holds.
func endpointsIn(f File, content []byte) ([]string, error) {
	switch f {
	case PatroniConf, PatronictlConf:
		return config.PatroniEndpoints(content)
	case VIPConf:
		return config.VIPManagerEndpoints(content)
	}
	env, err := config.ParseClientEnv(content)
	return env.Endpoints, err
}

// meets reports whether a file on a host names any member of this cluster. One
// that does not belongs to another cluster's clients and is left alone. On a
// host that still is in debt the members that were removed from here count too:
// they may be all that it knows.
func (v View) meets(name string, f File, content []byte) bool {
	if f == Conf {
		return true
	}
	endpoints, err := endpointsIn(f, content)
	return err == nil && config.MeetsCluster(endpoints, v.knownURLs(name))
}

func (v View) knownURLs(name string) []string {
	var urls []string
	for _, m := range v.Members {
		urls = append(urls, v.urlsNaming(m, name)...)
	}
	for _, h := range v.Wanted.Hosts {
		urls = append(urls, v.Wanted.ClientURL(h))
	}
	if slices.Contains(v.Admin.Debts, name) {
		for removed := range v.Admin.Removed {
			urls = append(urls, v.ClientURL(removed))
		}
	}
	return urls
}

// standing says how a client's file stands to this cluster.
type standing int

const (
	absent     standing = iota // there is none, or the host was not looked at
	foreign                    // it names another etcd, or none
	neighbour                  // it is ours, by the member on its own host, and stays as it is
	overridden                 // it is ours, by an override that will do, and stays as it is
	editable                   // it is ours
	stubborn                   // it is ours, or may be, and cannot be edited
)

// standingOf tells it, with the reason where there is one.
func (v View) standingOf(a Refresh) (standing, error) {
	facts, err := v.facts(a.Host)
	if err != nil {
		return absent, nil //nolint:nilerr // that it cannot be reached is another safeguard's
	}
	if why := hiddenIn(a.Host, facts, append(slices.Clone(facts.Units[clientUnit(a.File)].EnvFiles), a.path())...); why != nil {
		return stubborn, why
	}
	f := facts.Files[a.path()]
	if o, found := overrideOf(a.Host, facts, a.File); found {
		own, _ := endpointsIn(a.File, f.Content)
		return v.overruled(a, o, own)
	}
	switch {
	case !f.Exists:
		return absent, nil
	case f.Problem != "":
		return stubborn, fmt.Errorf("%s cannot be read: %s", a.path(), f.Problem)
	}
	endpoints, err := endpointsIn(a.File, f.Content)
	switch {
	case errors.Is(err, config.ErrNoEndpoints):
		return foreign, fmt.Errorf("%s: %w", a.path(), err)
	case err != nil:
		return stubborn, fmt.Errorf("%s: %w", a.path(), err)
	case v.byLoopback(a.Host, endpoints) && v.isMemberHost(a.Host) && !slices.Contains(a.Without, a.Host):
		return neighbour, nil
	case v.byLoopback(a.Host, endpoints) && v.hadMember(a):
		return stubborn, fmt.Errorf("%s lists %s, the member on the same host, which is being removed or has been removed", a.path(), strings.Join(endpoints, ", "))
	case !config.MeetsCluster(endpoints, v.knownURLs(a.Host)):
		return foreign, fmt.Errorf("%s lists %s and no member of this cluster", a.path(), strings.Join(endpoints, ", "))
	}
	if _, err := v.refresh(f.Content, a); err != nil {
		return stubborn, fmt.Errorf("%s: %w", a.path(), err)
	}
	return editable, nil
}

// byLoopback reports whether a client knows the member on its own host alone, by the
// loopback address. What else it can reach, and whether with TLS, is not to be told
// from that: its list is for a person to edit.
func (v View) byLoopback(name string, endpoints []string) bool {
	port := fmt.Sprintf(":%d", v.Spec(name).ClientPort)
	return len(endpoints) > 0 && !slices.ContainsFunc(endpoints, func(e string) bool {
		return !isHostLocal(e) || isWildcard(e) || !strings.HasSuffix(e, port)
	})
}

// hadMember reports whether the member on a host goes, or was removed from here.
func (v View) hadMember(a Refresh) bool {
	_, removed := v.Admin.Removed[a.Host]
	return removed || slices.Contains(a.Without, a.Host)
}

// take looks at a client's file: it reports whether it is to be refreshed, and
// notes what has to hold and what is to be said. One that could not be seen for
// lack of rights is taken for ours until a run knows better.
func (r *refreshment) take(v View, a Refresh) bool {
	switch s, why := v.standingOf(a); s {
	case foreign, overridden:
		r.warn(a.File, a.Host, fmt.Sprintf("%s on %s is not changed: %v", a.File, a.Host, why))
	case stubborn:
		r.needs = append(r.needs, referenceEditable(a))
		return isHidden(why)
	case editable:
		r.needs = append(r.needs, clientReaches(a, false))
		return true
	}
	return false
}

// refreshStep edits a client's file. Members that its host cannot talk to, with
// the certificate that the client has, are not put into it.
func refreshStep(a Refresh) Step {
	return Step{ID: refreshSteps[a.File], Title: "update " + string(a.File), Host: a.Host, Act: a, Until: isFresh(a), Shake: true,
		Needs: []Safeguard{livingEndpoints(a), clientReaches(a, false)}}
}

// patronictlRefreshment is about patronictl's own file on infra hosts, which
// nothing has read but the command that is typed next.
func (v View) patronictlRefreshment(c change) (r refreshment) {
	for _, name := range v.infraHosts() {
		for _, path := range []string{config.PatronictlPath, config.PatronictlInfraPath} {
			a := Refresh{Host: name, File: PatronictlConf, Without: c.without, With: c.with, At: path}
			if r.take(v, a) {
				r.add(PatronictlConf, []string{name}, refreshStep(a))
			}
		}
	}
	return r
}

// --- safeguards ---

// membersReachable: the hosts whose files name the members can be looked at,
// since those have to be refreshed. There is one for each host, so that each is
// waived by itself.
func membersReachable(v View, except ...string) []Safeguard {
	return hostsReachable(slices.DeleteFunc(v.referenceHosts(), func(h string) bool { return slices.Contains(except, h) }))
}

func hostsReachable(names []string) []Safeguard {
	var all []Safeguard
	for _, name := range names {
		all = append(all, Safeguard{Name: "references-reachable", Show: "ssh HOST true",
			Risk: "files on that host keep the old endpoints; this is recorded as a pending update, so run reloadConfig when the host is back",
			Holds: func(v View) error {
				h, ok := v.Host(name)
				if ok && h.Reachable() {
					return nil
				}
				found, remedy := v.outOfReach(name)
				return &Refusal{Host: name, Found: found, Needed: "SSH access to every host that has an endpoint list",
					Hint: remedy + ", or add -waive=references-reachable:" + name}
			}})
	}
	return all
}

// outOfReach says why nothing can be done on a host, and what helps. One that only the
// member list names was never tried.
func (v View) outOfReach(name string) (found, remedy string) {
	if h, tried := v.Host(name); h.lacksSudo {
		return h.Problem, sudoAdvice
	} else if tried {
		return name + " cannot be reached: " + h.Problem, "bring the host back"
	}
	return name + " is not in the inventory", "add it to the inventory"
}

// referenceEditable: a client's file can be read, and its endpoints be edited
// without a person.
func referenceEditable(a Refresh) Safeguard {
	return Safeguard{Name: "references-editable", Show: "less " + a.path(),
		Risk: "that file keeps the old endpoints until you edit it; this is recorded as a pending update",
		Holds: func(v View) error {
			s, why := v.standingOf(a)
			switch {
			case s != stubborn:
				return nil
			case isHidden(why):
				return why
			}
			r := &Refusal{Host: a.Host, Found: why.Error(), Needed: "a list of endpoints that can be edited in place", Hint: "edit the endpoints by hand"}
			if o, found := overrideOf(a.Host, v.hostView(a.Host).Facts, a.File); found {
				r.Needed, r.Hint, r.Show = "an endpoint list that still has available voters after the change", o.advice(v, a), "systemctl cat "+clientUnit(a.File)
			}
			r.Hint += ", or add -waive=references-editable:" + a.Host
			return r
		}}
}

// ownEditable: a member's or etcdctl's file can be edited in place. When members have
// changed it is late to find out that it cannot.
func ownEditable(a Refresh) Safeguard {
	return Safeguard{Name: "own-references", Show: "less " + a.path(),
		Holds: func(v View) error {
			h, _ := v.Host(a.Host)
			f := h.Facts.Files[a.path()]
			if !f.Exists || f.Problem != "" {
				return nil
			}
			if _, err := v.refresh(f.Content, a); err != nil && !errors.Is(err, config.ErrNoEndpoints) { // without any it is left alone
				return &Refusal{Host: a.Host, Found: fmt.Sprintf("%s: %v", a.path(), err), Needed: "a file that can be edited in place", Hint: "correct the file by hand, then run the same command again"}
			}
			return nil
		}}
}

// livingEndpoints: what a file is to name holds two living voters, or all that
// there are where there is only one.
func livingEndpoints(a Refresh) Safeguard {
	return Safeguard{Name: "living-endpoints", Show: "etcdctl endpoint status --cluster", Passing: Electing,
		Holds: func(v View) error {
			want := a.endpoints(v)
			if n, least := v.livingIn(want, a.Without), min(2, v.votersIn(want)); n < least || least == 0 {
				return &Refusal{Host: a.Host, Found: fmt.Sprintf("of the endpoints %s, only %d answer", strings.Join(want, ", "), n), Needed: fmt.Sprintf("%d available voters in every endpoint list", max(least, 1)),
					Hint: "bring the members back first: a client whose endpoints are all down loses access to etcd"}
			}
			return nil
		}}
}

// livingIn counts the living voters that a list names, those on the hosts in
// without left out.
func (v View) livingIn(endpoints, without []string) (n int) {
	for _, m := range v.LivingVoters() {
		if !slices.Contains(without, v.HostOf(m)) && config.MeetsCluster(endpoints, v.clientURLsOf(m)) {
			n++
		}
	}
	return n
}

// clientReaches: the living voters take the certificate that a client has, from
// its own host. Strictly, one that could not be tried does not do.
func clientReaches(a Refresh, strict bool) Safeguard {
	return Safeguard{Name: "client-reaches", Show: "openssl s_client -connect HOST:2379 -CAfile CA -cert CERT -key KEY",
		Risk: "the client may lose access to etcd at its next start",
		Holds: func(v View) error {
			h, ok := v.Host(a.Host)
			f := h.Facts.Files[a.path()]
			if !ok || !f.Exists {
				return nil
			}
			want := a.endpoints(v)
			for _, m := range v.LivingVoters() {
				for _, u := range v.clientURLsOf(m) {
					if slices.Contains(a.Without, v.HostOf(m)) || !config.MeetsCluster(want, []string{u}) {
						continue
					}
					problem, tried := h.tried(handshake(a.File, f.Content, u))
					switch {
					case tried && problem != "":
						return &Refusal{Host: a.Host, Found: fmt.Sprintf("with the certificate in %s, the host cannot connect to %s: %s", a.path(), u, problem), Needed: "a client that can connect to every member",
							Hint: "check the firewall, and that the cluster's CA signed the certificate"}
					case !tried && strict:
						return &Refusal{Host: a.Host, Found: fmt.Sprintf("the connection to %s with the certificate in %s could not be tested", u, a.path()), Needed: "a client that can connect to every member",
							Hint: "test the connection yourself, then add -waive=client-reaches:" + a.Host}
					}
				}
			}
			return nil
		}}
}

// tried tells how a connection went, a plain one where there is no TLS.
func (h HostView) tried(s host.Handshake) (problem string, tried bool) {
	if s.CA == "" {
		problem, tried = h.Facts.Dials[s.Address]
		return problem, tried
	}
	problem, tried = h.Shakes[s]
	return problem, tried
}

// handshake is the connection that a client would make to a member, by its file.
// Without a CA it is plain.
func handshake(f File, content []byte, url string) host.Handshake {
	s := host.Handshake{Address: dialable(url)}
	if strings.HasPrefix(url, "http://") {
		return s
	}
	switch f {
	case PatroniConf, PatronictlConf:
		if p, err := config.ParsePatroni(content); err == nil && !p.Plain {
			s.CA, s.Cert, s.Key = p.CA, p.Cert, p.Key
		}
	case VIPConf:
		if m, err := config.ParseVIPManager(content); err == nil {
			s.CA, s.Cert, s.Key = m.CA, m.Cert, m.Key
		}
	}
	return s
}

// --- what is asked of hosts ---

// looksAt reports whether a look is about a host.
func (s Scope) looksAt(name string, client bool) bool {
	return s.AllHosts && (!client || !s.NoClients) || s.Host == name || slices.Contains(s.Also, name)
}

// onlyClient reports whether a host has nothing to do with etcd but to be its
// client: no member is on it, none is wanted, none is coming.
func onlyClient(v View, name string, scope Scope, last View) bool {
	if _, wanted := v.Wanted.Host(name); wanted || slices.Contains(scope.Subjects, name) {
		return false
	}
	if slices.ContainsFunc(last.Members, func(m Member) bool { return last.HostOf(m) == name }) {
		return false
	}
	return v.Wanted.IsClient(name)
}

// askClients adds what is to be found out about a host's clients of etcd. It
// gives the handshakes that are asked for, and whether programs are.
func askClients(q *host.Question, v View, spec inventory.Host, scope Scope, known HostView, last View) (shakes []host.Handshake, programs bool) {
	full := scope.AllHosts || known.Facts.Clock.IsZero()
	_, wanted := v.Wanted.Host(spec.Name)
	infra := slices.Contains(v.infraHosts(), spec.Name)
	if (infra || wanted) && !scope.subjectTools || slices.Contains(scope.Subjects, spec.Name) {
		if full || scope.Ports {
			q.Programs = append(q.Programs, config.EtcdctlPath)
		}
		if wanted && (full || scope.Ports) {
			q.Programs = append(q.Programs, v.utility())
		}
	}
	clients := map[File][]string{}
	if infra {
		if !slices.Contains(q.Files, config.EnvPath) {
			q.Files, q.Dirs = append(q.Files, config.EnvPath), append(q.Dirs, config.ConfDir)
		}
		clients[PatronictlConf] = []string{config.PatronictlPath, config.PatronictlInfraPath}
		q.Files = append(q.Files, clients[PatronictlConf]...)
		askTargets(q, v, scope, known, last)
	}
	if p, ok := v.Wanted.PostgresOn(spec.Name); ok {
		clients[PatroniConf], clients[VIPConf] = []string{config.PatroniPath}, []string{config.VIPManagerPath}
		q.Units = append(q.Units, config.PatroniUnit, config.VIPManagerUnit)
		q.Files = append(q.Files, config.PatroniPath, config.VIPManagerPath)
		q.Files = append(q.Files, overriding(known.Facts, q.Files)...)
		q.HTTP = append(q.HTTP, restURL(p, "patroni"), restURL(p, "cluster"))
		if full {
			q.HTTP = append(q.HTTP, restURL(p, "config"))
		}
		q.Addrs = true
		if full || scope.Ports { // all of them, or those that were not asked for would be forgotten
			q.Programs = append(q.Programs, vipManagers()...)
		}
	}
	if scope.Reach || scope.Shake && scope.Host == spec.Name {
		for _, f := range []File{PatronictlConf, PatroniConf, VIPConf} {
			for _, path := range clients[f] {
				content := known.Facts.Files[path]
				if !content.Exists || !v.meets(spec.Name, f, content.Content) && !last.meets(spec.Name, f, content.Content) {
					continue
				}
				for _, u := range memberURLs(v, scope, last) {
					s := handshake(f, content.Content, u)
					switch {
					case s.CA == "" && !slices.Contains(q.Dial, s.Address):
						q.Dial = append(q.Dial, s.Address)
					case s.CA != "" && !slices.Contains(shakes, s):
						shakes = append(shakes, s)
					}
				}
			}
		}
		q.TLS = shakes
	}
	return shakes, len(q.Programs) > 0
}

// memberURLs are those that a client may be given.
func memberURLs(v View, scope Scope, last View) []string {
	var urls []string
	for _, m := range last.Members {
		urls = append(urls, v.clientURLsOf(m)...)
	}
	for _, h := range scope.Subjects {
		urls = append(urls, v.ClientURL(h))
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// shaken adds the answers to handshakes to those that are known.
func shaken(known map[host.Handshake]string, asked []host.Handshake, answers []string) map[host.Handshake]string {
	if len(answers) != len(asked) || len(asked) == 0 {
		return known
	}
	all := map[host.Handshake]string{}
	for s, problem := range known {
		all[s] = problem
	}
	for i, s := range asked {
		all[s] = answers[i]
	}
	return all
}
