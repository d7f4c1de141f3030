package sop

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

// copyRules are about a cluster that serves, but has lost data or would at the next restart.
func copyRules() []rule {
	return []rule{
		{id: "data-rolled-back", severity: SeverityCritical, explains: []string{"remembered-cluster"}, detect: rolledBack,
			cause: "The members lost their data and formed a new cluster with the same ID, or were put back to an older state."},
		{id: "data-not-on-disk", severity: SeverityCritical, explains: []string{"member-data", "last-copy"}, detect: notOnDisk,
			cause: "The data directory of a running member was emptied, its WAL is damaged, or its configuration now names another directory."},
	}
}

// A choice is one way to resolve a finding. See Choice for the fields.
type choice struct {
	keeps, loses string
	commands     []advice
}

// rescueFile names a snapshot that a remedy saves.
func rescueFile(v View, prefix string) string {
	return filepath.Join(filepath.Dir(v.Inventory.Path), ".etcdrill", prefix+"-"+Stamp(v.Taken)+".db")
}

// restoringFrom saves one copy, and builds a new cluster from it.
func restoringFrom(v View, c copies.Copy, reason string) (remedy []advice) {
	file := c.Path
	if c.Kind != copies.Snapshot {
		from := c.Host
		if c.Kind == copies.Database || c.Kind == copies.SetAside {
			from += ":" + c.Path
		}
		if s := v.stateOf(c.Host); (c.Kind != copies.Running || s.look.Learner) && c.Kind != copies.SetAside && s.unit.Runs() {
			stop := runTarget(targetStopMember, c.Host)
			if s.data == dataForeign {
				stop = stop.waiving(reason, "own-data:"+c.Host)
			}
			remedy = append(remedy, despiteRecord(v, stop, reason))
		}
		file = rescueFile(v, "copy-"+c.Host)
		remedy = append(remedy, runTarget(targetSnapshot, file).withValue(flagFrom, from))
	}
	remedy = append(remedy, v.restoring(file)...)
	if v.Votes().HasQuorum() || slices.ContainsFunc(v.Looks, func(l Look) bool { return l.Leader != 0 }) {
		remedy[len(remedy)-1] = remedy[len(remedy)-1].waiving(reason, "living-quorum")
	}
	return remedy
}

// despiteRecord lets a call run on a cluster that differs from the admin host's record.
func despiteRecord(v View, a advice, reason string) advice {
	if sameCluster().Holds(v) != nil {
		return a.waiving(reason, "remembered-cluster")
	}
	return a
}

func hostsOfCopies(all []copies.Copy) (names []string) {
	for _, c := range all {
		names = append(names, c.Host)
	}
	return names
}

// copyGroups partitions the copies on the hosts by history. The serving cluster comes first.
func copyGroups(v View) [][]copies.Copy {
	all := hostCopies(v)
	serving, ok := servingCopy(v)
	if !ok {
		return copies.Groups(all)
	}
	others := copies.Conflicting(serving, all)
	own := slices.DeleteFunc(all, func(c copies.Copy) bool { return slices.Contains(hostsOfCopies(others), c.Host) })
	return append(copies.Groups(own), copies.Groups(others)...)
}

// choicesOfData returns one choice for each history on the hosts.
func choicesOfData(v View, reason string) (all []choice) {
	groups := copyGroups(v)
	for i, g := range groups {
		others := slices.Concat(slices.Delete(slices.Clone(groups), i, i+1)...)
		best, usable := copies.Best(slices.DeleteFunc(slices.Clone(g), func(c copies.Copy) bool { return distrusted(v, c.Host) && rivalOn(v, c.Host) == "" }))
		commands, kept := evicting(v, others, reason), g
		if i > 0 || commands == nil {
			if !usable {
				continue
			}
			// Only the best copy is restored, and no conflict does not prove that it has the others' writes.
			commands, kept = restoringFrom(v, best, reason), nil
			for _, c := range g {
				if c.Host == best.Host || c.Empty || sameRaftGroup(v, c, best) || copies.Compare(c, best).Relation != copies.Unknown {
					kept = append(kept, c)
				} else {
					others = append(others, c)
				}
			}
		}
		c := choice{keeps: "the data on " + strings.Join(hostsOfCopies(kept), ", "), commands: commands,
			loses: "writes that are only on " + strings.Join(hostsOfCopies(others), ", ") + "; that data is set aside"}
		if volatile := onlyInMemory(v, hostsOfCopies(others)); len(volatile) > 0 {
			c.loses += ", except what " + strings.Join(volatile, ", ") + " has only in memory: save that first with snapshot -from"
		}
		if best.Revision != 0 {
			c.keeps += fmt.Sprintf(" (revision %d)", best.Revision)
		}
		all = append(all, c)
	}
	return all
}

// sameRaftGroup reports whether two copies are of running members that list each other.
func sameRaftGroup(v View, a, b copies.Copy) bool {
	lists := func(c, other copies.Copy) bool {
		_, listed := find(answerOn(v, c.Host).Members, other.Member)
		return c.Kind == copies.Running && listed
	}
	return lists(a, b) && lists(b, a)
}

// evicting removes some copies while the cluster keeps serving. It returns nil if that is not
// possible.
func evicting(v View, others []copies.Copy, reason string) (remedy []advice) {
	var names []string
	for _, c := range others {
		s := v.stateOf(c.Host)
		if !v.Linear || c.Kind == copies.Running && s.data != dataForeign && (c.Leader != 0 || v.provedWrong(c.Host) == nil) {
			return nil
		}
		for _, a := range v.clearing(s, names...) {
			remedy = append(remedy, despiteRecord(v, a, reason))
		}
		names = append(names, c.Host)
	}
	if running := slices.DeleteFunc(slices.Clone(others), func(c copies.Copy) bool { return c.Kind != copies.Running }); len(running) > 0 && len(v.LivingVoters()) < Quorum(len(v.Wanted.Hosts)) {
		return nil
	}
	remedy = append(stopsFirst(remedy), checkAgain())
	if _, later := laterRefusal(v, remedy); later != nil || v.wouldRefuse(remedy[0]) != nil {
		return nil
	}
	return remedy
}

const chooseData = "Stop the clients, decide which data you need, and run the commands of that choice. Do not start or restart a member before."

// splitFinding is about hosts with different histories.
func splitFinding(v View) finding {
	f := finding{manual: chooseData, choices: choicesOfData(v, splitCluster)}
	if found := rivals(v); len(found) > 0 {
		f.message = "the hosts have data of different clusters (split brain): " + found[0].why
	}
	if old := v.statesWhere(func(s memberState) bool { return s.data == dataForeign && s.owner.Cluster == v.Admin.ClusterID }); len(old) > 0 {
		f.message = fmt.Sprintf("cluster %s answers, but %s has data of cluster %s, which this inventory was last used with", ID(v.ClusterID()), hostList(old), ID(v.Admin.ClusterID))
		if len(old) >= Quorum(len(v.Wanted.Hosts)) {
			f.manual += " The old cluster needs no restore if you stop etcd on the other hosts with systemctl, and run status again."
		}
	}
	return f
}

func rolledBack(v View) []finding {
	why := wentBack(v)
	if why == "" || v.usurped() {
		return nil
	}
	const reason = "data-rolled-back"
	f := finding{message: "the cluster has lost writes: " + why, manual: "If a host that is down has newer data, do not start etcd there: run status -sudo once it can be reached. " +
		"If you have a backup of your own, restore it with -waive=living-quorum."}
	if best, ok := copies.Best(ownBackups(v)); ok {
		f.choices = []choice{{fmt.Sprintf("%s (revision %d)", best, best.Revision), "what is only in the running cluster; its data is set aside", restoringFrom(v, best, reason)}}
	}
	f.choices = append(f.choices, choice{"the running cluster as it is", "the writes that it has lost", []advice{despiteRecord(v, runTarget(targetSnapshot, rescueFile(v, "accepted")), reason)}})
	return []finding{f}
}

// ownBackups returns the backups that are not known to be of another cluster.
func ownBackups(v View) []copies.Copy {
	own := v.ownClusters()
	if id := v.ownID(); id != 0 {
		own = []uint64{id}
	} else if seen := v.Admin.seen.Cluster; len(own) == 0 && seen != 0 {
		own = []uint64{seen}
	}
	return slices.DeleteFunc(backupCopies(v), func(c copies.Copy) bool {
		return !slices.Contains(own, c.Cluster) && (c.Kind == copies.Snapshot || c.Cluster != 0 && len(own) > 0)
	})
}

func notOnDisk(v View) (all []finding) {
	for _, s := range v.memberStates() {
		why := lostAtRestart(v, s.host)
		if why == "" {
			continue
		}
		f := finding{host: s.host, message: fmt.Sprintf("the member on %s would lose its data at the next restart: %s", s.host, why),
			manual: "Do not restart it. If the data was moved, or a mount hides it, put it back and run status again."}
		if restartCheckOf(v, s.host).walDamage != "" {
			f.manual = "Do not restart it. Check the disk of that host."
		}
		own, _ := copyOn(v, s.host)
		switch dir := dirWithLogOf(v, s); {
		case dir != "":
			f.manual = fmt.Sprintf("Do not restart it. Its WAL is in %s: correct data-dir and wal-dir in %s.", dir, cmp.Or(v.installation(s.host).Next.Sources["data-dir"], "its configuration"))
		case v.usurped() || len(v.statesWhere(func(o memberState) bool { return o.listed && o.reachable && !o.alive && !o.dataLost() })) > 0:
			f.manual += " Repair the other members first."
		case v.Linear && planEffects{}.clusterRemains(v, s.host):
			f.remedy = slices.Concat([]advice{runTarget(targetStopMember, s.host)}, v.clearing(s), []advice{v.adding(s.host)})
		case v.Linear:
			if serving, ok := servingCopy(v); ok {
				own = serving
			}
			f.remedy, f.loses = restoringFrom(v, own, "data-not-on-disk"), "writes between the snapshot and the restore, so stop the clients first"
			if more := unconfirmedLoss(v); more != "" {
				f.loses += "; also " + more
			}
		}
		all = append(all, f)
	}
	return all
}

// dirWithLogOf returns a directory that has a running member's WAL, and that its next start would
// not use.
func dirWithLogOf(v View, s memberState) string {
	in, dirs := v.installation(s.host), v.hostView(s.host).Facts.Dirs
	used := cmp.Or(in.NextWALDir, in.NextDataDir)
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		if who, err := Identify(dirs[dir].WALHead); err == nil && who == s.owner && dir != used && config.LogIn(dir) != used {
			return dir
		}
	}
	return ""
}

// withRenamedData makes the remedy of a finding one of two choices, if members lack their data
// only because it has another name. Only the administrator knows why it was renamed.
func withRenamedData(v View, f finding) finding {
	var places []string
	var moves []advice
	for _, s := range v.statesWhere(func(s memberState) bool { return s.data == dataMissing }) {
		dir := v.Spec(s.host).DataDir
		d := v.hostView(s.host).Facts.Dirs[dir]
		renamed := member.RenamedData(d)
		if len(renamed) == 0 {
			continue
		}
		from, to := path.Join(dir, renamed[len(renamed)-1]), path.Join(dir, "member")
		if places = append(places, from+" on "+s.host); s.unit.Runs() {
			moves = append(moves, runTarget(targetStopMember, s.host))
		}
		moves = append(moves, runOnHost(s.host, shell.Join("mv", "--backup=numbered", "-T", from, to)))
	}
	if len(places) > 0 {
		f.message += "; there is renamed data in " + strings.Join(places, ", ")
		f.choices = []choice{{"the renamed data", "nothing, if those are the members' last directories and not older backups", append(moves, checkAgain().with(flagSudo))}, {"only the other copies", f.loses, f.remedy}}
		f.loses, f.remedy = "", nil
	}
	return f
}

// lossesWithMissingWrites adds, to what a remedy loses, the writes that only the members have that
// it removes.
func (f finding) lossesWithMissingWrites(v View) string {
	losses := []string{f.loses}
	for _, a := range f.remedy {
		if a.calls(targetRemoveMember) {
			losses = append(losses, missingWrites(v, a.operand()))
		}
	}
	return strings.Join(slices.DeleteFunc(losses, func(loss string) bool { return loss == "" }), "; also ")
}
