package sop

import (
	"crypto/sha1"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// CreateCluster creates the cluster that the inventory describes.
//
// All hosts are inspected before the first change. A host has etcd if its unit is running, its
// data directory is not empty, or an available peer lists it. An unreachable host counts as
// having etcd, because it could come back. An existing etcd is replaced only if etcd_clean
// allows it, etcd_safeguard does not forbid it, and the user confirms.
type CreateCluster struct {
	// Clean and Safeguard override the inventory's settings unless they are nil.
	Clean, Safeguard *bool
	// Auth enables authentication in the new cluster, with the Site's password for root.
	Auth bool
	// Waive names the waived safeguards, as in the Runner. The cluster counts as complete
	// without unreachable hosts that are waived.
	Waive []string
	Token string // a new initial-cluster-token
	Stamp string // timestamp in the names of set-aside data
	// Since is when an interrupted run of this command began. A cluster whose token was
	// made in that second or later is the goal of Clean, and is not cleared again.
	// Site.ResumeCreate recognises that cluster exactly, and makes Since unnecessary.
	Since time.Time

	interrupted []creation // see Site.ResumeCreate
}

// String implements Procedure.
func (p CreateCluster) String() string {
	s := "createCluster" + overrides(p.Clean, p.Safeguard)
	if p.Auth {
		s += " -auth"
	}
	return s
}

func (p CreateCluster) traits() procedureTraits {
	return procedureTraits{changesVoters: inEveryView, createsWithoutAuth: !p.Auth}
}

// Asks implements ScopeWidener.
func (p CreateCluster) Asks(s *Scope) { s.Auth = s.Auth || p.Auth }

func overrides(clean, safeguard *bool) string {
	var s string
	if clean != nil {
		s += fmt.Sprintf(" -clean=%v", *clean)
	}
	if safeguard != nil {
		s += fmt.Sprintf(" -safeguard=%v", *safeguard)
	}
	return s
}

// Lossy implements Destructive.
func (p CreateCluster) Lossy() {}

// Plan implements Procedure.
func (p CreateCluster) Plan(v View) (Plan, error) {
	if len(v.Wanted.Hosts) == 0 {
		return Plan{}, refuse("inventory-sound", "", "add hosts to that group in the inventory", "group %s has no hosts", v.Wanted.Name)
	}
	plan := Plan{
		NoCluster: true,
		GiveUp:    "destroyCluster",
		Needs:     []Safeguard{inventorySound(), notKubeadm(), mayAdminister(), allReachable(), oneID(), noForeignMembers(), noAbsentPeers(), notMovedAway(len(p.interrupted) > 0 || !p.Since.IsZero()), clocksAgree(), caForCreate()},
	}
	for _, h := range v.reachableHosts() {
		plan.Needs = append(plan.Needs, installable(h.Name), portsFree(h.Name), noProxy(h.Name))
	}
	plan.Needs = append(plan.Needs, certificatesGiven(v.reachableNames()...), namesFree(v.reachableNames()...))
	plan.Needs = append(plan.Needs, foundingNeeds(v)...)
	plan.Warnings = slices.Concat(v.endingCA(), v.likelyMistakes(), layoutWarnings(v))
	token, rebuild, all := p.Token, false, allReachable()
	switch at := v.hostsWithEtcd(); {
	case len(at) == 0:
		if t, begun := v.tokenCutOff(); begun && !v.anyExisting() && !slices.Contains([]uint64{v.Admin.ClusterID, v.Admin.seen.Cluster}, expectedCluster(v, t)) {
			token = t
		}
	case p.Clean != nil && *p.Clean && !p.rebuilt(v) && (!v.cutOff() || !v.Exists() && wasInUse(v) || v.asDescribed() && v.anyExisting()): // a serving cluster may not be recorded on this admin host
		rebuild = true
	case v.asDescribed() && all.unwaived(all.Holds(v), p.Waive) == nil:
		if !v.cutOff() {
			if on, _ := v.authEnabled(); p.Auth && !on { // it may have clients by now
				return EnableAuth{}.Plan(v)
			}
			return Plan{}, nil
		}
		token, _ = v.tokenCutOff()
	case v.cutOff():
		token, _ = v.tokenCutOff()
	default:
		rebuild = true
	}
	if token != p.Token { // otherwise Clean would ask to destroy the cluster that was just completed
		other := p
		other.Token = token
		plan.Finishes = other
	}
	if rebuild {
		plan.Needs = append(plan.Needs, sameCluster(), noneSilent())
		err := mayReplace(v, p.Clean, p.Safeguard)
		if err != nil && v.membersHidden() == nil {
			return Plan{}, err
		}
		var r *Refusal
		if errors.As(err, &r) {
			// The existing etcd may be from an interrupted createCluster, which would be
			// resumed. A real run must be able to read the files that show this, or it is
			// refused.
			plan.Warnings = append(plan.Warnings, "without root, it is unknown whether the existing etcd may be replaced: "+plain(err))
			plan.Needs = append(plan.Needs, Safeguard{Name: r.Safeguard, Show: r.Show, Holds: View.membersHidden})
		}
		plan.Consent = v.consent("set aside", p.String())
		plan.Consent.Shown = append(plan.Consent.Shown, p.authForecast(v, rebuild)...)
		plan.GiveUp = "" // nothing is to be destroyed yet
		plan.Stages = append(plan.Stages, takeDown(v, p.Stamp)...)
		old := v
		v = withInstallations(v, member.Cluster{Vacate: true})
		for _, h := range v.reachableHosts() {
			if h.DataDir != old.Spec(h.Name).DataDir { // it is not set aside
				plan.Needs = append(plan.Needs, emptyOr(h.Name, h, dirEmpty(h.Name, h.DataDir)))
			}
		}
	}
	for _, h := range v.reachableHosts() {
		plan.Needs = append(plan.Needs, plainUnit(v, Install{Host: h.Name, State: config.StateNew, Token: token})...)
		for _, d := range dataDirs(h) {
			plan.Needs = append(plan.Needs, etcdDirectory(h.Name, d))
		}
		if hv, _ := v.Host(h.Name); rebuild || len(logOf(hv.Facts, h)) == 0 {
			plan.Needs = append(plan.Needs, roomForLog(h.Name))
		}
	}
	plan.Needs = append(plan.Needs, p.authNeeds(v, rebuild)...)
	plan.Warnings = slices.Concat(plan.Warnings, p.authForecast(v, rebuild), p.authWarnings(v))
	plan.Stages = append(plan.Stages, p.build(v, token)...)
	return plan.ifOpen(v), nil
}

// notMovedAway refuses to create a cluster on hosts without etcd while another cluster is
// recorded. That cluster may run on other hosts: the inventory may be an old copy, or may
// already list the next hosts.
//
// The exception is a cluster whose teardown ended before its record was deleted. Its hosts
// have set-aside data and no etcd.conf, as those of removed members do, but they keep their
// unit file. A package's unit stays in both cases, and then only a resumed run is exempt.
func notMovedAway(resumed bool) Safeguard {
	return waivable(Safeguard{Name: "moved-away", Show: "etcdctl member list, on the hosts of other copies of the inventory",
		Holds: func(v View) error {
			takenDown := !v.anyExisting() && slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool {
				facts := v.hostView(h.Name).Facts
				ownUnit := facts.Files[v.layout(h.Name).UnitPath()].Exists && facts.Units[v.unit(h.Name)].Load != "masked"
				return len(facts.Dirs[h.DataDir].Aside) > 0 && (ownUnit || resumed)
			})
			if v.Admin.ClusterID == 0 || len(v.hostsWithEtcd()) > 0 || takenDown {
				return nil
			}
			return &Refusal{Found: "none of these hosts has etcd, but cluster " + ID(v.Admin.ClusterID) + " is recorded for this inventory and may be running on other hosts",
				Needed: "no other cluster recorded for this inventory", Hint: "check that " + v.Inventory.Path + " lists that cluster's members. " +
					"If the record belongs to another inventory in the same directory, give each inventory its own directory. " +
					"If that cluster no longer exists, delete the record: destroyCluster"}
		}})
}

// roomForLog requires disk space for a new member's WAL. Data that is set aside first stays on
// the same disk, so it frees nothing.
func roomForLog(name string) Safeguard {
	return waivable(Safeguard{Name: "disk", Show: "df -h DATA",
		Holds: func(v View) error {
			spec := v.Spec(name)
			return v.hasRoom(name, map[string]int64{logHome(spec): walRoom}, "", "two WAL segments")
		}})
}

// rebuilt reports whether the existing cluster was created by this same command, either with
// this token or in an interrupted run.
func (p CreateCluster) rebuilt(v View) bool {
	if v.ClusterID() == expectedCluster(v, p.Token) {
		return true
	}
	token, ok := v.tokenCutOff()
	if !ok || v.ClusterID() != expectedCluster(v, token) {
		return false
	}
	made, _ := config.TokenTime(token)
	return slices.ContainsFunc(p.interrupted, func(c creation) bool { return c.made(token, v.ClusterID()) }) ||
		!p.Since.IsZero() && !made.Before(p.Since.Truncate(time.Second))
}

// build returns the stages that turn blank hosts into a cluster that is ready for use.
func (p CreateCluster) build(v View, token string) []Stage {
	id := expectedCluster(v, token)
	// Fix the hosts at planning time. A host that is unreachable in a later observation must
	// not count as done.
	hosts := v.reachableHosts()
	formed := formedAs(id, hosts)
	var certs []Step
	if v.layout(anyHost).TLS {
		certs = append(certs, Step{ID: StepMakeCA, Title: "create the CA", Act: MakeCA{}, Until: hasCA, Needs: []Safeguard{caForCreate()}})
	}
	var install, files, start, finish []Step
	for _, spec := range hosts {
		h := spec.Name
		conf := Install{Host: h, File: Conf, State: "new", Token: token, At: v.at(h, Conf)}
		certs = append(certs, certify(v, h)...)
		install = append(install, installEtcd(v, h)...)
		files = slices.Concat(files, prepare(v, h), v.provideFiles(h, v.foundingSettings(h), nil, formed), keepReplacedConf(v, h, either(formed, inPlace(conf))))
		files = append(files, Step{ID: StepWriteConfig, Title: "write etcd.conf", Host: h, Act: conf, Until: either(formed, inPlace(conf)), Together: true})
		files = append(append(files, unblockStart(v, h)...), reloadForStart(v, h)...)
		start = append(start, startUnit(v, h, installed(h), isBlankOr(h, id)))
		existing := Refresh{Host: h, File: Conf, At: v.at(h, Conf)}
		finish = append(finish, Step{ID: StepSetStateExisting, Title: "set initial-cluster-state to existing", Host: h, Act: existing, Until: All(formed, isFresh(existing)), Together: true})
		finish = append(finish, reloadEdited(v, h)...)
	}
	for i, n := 0, len(start); i < n; i++ {
		// Start all members in parallel: with Type=notify, each start blocks until there is a
		// quorum.
		start[i].Until = either(formed, start[i].Until)
		h := start[i].Host
		// Enable the units only after the start, so that a run abandoned earlier leaves
		// nothing that starts at boot.
		start = append(start, enable(v, h), Step{ID: StepWaitMember, Title: "wait until the member answers", Host: h, Until: either(formed, comesUp(h)), Patience: Starting, Etcd: true, Sees: &Glimpse{Unit: true}})
	}
	start = append(abreast(start), Step{ID: StepWaitCluster, Title: "wait until the cluster has formed", Until: All(formed, hasLeader), Patience: Starting, Etcd: true})
	for _, spec := range hosts {
		env := Refresh{Host: spec.Name, File: EnvFile}
		finish = append(finish, Step{ID: StepRefreshClientEnv, Title: "update etcdctl.sh", Host: spec.Name, Act: env, Until: isFresh(env), Together: true})
	}
	for _, name := range v.Wanted.InfraHosts {
		if _, member := v.Wanted.Host(name); !member {
			env := Refresh{Host: name, File: EnvFile}
			finish = append(finish, Step{ID: StepRefreshClientEnv, Title: "update etcdctl.sh", Host: name, Act: env, Until: owed(v, name, isFresh(env))})
		}
	}
	finish = append(abreast(finish), createTargets(v)...)
	stages := append([]Stage{
		{"install etcd", abreast(install)},
		{"issue certificates", certs},
		{"prepare the hosts", abreast(files)},
		{"start all members at once", start},
		{"update the configuration files", finish},
	}, p.authStages(v, formed)...)
	// Last of all: until the ID is recorded, a rerun resumes this creation.
	last := &stages[len(stages)-1]
	last.Steps = append(last.Steps, Step{ID: StepRecordClusterID, Title: "record the cluster ID", Act: Remember{}, Until: remembers(id)})
	return stages
}

func remembers(id uint64) Condition {
	return func(v View) error {
		if v.Admin.ClusterID != id {
			return fmt.Errorf("cluster ID %s is not recorded yet", ID(id))
		}
		if r := v.Admin.Restoring; id == 0 && r != nil && !r.Done {
			return errors.New("an unfinished restore is still recorded")
		}
		return nil
	}
}

func hasCA(v View) error {
	if v.Admin.CA == "" {
		return fmt.Errorf("there is no CA in files/pki")
	}
	return nil
}

// reachableHosts returns the inventory's reachable hosts. A run proceeds without an
// unreachable host only if that was explicitly waived.
func (v View) reachableHosts() []inventory.Host {
	return slices.DeleteFunc(slices.Clone(v.Wanted.Hosts), func(h inventory.Host) bool {
		hv, ok := v.Host(h.Name)
		return !ok || !hv.Reachable()
	})
}

func (v View) reachableNames() []string {
	var names []string
	for _, h := range v.reachableHosts() {
		names = append(names, h.Name)
	}
	return names
}

// formedAsWanted holds when exactly the inventory's hosts are voters and they answer. An
// unreachable host counts as a member and does not have to answer.
func formedAsWanted(v View) error { return formedOn(v, v.reachableHosts()) }

// formedAs holds when the cluster answers on the given hosts with the expected ID.
func formedAs(id uint64, hosts []inventory.Host) Condition {
	return func(v View) error {
		if v.ClusterID() != id {
			return fmt.Errorf("cluster %s does not answer yet", ID(id))
		}
		return formedOn(v, hosts)
	}
}

func formedOn(v View, hosts []inventory.Host) error {
	for _, h := range hosts {
		if err := answers(h.Name)(v); err != nil {
			return err
		}
		if err := votes(h.Name)(v); err != nil {
			return err
		}
	}
	if n := len(v.Members); n != len(v.Wanted.Hosts) {
		return fmt.Errorf("the cluster has %d members, but the inventory has %d hosts", n, len(v.Wanted.Hosts))
	}
	return nil
}

// asDescribed reports whether a healthy cluster exists that matches the inventory.
func (v View) asDescribed() bool {
	return formedAsWanted(v) == nil && hasLeader(v) == nil && len(v.Alarms()) == 0
}

// hostsWithEtcd returns the inventory's hosts that have etcd or may have it.
func (v View) hostsWithEtcd() []string {
	var at []string
	for _, h := range v.Wanted.Hosts {
		if v.hasEtcd(h.Name) {
			at = append(at, h.Name)
		}
	}
	return at
}

// hasEtcd reports whether a host has etcd or may have it. Checking only the port, as the
// original playbook does, would wipe a member that has crashed.
func (v View) hasEtcd(name string) bool {
	hv, ok := v.Host(name)
	if !ok || !hv.Reachable() {
		return true
	}
	if hv.Facts.Units[v.unit(name)].Runs() {
		return true
	}
	for _, d := range etcdDirs(v, name) {
		dir := hv.Facts.Dirs[d]
		if dir.WAL || dir.Problem != "" || len(contents(dir)) > 0 {
			return true
		}
	}
	if l := v.LookAt(name); l.Answers() {
		return true
	}
	_, listed := v.At(name)
	return listed || v.lacksData(name)
}

// lacksData reports whether a host is set up to start a member but has none of its data. The
// disk may be lost or not mounted. The files that createCluster wrote for a member that has
// not started yet do not count.
func (v View) lacksData(name string) bool {
	hv, _ := v.Host(name)
	c, err := v.installation(hv.Name).Configured()
	if err != nil || hv.Facts.Units[v.unit(name)].Enabled != "enabled" || len(logOf(hv.Facts, v.Spec(name))) > 0 {
		return false
	}
	own := slices.ContainsFunc(c.Initial, func(p config.Peer) bool { return v.HostOf(Member{PeerURLs: []string{p.URL}}) == name })
	return own && (c.State == config.StateExisting || !config.IsToken(c.Token))
}

// cutOff reports whether everything on the hosts comes from one interrupted createCluster of
// this inventory. All hosts must have the same token and the IDs that derive from it, and the
// creation must be unfinished.
func (v View) cutOff() bool {
	token, ok := v.tokenCutOff()
	if !ok {
		return false
	}
	id := expectedCluster(v, token)
	existed := v.anyExisting()
	for _, h := range v.Wanted.Hosts {
		hv, ok := v.Host(h.Name)
		if !ok || !hv.Reachable() {
			return false
		}
		if existed && !hv.Facts.Dirs[h.DataDir].WAL && (h.WALDir == "" || !hv.Facts.Dirs[h.WALDir].WAL) {
			return false // the creation had completed, and this host has since lost its data
		}
		for _, path := range dataDirs(h) {
			d := hv.Facts.Dirs[path]
			if len(contents(d)) == 0 {
				continue
			}
			if !d.WAL {
				if path == h.DataDir && h.WALDir != "" {
					continue
				}
				if onlyBegun(contents(d)) {
					continue
				}
				return false
			}
			who, err := Identify(d.WALHead)
			if err != nil || who.Cluster != id || who.Member != expectedMember(v.PeerURL(h.Name), token) {
				return false
			}
		}
		if l := v.LookAt(h.Name); l.Answers() && l.ClusterID != id {
			return false
		}
	}
	return v.Admin.ClusterID != id
}

// membersHidden returns an error if a file that cutOff depends on could not be read, and nil
// otherwise.
func (v View) membersHidden() error {
	for _, h := range v.Wanted.Hosts {
		if why := v.hiddenOn(h.Name, append(dataDirs(h), v.layout(h.Name).Conf)...); why != nil {
			return why
		}
	}
	return nil
}

// onlyBegun reports whether a directory holds only what etcd creates before its WAL exists.
// etcd first creates member/ and snap/, and starts the WAL in wal.tmp next to its final
// location.
func onlyBegun(entries []string) bool {
	return slices.Equal(entries, []string{"member"}) || slices.Equal(entries, []string{"wal.tmp"})
}

// tokenCutOff returns the token that every etcd.conf of an interrupted createCluster has.
// Hosts that the run had not reached have no etcd.conf.
func (v View) tokenCutOff() (string, bool) {
	var token string
	for _, h := range v.Wanted.Hosts {
		hv, ok := v.Host(h.Name)
		if !ok || !hv.Reachable() {
			return "", false
		}
		f := hv.Facts.Files[v.layout(h.Name).Conf]
		if !f.Exists {
			continue
		}
		c, err := v.installation(hv.Name).Configured()
		if err != nil || !config.IsToken(c.Token) || len(c.Initial) != len(v.Wanted.Hosts) {
			return "", false
		}
		for _, p := range c.Initial {
			if !slices.ContainsFunc(v.Wanted.Hosts, func(other inventory.Host) bool { return v.PeerURL(other.Name) == p.URL }) {
				return "", false
			}
		}
		if token != "" && c.Token != token {
			return "", false
		}
		token = c.Token
	}
	return token, token != ""
}

// anyExisting reports whether any host has the etcd.conf of a member that has already joined
// or bootstrapped a cluster.
func (v View) anyExisting() bool {
	return slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool {
		hv, _ := v.Host(h.Name)
		c, err := v.installation(hv.Name).Configured()
		return err == nil && c.State == "existing"
	})
}

// expectedMember returns the ID that etcd assigns to a member of a new cluster: the first 8
// bytes of the SHA-1 of its peer URL and the token (server/etcdserver/api/membership,
// computeMemberID).
func expectedMember(peerURL, token string) uint64 {
	sum := sha1.Sum([]byte(peerURL + token))
	return binary.BigEndian.Uint64(sum[:8])
}

// expectedCluster returns the ID of a new cluster: the same hash over its members' IDs
// (RaftCluster.genID). The same token on the same hosts gives the same cluster ID, so every
// creation uses a new token.
func expectedCluster(v View, token string) uint64 {
	var ids []uint64
	for _, h := range v.Wanted.Hosts {
		ids = append(ids, expectedMember(v.PeerURL(h.Name), token))
	}
	slices.Sort(ids)
	b := make([]byte, 0, 8*len(ids))
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	sum := sha1.Sum(b)
	return binary.BigEndian.Uint64(sum[:8])
}

// likelyMistakes returns the inventory's warnings, which affect a new cluster. An existing
// cluster keeps running as it is, and status reports the warnings for it.
func (v View) likelyMistakes() []string {
	var all []string
	for _, f := range v.Inventory.Warnings {
		if f.Level == inventory.Warning {
			all = append(all, fmt.Sprintf("inventory, line %d: %s (%s)", f.Line, f.Text, f.Fix))
		}
	}
	return all
}

// endingCA warns if the CA expires soon, because the new cluster's certificates expire with
// it.
func (v View) endingCA() []string {
	ends := pki.NotAfter(v.Admin.Signer)
	if v.Admin.Signer == nil || !v.layout(anyHost).TLS || ends.Sub(v.Taken) >= certificatesLast {
		return nil
	}
	return []string{fmt.Sprintf("the CA expires at %s, and the new certificates expire with it; once the cluster is running, "+
		"rotate the CA: rotateCerts -ca=trust", ends.Format(time.RFC3339))}
}

// caForCreate allows a CA to be created only if no host has one. Otherwise the CA in files/pki
// must be the one that the members use.
func caForCreate() Safeguard {
	return Safeguard{Name: "ca", Show: "ls files/pki/ca; ls /etc/etcd /etc/pki",
		Holds: func(v View) error {
			if !v.layout(anyHost).TLS {
				return nil
			}
			if v.Admin.CAProblem != "" {
				return &Refusal{Found: v.Admin.CAProblem, Needed: "a valid CA in files/pki, or none at all",
					Hint: "correct the files, or copy files/pki from the admin host that created the CA"}
			}
			if ends := pki.NotAfter(v.Admin.Signer); v.Admin.Signer != nil && !v.Taken.Before(ends) {
				return &Refusal{Found: "the CA in files/pki expired at " + ends.Format(time.RFC3339) + ", and all certificates expired with it", Needed: "a CA that has not expired",
					Hint: "renew it with its existing key: rotateCerts -ca=renew; status then shows how to install it on existing members"}
			}
			onHost := sameCAOn
			if v.Admin.CA == "" {
				onHost = noCAOn
			}
			var hidden error
			for _, h := range v.Wanted.Hosts {
				if err := onHost(v, h.Name); isHidden(err) {
					hidden = err
				} else if err != nil {
					return err
				}
			}
			return hidden
		}}
}

// noCAOn checks that a host has no CA certificate yet, so that a CA may be created. Pigsty
// installs its CA on all hosts, with or without etcd, and Patroni uses it to connect to etcd.
func noCAOn(v View, name string) error {
	hv, _ := v.Host(name)
	for _, path := range []string{v.layout(name).CA, config.InfraCAPath} {
		if err := v.hiddenOn(name, path); err != nil {
			return err
		}
		if hv.Facts.Files[path].Exists {
			return &Refusal{Host: name, Found: "the host has the CA certificate " + path + ", but there is no CA in files/pki", Needed: "the CA that signed this host's certificates",
				Hint: "copy files/pki from the admin host that set up this host. If the CA is permanently lost, move " + path + " away on every host; createCluster then " +
					"creates a new CA, which all clients must trust"}
		}
	}
	return nil
}

// portsFree requires that no process other than the host's own etcd listens on etcd's ports.
func portsFree(name string) Safeguard {
	return Safeguard{Name: "ports-free", Show: "ss -ltnp",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			if facts.Units[v.unit(name)].Runs() {
				return nil
			}
			spec := v.Spec(name)
			for _, port := range []int{spec.ClientPort, spec.PeerPort} {
				if by, taken := facts.Ports[port]; taken {
					return &Refusal{Host: name, Found: fmt.Sprintf("port %d is in use by %s (address already in use), and %s is not running", port, by, v.unit(name)), Needed: "free client and peer ports", Hint: "stop the process that listens on the port"}
				}
			}
			return nil
		}}
}

// isBlankOr requires, before a member of a new cluster starts, that its data directory is
// empty or holds data of this same cluster.
func isBlankOr(name string, id uint64) Safeguard {
	return Safeguard{Name: "blank-host", Show: "ls -A DATA",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			if err := hiddenIn(name, facts, dataDirs(v.Spec(name))...); err != nil {
				return err
			}
			for _, path := range dataDirs(v.Spec(name)) {
				d := facts.Dirs[path]
				if len(contents(d)) == 0 || !d.WAL && onlyBegun(contents(d)) {
					continue
				}
				if who, err := Identify(d.WALHead); err == nil && who.Cluster == id {
					continue
				}
				return &Refusal{Host: name, Found: path + " contains data that does not belong to the new cluster", Needed: "an empty data directory",
					Hint: "move the contents elsewhere, then run the same command again"}
			}
			return nil
		}}
}
