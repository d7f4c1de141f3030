package sop

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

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

// isNoted holds when this restore is recorded.
func isNoted(r Restoring) Condition {
	return func(v View) error {
		if n := v.Admin.Restoring; n == nil || n.Token != r.Token || r.Done && !n.Done {
			return errors.New("the restore is not recorded yet")
		}
		return nil
	}
}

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
