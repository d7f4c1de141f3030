package sop

import (
	"fmt"
	"slices"
	"strings"
	"time"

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

// --- conditions ---

// --- safeguards ---
