package sop

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Restore builds a new cluster on the inventory's hosts from a snapshot.
//
// The cluster has a new token and so a new ID, which keeps old members from joining it.
// The old members are stopped and their data is set aside on every host before the new
// members start, together and from the same file. The revision is bumped far above any
// that the old cluster can have reached and is marked as compacted, so that clients that
// watch from an old revision have to read the keys again.
//
// A record on the admin host lets a rerun resume with the same token. A member's data is
// restored atomically, so each host shows how far the restore got.
type Restore struct {
	File     string // absolute path
	Snapshot Saved  // result of the verification
	Problem  string // why the snapshot cannot be used; empty if it can
	// Denied is why our user could not log in after the restore, which brings back the
	// snapshot's users and passwords; empty if it could.
	Denied string
	// Again repeats the restore of a snapshot that was already restored here.
	Again bool
	// Since is when this run began, or the interrupted run that it resumes.
	Since time.Time
	Token string // a new initial-cluster-token
	Stamp string // timestamp in the names of data that is set aside
}

// Bump is added to the newest revision of a snapshot, several times if the cluster had
// been restored before. A cluster with a thousand writes per second needs eleven days for
// that many revisions.
const Bump = 1_000_000_000

// String implements Procedure.
func (p Restore) String() string {
	s := "restore " + p.File
	if p.Again {
		s += " -again"
	}
	return s
}

func (p Restore) traits() procedureTraits {
	return procedureTraits{recovers: true, restores: true, changesVoters: func(v View) bool {
		return len(p.former(v)) > 0 || len(p.Snapshot.PeerURLs) != len(v.Wanted.Hosts)
	}}
}

// Lossy implements Destructive.
func (p Restore) Lossy() {}

// Plan implements Procedure.
func (p Restore) Plan(v View) (Plan, error) {
	if err := p.Unsound(); err != nil {
		return Plan{}, err
	}
	if len(v.Wanted.Hosts) == 0 {
		return Plan{}, refuse("inventory-sound", "", "add hosts to that group in the inventory", "group %s has no hosts", v.Wanted.Name)
	}
	v = withInstallations(v, member.Cluster{Relocate: true})
	note := p.note(v)
	if note.Done && note.made(v) {
		return Plan{Warnings: []string{fmt.Sprintf("this snapshot has already been restored (started %s); "+
			"to restore it again and set aside everything written since: -again", note.Began.UTC().Format("2006-01-02 15:04:05 MST"))}}, nil
	}
	goesOn := ""
	if note.made(v) {
		goesOn = fmt.Sprintf("this run only finishes the restore that started %s: the cluster is running, "+
			"and data written since then is kept; to restore the snapshot again and set that data aside: -again", note.Began.UTC().Format("2006-01-02 15:04:05 MST"))
	}
	plan := Plan{
		NoCluster: true,
		GiveUp:    "destroyCluster",
		Stamp:     note.Stamp,
		Needs: []Safeguard{inventorySound(), notKubeadm(), p.sameCluster(note), allReachable(), enoughHosts(), noLivingQuorum(note), p.noneElsewhere(note), mayAdminister(), p.admits(), clocksAgree(),
			caForCreate(), p.versions(), p.quota(note)},
		Warnings: slices.Concat([]string{note.lost()}, told(goesOn), p.unpacking(), told(v.asItWas()), layoutWarnings(v), v.endingCA(), p.unknownLeaders(v), p.references(v, note).warnings()),
	}
	for _, h := range v.reachableHosts() {
		plan.Needs = append(plan.Needs, installable(h.Name), p.restorable(h.Name), p.roomToRestore(h.Name, note), portsFree(h.Name), noProxy(h.Name))
	}
	plan.Needs = append(plan.Needs, certificatesGiven(v.reachableNames()...), namesFree(v.reachableNames()...))
	plan.Needs = append(plan.Needs, note.settingsNeeds(v)...)
	if p.Snapshot.NoChecksum {
		plan.Needs = append([]Safeguard{p.hasChecksum()}, plan.Needs...)
	}
	if p.namesLeaders(v) {
		plan.Needs = append(plan.Needs, p.nobodyOvertaken(note))
	}
	if plan.Consent = p.consent(v, note); plan.Consent != nil {
		plan.GiveUp = "" // destroyCluster would affect the old cluster's data, which must be kept
	}
	noted := note
	noted.Done, noted.Ended = true, v.Taken
	plan.Stages = slices.Concat(
		[]Stage{{"record which snapshot is being restored", []Step{{ID: StepBeginRestore, Title: "record which snapshot is being restored", Act: NoteRestore{note}, Until: isNoted(note)}}}},
		p.fence(v, note),
		p.bring(v, note),
		p.start(v, note),
		[]Stage{{"clean up", append(clearWork(v, note), Step{ID: StepFinishRestore, Title: "record that the restore is complete", Act: NoteRestore{noted}, Until: isNoted(noted)})}},
	)
	return plan.ifOpen(v), nil
}

// told returns s as a list of warnings, or nil if s is empty.
func told(s string) []string {
	if s == "" {
		return nil
	}
	return []string{s}
}

// asItWas returns a hint if no member responds but a quorum of the members still have their
// data. The cluster then only has to be started, not restored or created again.
func (v View) asItWas() string {
	if v.Exists() {
		return ""
	}
	at := map[uint64][]string{}
	for _, h := range v.reachableHosts() {
		hv, _ := v.Host(h.Name)
		if _, err := v.installation(hv.Name).Configured(); err != nil || hv.Facts.Units[v.unit(h.Name)].Active == "active" {
			continue // it cannot be started, or may be serving but unreachable from here
		}
		if who, err := Identify(logOf(hv.Facts, h)); err == nil {
			at[who.Cluster] = append(at[who.Cluster], h.Name)
		}
	}
	for _, hosts := range at {
		if len(hosts) >= Quorum(len(v.Wanted.Hosts)) {
			return fmt.Sprintf("the members on %s have their data and form a quorum, so starting them brings the cluster back: "+
				"systemctl enable --now --no-block %s; if one does not start, see: journalctl -u %s",
				strings.Join(hosts, ", "), v.unit(anyHost), v.unit(anyHost))
		}
	}
	return ""
}

// elsewhere returns a hint that the recorded cluster may be on other hosts, if none of the
// inventory's hosts has it.
func (v View) elsewhere() string {
	if v.Admin.ClusterID == 0 || v.Exists() || len(v.hostsWithEtcd()) > 0 {
		return ""
	}
	return "cluster " + ID(v.Admin.ClusterID) + " is recorded for this inventory but is not on these hosts: " +
		"add the hosts of its current members to the inventory"
}

// Unsound returns a Refusal if the file is not a valid snapshot.
func (p Restore) Unsound() error {
	if p.Problem == "" {
		return nil
	}
	r := refuse("snapshot-sound", "", "use another snapshot, or another copy of this one", "%s", p.Problem)
	r.Show = shell.Sprintf("ls -l %s; etcdutl snapshot status %s", p.File, p.File)
	r.Needed = "a complete snapshot saved by etcdrill or etcdctl, or a copy of member/snap/db; either may be compressed with gzip"
	return r
}

// note returns the record of this restore. If the run resumes an earlier restore, it returns
// the existing record.
func (p Restore) note(v View) Restoring {
	if r := v.Admin.Restoring; r != nil && r.SHA256 == p.Snapshot.SHA256 && r.isOf(v) && !(p.Again && (r.Done || !r.Again && r.made(v)) && r.last().Before(p.Since.Truncate(time.Second))) {
		return *r
	}
	own := v.ownClusters()
	note := Restoring{SHA256: p.Snapshot.SHA256, Revision: p.Snapshot.Revision, Taken: p.Snapshot.Taken, Token: p.Token, Stamp: p.Stamp, Began: p.Since, Again: p.Again, Former: own}
	// The snapshot contains all surviving data only if no other cluster has replaced that one
	// since, and the data has not been written to again.
	note.Survivor = p.Snapshot.Survivor && !p.Snapshot.Behind && v.untouchedSince(p.Snapshot.Taken) && !slices.ContainsFunc(append(v.presentClusters(), v.Admin.ClusterID), func(id uint64) bool { return id != 0 && id != p.Snapshot.ClusterID })
	note.Newest, note.Where = v.newestRevision()
	seen := note.Newest
	if r := v.Admin.Restoring; r != nil { // no member may be left to report the revisions since that restore
		raised := r.Revision + r.bump()
		seen = max(seen, raised+Bump-1)
		if note.Newest >= raised {
			note.Skipped = max(0, raised-max(r.Revision, note.Revision)) + max(0, r.Revision-note.Revision)/Bump*Bump // earlier restores bumped the revision too
		}
	}
	note.Bump = Bump * (1 + max(0, seen-note.Revision)/Bump)
	if id := p.Snapshot.ClusterID; id != 0 && !slices.Contains(own, id) {
		note.Former = append(slices.Clone(own), id)
	}
	note.recordSettings(v)
	note.Code = v.consent("", p.String()).Code
	return note
}

// isOf reports whether the hosts have only the clusters that this restore replaces or has
// created. The record of an abandoned restore does not apply to a cluster that was created
// later.
func (r Restoring) isOf(v View) bool {
	id := expectedCluster(v, r.Token)
	if r.Done && !r.made(v) || !r.Done && r.outlived(v) {
		return false
	}
	return !slices.ContainsFunc(v.presentClusters(), func(other uint64) bool { return other != id && !slices.Contains(r.Former, other) })
}

// outlived reports whether the new cluster has served clients, and a host has lost its
// member's data since. That data must not be restored again: a member that returns without the
// entries that it acknowledged and the votes that it cast corrupts the cluster.
func (r Restoring) outlived(v View) bool {
	served := v.ClusterID() == expectedCluster(v, r.Token)
	for _, h := range v.reachableHosts() {
		hv, _ := v.Host(h.Name)
		c, err := v.installation(hv.Name).Configured()
		served = served || err == nil && c.Token == r.Token // written only after all hosts had their data
	}
	return served && slices.ContainsFunc(v.reachableHosts(), func(h inventory.Host) bool {
		hv, _ := v.Host(h.Name)
		if who, err := Identify(logOf(hv.Facts, h)); err == nil && slices.Contains(r.Former, who.Cluster) {
			return false // it was unreachable until now, and never got the new data
		}
		err := r.restoredOn(v, h)(v)
		return err != nil && !isHidden(err)
	})
}

// made reports whether the running cluster is the one that this restore creates, and has a
// quorum.
func (r Restoring) made(v View) bool {
	return v.ClusterID() == expectedCluster(v, r.Token) && v.Votes().HasQuorum()
}

// isNoted holds when this restore is recorded.
func isNoted(r Restoring) Condition {
	return func(v View) error {
		if n := v.Admin.Restoring; n == nil || n.Token != r.Token || r.Done && !n.Done {
			return errors.New("the restore is not recorded yet")
		}
		return nil
	}
}

// ownClusters returns the IDs that this inventory's cluster is known to have or to have had:
// those of the responding members and of the data on the hosts, the recorded ID, and the IDs
// of the clusters that it was restored from.
func (v View) ownClusters() []uint64 {
	ids := append(v.presentClusters(), v.Admin.ClusterID)
	if r := v.Admin.Restoring; r != nil && (slices.Contains(ids, expectedCluster(v, r.Token)) || !r.Done && r.isOf(v)) {
		ids = append(ids, r.Former...)
	}
	return sortedIDs(ids)
}

// presentClusters returns the cluster IDs of the responding members and of the data on the
// hosts.
func (v View) presentClusters() []uint64 {
	ids := []uint64{v.ClusterID()}
	for _, h := range v.Wanted.Hosts {
		hv, _ := v.Host(h.Name)
		if who, err := Identify(logOf(hv.Facts, h)); err == nil {
			ids = append(ids, who.Cluster)
		}
	}
	return sortedIDs(ids)
}

func sortedIDs(ids []uint64) []uint64 {
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id uint64) bool { return id == 0 })
}

// untouchedSince reports whether the inventory's hosts have member data, none of which was
// written after t. The time t is by the admin host's clock.
func (v View) untouchedSince(t time.Time) bool {
	found := false
	for _, h := range v.Wanted.Hosts {
		hv, _ := v.Host(h.Name)
		for _, d := range dataDirs(h) {
			written := hv.Facts.Dirs[d].Changed
			if written.After(t.Add(hv.Skew)) {
				return false
			}
			found = found || !written.IsZero()
		}
	}
	return found
}

// newestRevision returns the newest revision that any member reports, with or without a
// quorum, and that member's host.
func (v View) newestRevision() (newest int64, where string) {
	for _, l := range v.Looks {
		if l.Answers() && l.Revision > newest {
			newest, where = l.Revision, l.Host
		}
	}
	return newest, where
}

// consent returns the confirmation that describes what is lost, or nil if no data remains to
// be set aside. The code is the same in all runs of one restore.
func (p Restore) consent(v View, note Restoring) *Consent {
	if !slices.ContainsFunc(v.reachableHosts(), func(h inventory.Host) bool { return v.hasEtcd(h.Name) && note.restoredOn(v, h)(v) != nil }) {
		return nil
	}
	c := v.consent("set aside the remaining data of this cluster, and restore a snapshot", p.String())
	c.Code = note.Code
	s := p.Snapshot
	taken := "unknown: the snapshot has no .json record"
	if !s.Taken.IsZero() {
		taken = fmt.Sprintf("%s, from %s of cluster %s", s.Taken.UTC().Format("2006-01-02 15:04:05 MST"), s.From, ID(s.ClusterID))
	}
	c.Shown = append(c.Shown, "snapshot: "+p.File, "taken: "+taken, fmt.Sprintf("revision: %d, %d keys, %s, sha256 %s", s.Revision, s.Keys, Bytes(s.Bytes), s.SHA256[:12]), "lost: "+note.lost())
	return c
}

// --- the stages ---

// fence returns the stages that stop the old members on every host, and then set aside
// everything that they could restart with. They skip a host that already has its new data.
func (p Restore) fence(v View, note Restoring) []Stage {
	var stages []Stage
	if v.Votes().HasQuorum() && !note.made(v) { // living-quorum was waived; save a snapshot anyway
		stages = saveFirst(v, time.Time{})
	}
	var stop, aside []Step
	for _, spec := range v.reachableHosts() {
		h, done := spec.Name, note.restoredOn(v, spec)
		for _, s := range []Step{
			disableUnit(v, h),
			stopUnit(v, h),
		} {
			s.Until = either(done, s.Until)
			stop = append(stop, s)
		}
		steps := removeOldConf(v, h)
		for _, d := range dataDirs(spec) {
			gone := dirEmpty(h, d)
			if d == spec.WALDir { // the new WAL is written first; if the data did not follow, both are created again
				gone = either(note.logOn(v, spec), gone)
			}
			steps = append(steps, Step{ID: StepSetAsideData, Title: "set aside " + d, Host: h, Act: On{h, host.SetAside{Path: d, Stamp: note.Stamp}}, Until: gone, Needs: []Safeguard{isStopped(h)}})
		}
		for _, s := range steps {
			s.Until = either(done, s.Until)
			aside = append(aside, s)
		}
	}
	return append(stages, Stage{"stop every old member", stop}, Stage{"set the old data aside", aside})
}

// bring returns the stages that put everything that a member needs on each host, and restore
// its data there.
func (p Restore) bring(v View, note Restoring) []Stage {
	var install, certs, files, sent, data []Step
	if v.layout(anyHost).TLS {
		certs = append(certs, Step{ID: StepMakeCA, Title: "create the CA", Act: MakeCA{}, Until: hasCA, Needs: []Safeguard{caForCreate()}})
	}
	for _, spec := range v.reachableHosts() {
		h, done := spec.Name, note.restoredOn(v, spec)
		install = append(install, installEtcd(v, h)...)
		install = append(install, p.installUtility(v, h, done)...)
		files = append(files, append(certify(v, h), prepare(v, h)...)...)
		files = append(files, v.provideFiles(h, note.settingsOf(v, h), note.SettingsFrom, done)...)
		if p.Snapshot.Auth && v.rootSecret() != "" {
			files = append(files, loginSteps(v, h)...)
		}
		for _, d := range dataDirs(spec) {
			work := Step{ID: StepMakeDir, Title: "create " + note.work(d), Host: h, Act: On{h, host.MakeDir{Path: note.work(d), Owner: "root", Group: "root", Mode: 0o700}}, Until: either(done, dirThere(h, note.work(d)))}
			sent = append(sent, work)
		}
		put := host.PutFile{From: p.File, Path: path.Join(note.work(spec.DataDir), note.copyName()), SHA256: p.Snapshot.FileSHA}
		member := p.dataOf(v, spec, note, put.Path)
		restore := Step{ID: StepRestoreData, Title: "restore the data", Host: h, Act: On{h, member}, Until: done, Patience: Saving,
			Needs: []Safeguard{isStopped(h), p.versions(), emptyOr(h, spec, done)}}
		if restoredOnAdmin(v, h) {
			restore.Act = buildData{h, put, member}
		} else {
			sent = append(sent, Step{ID: StepSendSnapshot, Title: "send the snapshot", Host: h, Act: On{h, put}, Until: either(done, hasCopy(h, put.Path)), Patience: Saving})
			restore.Needs = slices.Insert(restore.Needs, 2, hasUtility(h))
		}
		data = append(data, restore)
	}
	return []Stage{{"install etcd", install}, {"issue certificates", certs}, {"prepare the hosts", files}, {"copy the snapshot to the hosts", sent}, {"restore the data", data}}
}

func (p Restore) dataOf(v View, spec inventory.Host, note Restoring, snapshot string) host.RestoreData {
	kept := dataDirectory(v, spec.Name, spec.DataDir)
	a := host.RestoreData{
		Program: toolPath(v, spec.Name, "etcdutl"), Snapshot: snapshot, Work: note.work(spec.DataDir), DataDir: spec.DataDir, WALDir: config.LogIn(spec.WALDir),
		Name: v.MemberName(spec.Name), PeerURL: v.PeerURL(spec.Name), Token: note.Token, Bump: note.bump(),
		Owner: kept.Owner, Group: kept.Group,
	}
	if spec.WALDir != "" {
		a.WALWork = note.work(spec.WALDir)
	}
	var initial []string
	for _, h := range v.Wanted.Hosts {
		initial = append(initial, v.MemberName(h.Name)+"="+v.PeerURL(h.Name))
	}
	a.Initial = strings.Join(initial, ",")
	return a
}

// start returns the stages that configure the members, now that each has its data, and start
// them together. A member that was started without its data would create an empty cluster.
func (p Restore) start(v View, note Restoring) []Stage {
	id := expectedCluster(v, note.Token)
	hosts := v.reachableHosts()
	formed := formedAs(id, hosts)
	risen := func(v View) error {
		for _, m := range v.LivingVoters() {
			if l := v.LookOf(m.ID); l.Revision < note.Revision+note.bump() {
				return fmt.Errorf("the member on %s is at revision %d; expected the snapshot's revision %d, bumped by %d", v.HostOf(m), l.Revision, note.Revision, note.bump())
			}
		}
		return nil
	}
	var files, start, enables, finish []Step
	for _, spec := range hosts {
		h := spec.Name
		done := func(now View) error { return note.restoredOn(v, now.Spec(h))(now) } // where the configuration will say
		conf := Install{Host: h, File: Conf, State: "new", Token: note.Token, At: v.at(h, Conf)}
		files = append(files, Step{ID: StepWriteConfig, Title: "write etcd.conf", Host: h, Act: conf, Until: either(formed, inPlace(conf)), Needs: []Safeguard{isRestored(h, done)}})
		files = append(append(files, unblockStart(v, h)...), reloadForStart(v, h)...)
		enables = append(enables, enable(v, h))
		s := startUnit(v, h, installed(h), isRestored(h, done))
		s.Until = either(formed, s.Until)
		if p.namesLeaders(v) { // there may have been a failover since the plan was made
			s.Needs, s.Also = append(s.Needs, p.nobodyOvertaken(note)), v.postgresHosts()
		}
		start = append(start, s)
		existing := Refresh{Host: h, File: Conf, At: v.at(h, Conf)}
		finish = append(finish, Step{ID: StepSetStateExisting, Title: "set initial-cluster-state to existing", Host: h, Act: existing, Until: All(formed, isFresh(existing))})
		finish = append(finish, reloadEdited(v, h)...)
	}
	start = append(start, enables...) // enable last, or a reboot would start a member whose start was refused
	start = append(start, Step{ID: StepWaitCluster, Title: "wait until the cluster has formed", Until: All(formed, hasLeader, risen), Patience: Starting, Etcd: true})
	finish = append(finish, Step{ID: StepRecordClusterID, Title: "record the cluster ID", Act: Remember{}, Until: remembers(id)})
	return []Stage{
		{"configure the members", files},
		{"start all members at once", start},
		{"update the configuration files", finish},
		{"update the endpoint lists", p.references(v, note).steps()},
	}
}

// references returns the updates of the clients' endpoint lists. Their safeguards are checked
// at each step rather than in advance, because PostgreSQL is unhealthy while etcd is down.
func (p Restore) references(v View, note Restoring) refreshment {
	return v.founded(note.Token).refreshmentOf(change{without: p.former(v)})
}

// former returns the hosts that had a member when the snapshot was taken, and will have none.
func (p Restore) former(v View) []string {
	var names []string
	for _, u := range p.Snapshot.PeerURLs {
		if name := v.HostOf(Member{PeerURLs: []string{u}}); !slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return h.Name == name }) {
			names = append(names, name)
		}
	}
	return names
}

// founded returns v with the members that a new cluster on the inventory's hosts will have. It
// is for planning steps before those members exist.
func (v View) founded(token string) View {
	v.Members = nil
	for _, h := range v.Wanted.Hosts {
		v.Members = append(v.Members, Member{ID: expectedMember(v.PeerURL(h.Name), token), Name: v.MemberName(h.Name),
			PeerURLs: []string{v.PeerURL(h.Name)}, ClientURLs: []string{v.ClientURL(h.Name)}})
	}
	slices.SortFunc(v.Members, byID)
	return v
}

// clearWork returns the steps that delete the restore's temporary files.
func clearWork(v View, note Restoring) []Step {
	var steps []Step
	for _, spec := range v.reachableHosts() {
		for _, d := range dataDirs(spec) {
			work := note.work(d)
			steps = append(steps, Step{ID: StepDeleteWorkDir, Title: "delete the copy in " + work, Host: spec.Name, Act: On{spec.Name, host.Delete{Path: work}}, Until: dirGone(spec.Name, work)})
		}
	}
	return steps
}

// --- conditions ---

// restoredOn holds when a host has the complete data of its member of the new cluster.
func (r Restoring) restoredOn(v View, spec inventory.Host) Condition {
	return All(r.logOn(v, spec), func(v View) error {
		if hv, _ := v.Host(spec.Name); !slices.Contains(hv.Facts.Dirs[spec.DataDir].Entries, "member") {
			return fmt.Errorf("%s on %s has the member's WAL but not its database", spec.DataDir, spec.Name)
		}
		return nil
	})
}

// logOn holds when a host has the WAL of its member of the new cluster.
func (r Restoring) logOn(v View, spec inventory.Host) Condition {
	want := Identity{Member: expectedMember(v.PeerURL(spec.Name), r.Token), Cluster: expectedCluster(v, r.Token)}
	return func(v View) error {
		facts, err := v.facts(spec.Name)
		if err != nil {
			return err
		}
		if err := hiddenIn(spec.Name, facts, dataDirs(spec)...); err != nil {
			return err
		}
		if who, err := Identify(logOf(facts, spec)); err != nil || who != want {
			return fmt.Errorf("%s on %s does not contain the data of member %s of cluster %s", spec.DataDir, spec.Name, ID(want.Member), ID(want.Cluster))
		}
		return nil
	}
}

// hasCopy holds when the snapshot is on a host. The file gets its final name only when it is
// complete.
func hasCopy(name, file string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if !slices.Contains(facts.Dirs[path.Dir(file)].Entries, path.Base(file)) {
			return fmt.Errorf("%s does not exist on %s", file, name)
		}
		return nil
	}
}

// --- safeguards ---

// sameCluster checks that the snapshot belongs to the cluster that was on these hosts.
func (p Restore) sameCluster(note Restoring) Safeguard {
	return Safeguard{Name: "snapshot-cluster", Show: shell.Join("cat", p.File+".json"),
		Risk: riskOf("snapshot-cluster"),
		Holds: func(v View) error {
			own, s := note.Former, p.Snapshot
			if begun := v.Admin.Restoring; begun == nil || begun.Token != note.Token {
				own = v.ownClusters()
			}
			if s.ClusterID != 0 && len(own) > 0 {
				if slices.Contains(own, s.ClusterID) {
					return nil
				}
				return &Refusal{Found: fmt.Sprintf("the snapshot belongs to cluster %s, but this inventory's cluster is %s", ID(s.ClusterID), idsOf(own)), Needed: "a snapshot of this cluster", Hint: "check that this is the right file and the " +
					"right inventory; if a restore of this snapshot was started from another admin host: -waive=snapshot-cluster"}
			}
			// One of the two cluster IDs is unknown, so compare the snapshot's members
			// instead.
			for _, h := range v.Wanted.Hosts {
				if slices.Contains(s.PeerURLs, v.PeerURL(h.Name)) {
					return nil
				}
			}
			return &Refusal{Found: fmt.Sprintf("the members in the snapshot are %s, and none of them is on this inventory's hosts", orNone(strings.Join(s.PeerURLs, ", "))),
				Needed: "a snapshot of this cluster", Hint: "check that this is the right file and the right inventory; " +
					"to restore onto hosts that are all new: -waive=snapshot-cluster"}
		}}
}

func idsOf(ids []uint64) string {
	var names []string
	for _, id := range ids {
		names = append(names, ID(id))
	}
	return strings.Join(names, ", ")
}

// noLivingQuorum checks that no cluster is serving on these hosts, except the one that is
// being restored. That includes an unrelated cluster that was started on a host that had lost
// its disk.
func noLivingQuorum(note Restoring) Safeguard {
	return Safeguard{Name: "living-quorum", Show: "etcdctl endpoint status --cluster -w table",
		Risk: riskOf("living-quorum"),
		Holds: func(v View) error {
			var all refusals
			own, made := v.ClusterID(), expectedCluster(v, note.Token)
			for _, l := range v.Looks {
				if _, wanted := v.Wanted.Host(l.Host); wanted && l.Answers() && l.Leader != 0 && l.ClusterID != own && l.ClusterID != made {
					all = append(all, &Refusal{Host: l.Host, Found: fmt.Sprintf("another cluster, %s, is running on this host, at revision %d", ID(l.ClusterID), l.Revision), Needed: "no running cluster on these hosts",
						Hint: "back up its data if you need it (etcdctl snapshot save), then stop it on that host: systemctl stop etcd"})
				}
			}
			if own == made {
				return all.or(nil)
			}
			const needed = "a cluster that has lost its quorum"
			n := v.Votes()
			if n.HasQuorum() || v.Linear {
				newest, _ := v.newestRevision()
				hint := "to roll back to the snapshot anyway: -waive=living-quorum"
				switch {
				case n.Dead > 0:
					hint = "replace the failed member instead of restoring the cluster: removeMember HOST, then addMember HOST"
				case newest >= note.Revision+Bump:
					hint = "the cluster seems to have been restored from this snapshot already, perhaps from another admin host; if so, " +
						"finish with: reloadConfig"
				}
				all = append(all, &Refusal{Found: fmt.Sprintf("%d of %d voters of cluster %s answer, at revision %d; the snapshot is at revision %d", n.Alive(), n.Voters, ID(v.ClusterID()), newest, note.Revision),
					Needed: needed, Hint: hint})
				return all.or(nil)
			}
			silent := note.silent(v)
			if of := cmp.Or(n.Voters, len(v.Wanted.Hosts)); len(silent) == 0 || n.Alive()+len(silent) < Quorum(of) {
				return all.or(nil)
			}
			return append(all, v.tooSilent(silent, needed)...).or(nil)
		}}
}

// silent returns the hosts of unresponsive members that do not belong to this restore.
func (r Restoring) silent(v View) []string {
	return slices.DeleteFunc(v.silent(), func(h string) bool { return r.restoredOn(v, v.Spec(h))(v) == nil })
}

// noneElsewhere checks that every member of the old cluster is on a host of the inventory,
// where the restore fences it. It uses the member lists of the responding members. If none
// responds, it uses the snapshot's members, except those that were removed by runs from this
// admin host.
func (p Restore) noneElsewhere(note Restoring) Safeguard {
	return Safeguard{Name: "unfenced", Show: "etcdctl member list",
		Risk: riskOf("unfenced"),
		Holds: func(v View) error {
			if v.ClusterID() == expectedCluster(v, note.Token) {
				return nil
			}
			var names []string
			add := func(name string) {
				if _, wanted := v.Wanted.Host(name); !wanted && name != "" && !slices.Contains(names, name) {
					names = append(names, name)
				}
			}
			for _, l := range v.Looks {
				for _, m := range l.Members {
					add(v.HostOf(m))
				}
			}
			if !v.Exists() {
				for _, u := range p.Snapshot.PeerURLs {
					name := v.HostOf(Member{PeerURLs: []string{u}})
					if _, removed := v.Admin.Removed[name]; !removed {
						add(name)
					}
				}
			}
			if len(names) == 0 {
				return nil
			}
			return refuseOn(names, Refusal{Found: "these members of the old cluster are not in the inventory: " + strings.Join(names, ", "), Needed: "an old cluster that cannot come back",
				Hint: "stop etcd on those hosts and mask its unit, or make sure that they never come back; then add -waive=unfenced"}).or(nil)
		}}
}

// enoughHosts checks that the reachable hosts form a quorum of the new cluster.
func enoughHosts() Safeguard {
	return Safeguard{Name: "votes", Show: "ssh HOST true",
		Holds: func(v View) error {
			n, up := len(v.Wanted.Hosts), len(v.reachableHosts())
			if up >= Quorum(n) {
				return nil
			}
			return &Refusal{Found: fmt.Sprintf("%d of %d hosts can be reached, and the new cluster needs %d", up, n, Quorum(n)), Needed: "a quorum of the new cluster",
				Hint: "remove the lost hosts from the inventory (forgetHost HOSTS), and add new members once the cluster is running again"}
		}}
}

// admits checks that etcdrill can log in to the new cluster. Otherwise it could not verify
// that all members have started.
func (p Restore) admits() Safeguard {
	return Safeguard{Name: "auth", Show: "etcdctl auth status",
		Holds: func(View) error {
			if p.Denied == "" {
				return nil
			}
			return &Refusal{Found: p.Denied, Needed: "the root credentials from the time of the snapshot",
				Hint: "set ETCDCTL_USER=root and ETCDCTL_PASSWORD, or etcd_root_password in the inventory, " +
					"to the password from the time of the snapshot; the clients' passwords also revert to that time. " +
					"If the cluster is still running with a different password, change it first: etcdctl --user=root user passwd root"}
		}}
}

// versions checks that the etcd on the hosts has the snapshot's minor version.
func (p Restore) versions() Safeguard {
	return Safeguard{Name: "versions", Show: "etcd --version",
		Risk: riskOf("versions"),
		Holds: func(v View) error {
			var all refusals
			was := p.Snapshot.Version
			if was == "" {
				was = p.Snapshot.Storage
			}
			for _, h := range v.reachableHosts() {
				hv, _ := v.Host(h.Name)
				is, what := hv.Facts.Etcd.Version, "the host has etcd "+hv.Facts.Etcd.Version
				if hasEtcd(h.Name)(v) != nil && v.Wanted.Version != "" { // the restore installs that version
					is, what = v.Wanted.Version, "etcd_version requires "+v.Wanted.Version
				}
				if is != "" && was != "" && minor(is) != minor(was) {
					all = append(all, &Refusal{Host: h.Name, Found: fmt.Sprintf("%s, but the snapshot is from etcd %s", what, was), Needed: "the snapshot's minor version on every host",
						Hint: "install the snapshot's etcd version and set it in etcd_version; upgrade once the cluster is running again"})
				}
			}
			return all.or(nil)
		}}
}

// quota checks that the backend fits in the quota. Otherwise etcd would raise NOSPACE
// immediately.
func (p Restore) quota(note Restoring) Safeguard {
	return Safeguard{Name: "quota", Show: "grep quota INVENTORY",
		Holds: func(v View) error {
			if quota := quotaIn(note.settingsOf(v, v.Wanted.Hosts[0].Name)); float64(p.Snapshot.Bytes) > 0.8*float64(quota) {
				return &Refusal{Found: fmt.Sprintf("the snapshot size is %d bytes, and the quota would be %d", p.Snapshot.Bytes, quota), Needed: "a snapshot of at most 80 % of the quota", Hint: "raise etcd_quota_backend_bytes in the inventory"}
			}
			return nil
		}}
}

// roomToRestore checks that the host has disk space for the snapshot and for the restored
// data.
func (p Restore) roomToRestore(name string, note Restoring) Safeguard {
	return Safeguard{Name: "disk", Show: "df -h DATA",
		Risk: riskOf("disk"),
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			spec := v.Spec(name)
			if note.restoredOn(v, spec)(v) == nil {
				return nil
			}
			room := map[string]int64{spec.DataDir: 2 * p.Snapshot.Bytes}
			if hasCopy(name, path.Join(note.work(spec.DataDir), note.copyName()))(v) == nil {
				room[spec.DataDir] -= p.Snapshot.Bytes // an earlier run has already copied it
			}
			room[logHome(spec)] += walRoom
			for _, d := range dataDirs(spec) {
				if facts.Dirs[d].FreeBytes == 0 && lacksRights(facts.Dirs[d].Problem) {
					return &Hidden{Host: name, Path: d}
				}
				if free := facts.Dirs[d].FreeBytes; free < room[d] {
					return &Refusal{Host: name, Found: fmt.Sprintf("%s are free for %s, and the snapshot size is %s", Bytes(free), d, Bytes(p.Snapshot.Bytes)),
						Needed: Bytes(room[d]) + ": twice the snapshot size, and two WAL segments; data that is set aside stays on the disk", Hint: fmt.Sprintf("free disk space on the host: "+
							"you can delete %s/made-*, but keep %s, which has the data of the old cluster", note.work(d), host.AsidePath(d, note.Stamp))}
				}
			}
			return nil
		}}
}

// emptyOr checks that the data directory is empty, unless done holds.
func emptyOr(name string, spec inventory.Host, done Condition) Safeguard {
	return Safeguard{Name: "blank-host", Show: "ls -A DATA",
		Holds: func(v View) error {
			if done(v) == nil {
				return nil
			}
			return dirEmpty(name, spec.DataDir)(v)
		}}
}

// isRestored checks that a member has its restored data before it is configured or started.
func isRestored(name string, done Condition) Safeguard {
	return Safeguard{Name: "restored", Show: "ls -A DATA",
		Holds: func(v View) error {
			if err := done(v); err != nil {
				return &Refusal{Host: name, Found: err.Error(), Needed: "the restored data; without it, the member would start empty", Hint: "run the same command again"}
			}
			return nil
		}}
}
