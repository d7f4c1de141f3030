package sop

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// References are the files with endpoint lists: etcd.conf, etcdctl's environment, and the
// files of other clients. Only the endpoints in them are edited. A file that would not change
// is not written, and then nothing is reloaded or restarted.
//
// The inventory does not say which PostgreSQL cluster uses which etcd cluster. A client's file
// belongs to this cluster if its current endpoints include one of the members. Other files are
// not changed.

// A change describes the new endpoint lists: the current voters, minus the hosts in without,
// plus the hosts in with. Dead voters are included, because they may come back. Learners are
// never included.
type change struct {
	without []string // hosts whose members are left out
	with    []string // hosts whose members will be voters by then
	parting []string // hosts in without on which etcdctl's environment is still updated
	vips    bool     // restart every vip-manager that runs with a different list
}

// A reference holds the steps that update one kind of file on some hosts, and that notify the
// programs that read it.
type reference struct {
	kind     File
	hosts    []string
	steps    []Step
	warnings []string
}

// A refreshment is a complete update of the endpoint lists: its parts in order, and the
// safeguards that must hold before the first part.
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

// ofPostgres marks the steps as those of one PostgreSQL cluster.
func (r refreshment) ofPostgres(cluster string) refreshment {
	for _, p := range r.parts {
		for i := range p.steps {
			p.steps[i].postgres = cluster
		}
	}
	return r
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

// only keeps the parts whose kind, or one of whose hosts, is in names.
func (r refreshment) only(names []string) refreshment {
	named := func(p reference) bool {
		return slices.Contains(names, string(p.kind)) || slices.ContainsFunc(p.hosts, func(h string) bool { return slices.Contains(names, h) })
	}
	r.parts = slices.DeleteFunc(slices.Clone(r.parts), func(p reference) bool { return !named(p) })
	return r
}

// refreshmentOf returns all updates that a membership change requires.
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
			a := Refresh{Host: name, File: f, Without: c.without, With: c.with, At: v.at(name, f)}
			r.add(f, []string{name}, Step{ID: refreshSteps[f], Title: "update " + string(f), Host: name, Act: a, Until: owed(v, name, isFresh(a)), Abreast: true, Together: true})
			r.needs = append(r.needs, ownEditable(a))
			if f == Conf {
				r.add(f, []string{name}, reloadEdited(v, name)...)
			}
		}
	}
	r.join(v.patronictlRefreshment(c))
	for _, cluster := range v.postgresClusters() {
		p := v.postgres(cluster)
		r.join(v.patroniRefreshment(c, p).ofPostgres(cluster))
		r.join(v.vipRefreshment(c, p).ofPostgres(cluster))
	}
	r.join(furtherRefreshment(v, c))
	r.join(v.targetRefreshment(c))
	return r
}

// owed returns c, or a condition that always holds if the host was unreachable when the plan
// was made. That host's endpoint lists become a pending update, which status shows and a rerun
// applies.
func owed(v View, name string, c Condition) Condition {
	if h, ok := v.Host(name); !ok || !h.Reachable() {
		return func(View) error { return nil }
	}
	return c
}

func (v View) isMemberHost(name string) bool {
	_, ok := v.At(name)
	return ok
}

// envHosts returns the hosts that have etcdctl's environment: the members' hosts, the infra
// hosts and the admin host.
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

// infraHosts returns the hosts for monitoring and administration.
func (v View) infraHosts() []string {
	names := slices.Clone(v.Wanted.InfraHosts)
	if a := v.Wanted.AdminHost; a != "" && !slices.Contains(names, a) {
		names = append(names, a)
	}
	return names
}

// referenceHosts returns all hosts that may have endpoint lists.
func (v View) referenceHosts() []string {
	names := v.envHosts()
	listed := map[string]bool{}
	for _, name := range names {
		listed[name] = true
	}
	for _, name := range append(v.postgresHosts(), slices.Sorted(maps.Keys(v.Wanted.ClientFiles))...) {
		if !listed[name] && (v.hostView(name).Reachable() || !isFormerHost(v, name)) {
			names, listed[name] = append(names, name), true
		}
	}
	return names
}

// referenceKinds returns the kinds of files that -only accepts.
func referenceKinds() []string {
	var names []string
	for _, f := range []File{Conf, EnvFile, PatroniConf, VIPConf, PatronictlConf, Targets, otherClientConf} {
		names = append(names, string(f))
	}
	return names
}

// isClients reports whether f is a client's own configuration file, which contains its
// secrets.
func (f File) isClients() bool { return f == PatroniConf || f == VIPConf || f == PatronictlConf }

// endpointsIn returns the endpoints in a client's file.
func endpointsIn(f File, content []byte) ([]string, error) {
	switch f {
	case PatroniConf, PatronictlConf:
		return config.PatroniEndpoints(content)
	case VIPConf:
		return config.VIPManagerEndpoints(content)
	case otherClientConf:
		return clients.Endpoints(content), nil
	}
	env, err := config.ParseClientEnv(content)
	return env.Endpoints, err
}

// meets reports whether a file on a host lists any member of this cluster. Any other file
// belongs to a client of another cluster, and is not changed. On a host with a pending update,
// members that were removed by runs from this admin host count too, because the file may list
// no others.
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
		urls = append(urls, v.ClientURL(h.Name))
	}
	if slices.Contains(v.Admin.Debts, name) || isFormerHost(v, name) {
		for removed := range v.Admin.Removed {
			urls = append(urls, v.ClientURL(removed))
		}
	}
	return urls
}

// standing is the relation of a client's file to this cluster.
type standing int

const (
	absent     standing = iota // no file, or the host was not observed
	foreign                    // lists another cluster, or no endpoints
	neighbour                  // lists only the member on its own host; not changed
	overridden                 // an acceptable override lists this cluster; not changed
	editable                   // lists this cluster, and can be edited
	stubborn                   // lists or may list this cluster, but cannot be edited
)

// standingOf returns the standing of a client's file, and the reason if there is one.
func (v View) standingOf(a Refresh) (standing, error) {
	facts, err := v.facts(a.Host)
	if err != nil {
		return absent, nil //nolint:nilerr // another safeguard reports an unreachable host
	}
	if why := hiddenIn(a.Host, facts, append(slices.Clone(facts.Units[clientUnit(v, a)].EnvFiles), a.path())...); why != nil {
		return stubborn, why
	}
	f := facts.Files[a.path()]
	if o, found := overrideOf(v.hostView(a.Host), a.path()); found {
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
	case a.File == otherClientConf && !config.MeetsCluster(endpoints, v.knownURLs(a.Host)):
		return foreign, fmt.Errorf("%s lists no member of this cluster", a.path())
	case (v.byLoopback(a.Host, endpoints) || usesOwnMember(v, a, f.Content, endpoints)) && v.isMemberHost(a.Host) && !slices.Contains(a.Without, a.Host):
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

// byLoopback reports whether endpoints lists only the member on the client's own host, by a
// loopback address. That does not show which other members the client can reach, or whether it
// can use TLS, so such a list must be edited by hand.
func (v View) byLoopback(name string, endpoints []string) bool {
	port := fmt.Sprintf(":%d", v.Spec(name).ClientPort)
	return len(endpoints) > 0 && !slices.ContainsFunc(endpoints, func(e string) bool {
		return !isHostLocal(e) || isWildcard(e) || !strings.HasSuffix(e, port)
	})
}

// usesOwnMember reports whether etcd3.host names the member on Patroni's own host, as in
// Percona's guide. Patroni discovers the others from it.
func usesOwnMember(v View, a Refresh, content []byte, endpoints []string) bool {
	m, _ := v.At(a.Host)
	if a.File != PatroniConf || len(endpoints) != 1 || !v.listNames(endpoints, a.Host, m) {
		return false
	}
	p, err := config.ParsePatroni(content)
	return err == nil && p.OneHost
}

// hadMember reports whether the member on a's host is being removed, or was removed by a run
// from this admin host.
func (v View) hadMember(a Refresh) bool {
	_, removed := v.Admin.Removed[a.Host]
	return removed || slices.Contains(a.Without, a.Host)
}

// take reports whether a client's file must be updated, and adds the safeguards and warnings
// for it. A file that could not be read without root is assumed to belong to this cluster
// until a run reads it.
func (r *refreshment) take(v View, a Refresh) bool {
	switch s, why := v.standingOf(a); s {
	case foreign, overridden:
		r.warn(a.File, a.Host, fmt.Sprintf("%s on %s is not changed: %v", path.Base(a.path()), a.Host, why))
	case stubborn:
		r.needs = append(r.needs, referenceEditable(a))
		return isHidden(why)
	case editable:
		r.needs = append(r.needs, clientReaches(a, false))
		return true
	}
	return false
}

// refreshStep returns the step that edits a client's file. The step is refused if the host
// cannot connect to one of the members with the client's certificate.
func refreshStep(a Refresh) Step {
	return Step{ID: refreshSteps[a.File], Title: "update " + string(a.File), Host: a.Host, Act: a, Until: isFresh(a), Shake: true,
		Needs: []Safeguard{livingEndpoints(a), clientReaches(a, false)}}
}

func patronictlFiles(name string) []Refresh {
	return []Refresh{{Host: name, File: PatronictlConf, At: config.PatronictlPath}, {Host: name, File: PatronictlConf, At: config.PatronictlInfraPath}}
}

// patronictlRefreshment returns the updates of patronictl's own file on infra hosts. No reload
// is needed, because each command reads the file.
func (v View) patronictlRefreshment(c change) (r refreshment) {
	for _, name := range v.infraHosts() {
		for _, a := range patronictlFiles(name) {
			a.Without, a.With = c.without, c.with
			if r.take(v, a) {
				r.add(PatronictlConf, []string{name}, refreshStep(a))
			}
		}
	}
	return r
}

// --- safeguards ---

// membersReachable checks that the hosts with endpoint lists are reachable, because the lists
// have to be updated. It returns one safeguard for each host, so that each can be waived
// separately.
func membersReachable(v View, except ...string) []Safeguard {
	return hostsReachable(slices.DeleteFunc(v.referenceHosts(), func(h string) bool { return slices.Contains(except, h) }))
}

func hostsReachable(names []string) []Safeguard {
	var all []Safeguard
	for _, name := range names {
		all = append(all, waivable(Safeguard{Name: "references-reachable", Show: "ssh HOST true",
			Holds: func(v View) error {
				h, ok := v.Host(name)
				if ok && h.Reachable() {
					return nil
				}
				found, remedy := v.outOfReach(name)
				return &Refusal{Host: name, Found: found, Needed: "SSH access to every host that has an endpoint list",
					Hint: remedy + ", or add -waive=references-reachable:" + name}
			}}))
	}
	return all
}

// outOfReach returns the reason why a host cannot be used, and the remedy. A host that is only
// in the member list was never contacted.
func (v View) outOfReach(name string) (found, remedy string) {
	if h, tried := v.Host(name); h.lacksSudo {
		return h.Problem, sudoAdvice
	} else if tried {
		return name + " cannot be reached: " + h.Problem, h.accessAdvice("bring the host back")
	}
	return name + " is not in the inventory", "add it to the inventory"
}

// referenceEditable checks that a client's file can be read, and that its endpoints can be
// edited automatically.
func referenceEditable(a Refresh) Safeguard {
	return waivable(Safeguard{Name: "references-editable", Show: "less " + a.path(),
		Holds: func(v View) error {
			s, why := v.standingOf(a)
			switch {
			case s != stubborn:
				return nil
			case isHidden(why):
				return why
			}
			r := &Refusal{Host: a.Host, Found: why.Error(), Needed: "a list of endpoints that can be edited in place", Hint: "edit the endpoints by hand"}
			if o, found := overrideOf(v.hostView(a.Host), a.path()); found {
				r.Needed, r.Hint, r.Show = "an endpoint list that still has available voters after the change", o.advice(v, a), "systemctl cat "+clientUnit(v, a)
			}
			r.Hint += ", or add -waive=references-editable:" + a.Host
			return r
		}})
}

// ownEditable checks that a member's or etcdctl's file can be edited in place. After the
// membership change it would be too late to find out.
func ownEditable(a Refresh) Safeguard {
	return Safeguard{Name: "own-references", Show: "less " + a.path(),
		Holds: func(v View) error {
			h, _ := v.Host(a.Host)
			f := h.Facts.Files[a.path()]
			if !f.Exists || f.Problem != "" {
				return nil
			}
			if _, err := v.refresh(f.Content, a); err != nil && !errors.Is(err, config.ErrNoEndpoints) { // a file without endpoints is not changed
				return &Refusal{Host: a.Host, Found: fmt.Sprintf("%s: %v", a.path(), err), Needed: "a file that can be edited in place", Hint: "correct the file by hand, then run the same command again"}
			}
			return nil
		}}
}

// livingEndpoints checks that a new endpoint list has two live voters, or one if it lists only
// one voter.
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

// livingIn counts the live voters in endpoints, except those on the hosts in without.
func (v View) livingIn(endpoints, without []string) (n int) {
	for _, m := range v.LivingVoters() {
		if !slices.Contains(without, v.HostOf(m)) && config.MeetsCluster(endpoints, v.clientURLsOf(m)) {
			n++
		}
	}
	return n
}

// clientReaches checks that the live voters accept a client's certificate in a connection from
// the client's host. If strict is set, a connection that could not be tested fails the check.
func clientReaches(a Refresh, strict bool) Safeguard {
	return waivable(Safeguard{Name: "client-reaches", Show: "openssl s_client -connect HOST:2379 -CAfile CA -cert CERT -key KEY",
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
		}})
}

// tried returns the result of a test connection: a TLS handshake, or a plain connection if s
// has no CA.
func (h HostView) tried(s host.Handshake) (problem string, tried bool) {
	if s.CA == "" {
		problem, tried = h.Facts.Dials[s.Address]
		return problem, tried
	}
	problem, tried = h.Shakes[s]
	return problem, tried
}

// handshake returns the connection that a client would make to a member, according to its
// file. Without a CA, the connection does not use TLS.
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

// --- queries to hosts ---

// looksAt reports whether an observation with this scope includes a host.
func (s Scope) looksAt(name string, client bool) bool {
	return s.AllHosts && (!client || !s.NoClients) || s.Host == name || slices.Contains(s.Also, name)
}

// onlyClient reports whether a host is only a client of etcd: it has no member, is not in the
// inventory's group, and is not about to be added.
func onlyClient(v View, name string, scope Scope, last View) bool {
	if _, wanted := v.Wanted.Host(name); wanted || slices.Contains(scope.Subjects, name) {
		return false
	}
	if slices.ContainsFunc(last.Members, func(m Member) bool { return last.HostOf(m) == name }) {
		return false
	}
	return v.Wanted.IsClient(name)
}

// askClients adds the queries about a host's etcd clients to q. It returns the requested
// handshakes, and whether q queries any programs.
func askClients(q *host.Question, v View, spec inventory.Host, scope Scope, known HostView, last View) (shakes []host.Handshake, programs bool) {
	full := scope.AllHosts || known.Facts.Clock.IsZero()
	_, wanted := v.Wanted.Host(spec.Name)
	infra := slices.Contains(v.infraHosts(), spec.Name)
	if (infra || wanted) && !scope.subjectTools || slices.Contains(scope.Subjects, spec.Name) {
		if full || scope.Ports {
			q.Programs = append(q.Programs, config.EtcdctlPath)
		}
		if wanted && (full || scope.Ports) {
			q.Programs = append(q.Programs, toolPath(v, spec.Name, "etcdutl"))
		}
	}
	known.Name = spec.Name
	files := foundFiles(known)
	if infra {
		if !slices.Contains(q.Files, config.EnvPath) {
			q.Files, q.Dirs = append(q.Files, config.EnvPath), append(q.Dirs, config.ConfDir)
		}
		files = append(patronictlFiles(spec.Name), files...)
		q.Files = append(q.Files, config.PatronictlPath, config.PatronictlInfraPath)
		askTargets(q, v, scope, known, last)
	}
	askForClients(q, v, last, known, searchesClients(scope, known))
	if scope.Reach || scope.Shake && scope.Host == spec.Name {
		for _, a := range files {
			f, content := a.File, known.Facts.Files[a.path()]
			if !content.Exists || !last.meets(spec.Name, f, content.Content) {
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
		q.TLS = shakes
	}
	return shakes, len(q.Programs) > 0
}

// memberURLs returns the client URLs that an endpoint list may get.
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

// shaken merges the results of handshakes into the known results.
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
