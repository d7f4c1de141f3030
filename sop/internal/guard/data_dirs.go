package guard

import (
	"bytes"
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// isUnrelatedDir reports whether a directory holds other files and no etcd data.
func isUnrelatedDir(d host.Dir) bool { return !member.HoldsData(d) && len(member.OtherFiles(d)) > 0 }

// EtcdDirs returns a host's data directories, without those that are somebody else's.
func EtcdDirs(v view.View, name string) []string {
	return slices.DeleteFunc(view.InstallationOn(v, name).DataDirs(), func(d string) bool { return isUnrelatedDir(v.HostOrZero(name).Facts.Dirs[d]) })
}

// UnrelatedDirWarnings name the directories that EtcdDirs leaves out.
func UnrelatedDirWarnings(v view.View, names ...string) (all []advice.Note) {
	for _, name := range names {
		for _, dir := range view.InstallationOn(v, name).DataDirs() {
			if d := v.HostOrZero(name).Facts.Dirs[dir]; isUnrelatedDir(d) {
				all = append(all, advice.NoteOn(name, "%s on %s has no etcd data, but other files (%s); it is not emptied",
					dir, name, listOtherFiles(d)))
			}
		}
	}
	return all
}

func listOtherFiles(d host.Dir) string {
	const most = 5
	all := member.OtherFiles(d)
	if len(all) > most {
		all = append(all[:most], "...")
	}
	return strings.Join(all, ", ")
}

// WithDirSafeguards adds a safeguard to every step that empties a directory or replaces a
// configuration. The Runner applies it
// to each plan, so that no procedure can leave it out.
func WithDirSafeguards(p plan.Plan, v view.View) plan.Plan {
	p.Stages = slices.Clone(p.Stages)
	for i := range p.Stages {
		p.Stages[i].Steps = slices.Clone(p.Stages[i].Steps)
		for j, s := range p.Stages[i].Steps {
			if s.ID == plan.StepRemoveConfig && p.NoCluster {
				p.Needs = slices.Concat(p.Needs, installationStaysFindable(v, s.Host))
			}
			if s.ID == plan.StepRemoveConfig || s.ID == plan.StepWriteConfig {
				p.Needs = slices.Concat(p.Needs, configBelongsToEtcd(v, s.Host))
			}
			var needs []plan.Safeguard
			if e, empties := plan.EffectOf[plan.EmptiesDir](s.Act, v); empties && mayHoldOthersFiles(s, e, v) {
				needs = MayBeEmptied(e.Host, e.Path)
			}
			if len(needs) > 0 && s.Until(v) != nil {
				p.Needs = slices.Concat(p.Needs, needs)
			}
			p.Stages[i].Steps[j].Needs = slices.Concat(s.Needs, needs)
		}
	}
	return p
}

// DirBelongsToEtcd requires that a directory is etcd's, before it is emptied or given to etcd's user.
func DirBelongsToEtcd(name, dir string) plan.Safeguard {
	return plan.Safeguard{Name: safeguard.EtcdDirectory, Show: show.OnHost("ls -A %s", show.Word(dir)),
		Holds: func(v view.View) error {
			d := v.HostOrZero(name).Facts.Dirs[dir]
			r := plan.Refusal{Host: name, Needed: "a directory that only etcd uses"}
			switch {
			case isUnrelatedDir(d):
				r.Found = fmt.Sprintf("%s has no etcd data, but other files: %s", dir, listOtherFiles(d))
				r.Hint = advice.Say("set etcd_data and etcd_wal_dir to other directories, or move these files elsewhere")
			case len(DirEntries(d)) > 0 && inventory.CheckDataDir(dir) != nil:
				r.Found = inventory.CheckDataDir(dir).Error()
				r.Hint = advice.Say("stop etcd on this host, move its data to a directory of its own, " +
					"set that as its data-dir, and start it again; " +
					"do this only while all other members are healthy, and for one member at a time")
			case isOtherClustersUnit(v, name):
				r.Found = fmt.Sprintf("%s is for a member of another cluster, with the peer URL %s",
					v.UnitName(name), v.DiscoveryOn(name).PeerURL)
				r.Hint = advice.Say("correct etcd_peer_port, or give this cluster its own etcd_systemd_unit, " +
					"etcd_conf and etcd_data")
			case otherEtcdPID(v, name, dir) != 0:
				r.Found = fmt.Sprintf("%s is in use by an etcd that %s does not run (pid %d)",
					dir, v.UnitName(name), otherEtcdPID(v, name, dir))
				r.Hint = advice.Say("if it belongs to another cluster, correct etcd_data; otherwise stop it, " +
					"or set etcd_systemd_unit to its unit")
			default:
				return nil
			}
			return &r
		}}
}

// isOtherClustersUnit reports whether a host's unit has neither this cluster's peer port nor its data.
func isOtherClustersUnit(v view.View, name string) bool {
	hv, spec := v.HostOrZero(name), v.Spec(name)
	who, err := view.Identify(view.WALHead(hv.Facts, spec))
	found := hv.FoundInstallation
	if err != nil || found == nil {
		return false
	}
	hasOtherPeerPort := found.PeerURL != "" && !strings.HasSuffix(found.PeerURL, fmt.Sprint(":", spec.PeerPort))
	return who.Cluster != v.OwnClusterID() && hasOtherPeerPort
}

// otherEtcdPID returns the PID of an etcd outside the member's unit that has files open in a
// directory, or zero.
func otherEtcdPID(v view.View, name, dir string) int {
	facts := v.HostOrZero(name).Facts
	for _, p := range facts.Processes[member.Program] {
		inside := func(file string) bool {
			return strings.HasPrefix(file, dir+"/") && !strings.Contains(file, host.AsidePrefix)
		}
		isOwnProcess := p.Unit == v.UnitName(name) || p.PID == facts.Units[v.UnitName(name)].PID
		if !isOwnProcess && slices.ContainsFunc(p.Open, inside) {
			return p.PID
		}
	}
	return 0
}

// MayBeEmptied returns the safeguards of a step that empties a data directory.
func MayBeEmptied(name, dir string) []plan.Safeguard {
	if isSetAside(dir) { // etcdrill has made it, but may have moved other files into it
		return []plan.Safeguard{onlyEtcdData(name, dir)}
	}
	return []plan.Safeguard{DirBelongsToEtcd(name, dir), onlyEtcdData(name, dir)}
}

func isSetAside(dir string) bool { return strings.HasPrefix(path.Base(dir), host.AsidePrefix) }

// onlyEtcdData requires that a data directory is not shared with other files.
func onlyEtcdData(name, dir string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: safeguard.SharedDirectory, Show: show.OnHost("ls -A %s", show.Word(dir)),
		Holds: func(v view.View) error {
			d := v.HostOrZero(name).Facts.Dirs[dir]
			isEtcds := member.HoldsData(d) || isSetAside(dir) // etcd-directory refuses any other
			if !isEtcds || len(member.OtherFiles(d)) == 0 {
				return nil
			}
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("%s would be emptied, and has other files beside etcd's data: %s",
					dir, listOtherFiles(d)),
				Needed: "a directory that only etcd uses",
				Hint:   advice.Say("move these files elsewhere, then run the same command again"),
			}
		}})
}

// DataDirWarnings are for a member that is to be removed: its data is not where the
// inventory says, or cannot be found.
func DataDirWarnings(v view.View, name string) []advice.Note {
	hv, spec := v.HostOrZero(name), v.Spec(name)
	all := UnrelatedDirWarnings(v, name)
	for _, c := range view.LayoutConflicts(v) {
		if c.Host == name && c.AffectsData() {
			all = append(all, advice.NoteOn(name, "%s; the directory that the member uses is set aside", c))
		}
	}
	m, _ := v.At(name)
	paths := append(view.DataDirs(spec), v.LayoutOn(name).Conf)
	isReadable := hv.Reachable() && view.CheckReadableOn(v, name, paths...) == nil
	if m.Started() && isReadable && len(view.WALHead(hv.Facts, spec)) == 0 {
		all = append(all, advice.NoteOn(name, "no data of the member on %s was found in %s; if it is elsewhere, "+
			"it is not set aside",
			name, strings.Join(view.DataDirs(spec), " or ")))
	}
	return all
}

// installationStaysFindable requires that an installation can still be found when its unit is stopped and its
// configuration is removed. The rest of the run depends on that, and so does a rerun.
func installationStaysFindable(v view.View, name string) []plan.Safeguard {
	in, hv := view.InstallationOn(v, name), v.HostOrZero(name)
	wasReadFromHost := in.Origin == member.FromHost && !plan.IsHiddenError(in.Problem)
	siblingShowsLayout := in.Template.From != name && in.Template.From != ""
	if !wasReadFromHost || siblingShowsLayout {
		return nil
	}
	g := v.Inventory.LoadedInventory.Group
	spec, _ := g.Host(name)
	declared := member.Declared(g, spec)
	after := member.ReadStopped(name, hv.Facts, *in, declared, spec.IsSet(varname.SystemdUnit))
	var lost []string
	for _, f := range member.Fields() {
		now := *f.Of(in)
		isNotFoundAgain := now != cmp.Or(*f.Of(&after.Installation), *f.Of(&declared))
		isSameForeignUnit := after.Unit == in.Unit && !after.Own()
		if isNotFoundAgain && (isSameForeignUnit || f.Variable == varname.SystemdUnit) {
			lost = append(lost, f.Variable+": "+now)
		}
	}
	if spec.Name == "" || len(lost) == 0 {
		return nil
	}
	r := &plan.Refusal{
		Host:   name,
		Found:  "once etcd is stopped and disabled, this host no longer shows how it is installed",
		Needed: "an installation that can be found again after an interruption",
		Hint:   advice.Say("add to the inventory: " + strings.Join(lost, ", ")),
	}
	s := plan.Check(safeguard.KnownLayout, func(view.View) error { return r })
	return []plan.Safeguard{s}
}

// etcdSettingPattern matches a configuration of etcd in any form, even if it has only comments.
var etcdSettingPattern = regexp.MustCompile(`ETCD_|data-dir|-urls`)

// configBelongsToEtcd requires that a file that only etcd_conf names is a configuration of etcd, before
// it is replaced or removed.
func configBelongsToEtcd(v view.View, name string) []plan.Safeguard {
	hv, file := v.HostOrZero(name), v.LayoutOn(name).Conf
	content := bytes.TrimSpace(hv.Facts.Files[file].Content)
	found := hv.FoundInstallation
	isUsedByUnit := found != nil && found.Conf == file
	isEmptyOrEtcds := len(content) == 0 || etcdSettingPattern.Match(content)
	if !v.Spec(name).IsSet(varname.Conf) || isEmptyOrEtcds || isUsedByUnit {
		return nil
	}
	r := &plan.Refusal{
		Host:   name,
		Found:  "etcd_conf names " + file + ", which has no setting of etcd",
		Needed: "a configuration of etcd at that path, or no file",
		Hint:   advice.Say("correct or remove etcd_conf in the inventory"),
	}
	s := plan.Safeguard{
		Name:  safeguard.KnownLayout,
		Show:  show.OnHost("less %s", show.Word(file)),
		Holds: func(view.View) error { return r },
	}
	return []plan.Safeguard{s}
}

// mayHoldOthersFiles reports whether a directory that a step empties has to be checked first.
func mayHoldOthersFiles(s plan.Step, e plan.EmptiesDir, v view.View) bool {
	switch t := plan.TraitsOfAction(s.Act); {
	case t.DiscardedPath == "": // a temporary copy, or the one from which the data has moved
		return false
	case t.Kind == plan.ActSetAside:
		return !view.HoldsOnlyUnusedCluster(v, e.Host, e.Path) // it may be in a subdirectory
	default:
		return s.ID != plan.StepDeleteConfigDir
	}
}
