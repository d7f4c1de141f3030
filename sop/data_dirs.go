package sop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// unrelated reports whether a directory holds other files and no etcd data.
func unrelated(d host.Dir) bool { return !member.HoldsData(d) && len(member.OtherFiles(d)) > 0 }

// etcdDirs returns a host's data directories, without those that are somebody else's.
func etcdDirs(v View, name string) []string {
	return slices.DeleteFunc(v.installation(name).DataDirs(), func(d string) bool { return unrelated(v.hostView(name).Facts.Dirs[d]) })
}

// unrelatedWarnings name the directories that etcdDirs leaves out.
func unrelatedWarnings(v View, names ...string) (all []string) {
	for _, name := range names {
		for _, dir := range v.installation(name).DataDirs() {
			if d := v.hostView(name).Facts.Dirs[dir]; unrelated(d) {
				all = append(all, fmt.Sprintf("%s on %s has no etcd data, but other files (%s); it is not emptied", dir, name, otherFiles(d)))
			}
		}
	}
	return all
}

func otherFiles(d host.Dir) string {
	const most = 5
	all := member.OtherFiles(d)
	if len(all) > most {
		all = append(all[:most], "...")
	}
	return strings.Join(all, ", ")
}

// guardDirs adds a safeguard to every step that empties a directory or replaces a
// configuration. The Runner applies it
// to each plan, so that no procedure can leave it out.
func (p Plan) guardDirs(v View) Plan {
	p.Stages = slices.Clone(p.Stages)
	for i := range p.Stages {
		p.Stages[i].Steps = slices.Clone(p.Stages[i].Steps)
		for j, s := range p.Stages[i].Steps {
			on, _ := s.Act.(On)
			if s.ID == StepRemoveConfig && p.NoCluster {
				p.Needs = slices.Concat(p.Needs, foundAgain(v, s.Host))
			}
			if s.ID == StepRemoveConfig || s.ID == StepWriteConfig {
				p.Needs = slices.Concat(p.Needs, etcdsOwnFile(v, s.Host))
			}
			var needs []Safeguard
			switch a := on.Act.(type) {
			case host.SetAside:
				needs = []Safeguard{etcdDirectory(on.Host, a.Path), onlyEtcdData(on.Host, a.Path)}
			case host.Delete:
				if traitsOf(on).kind == ActDelete && s.ID != StepDeleteConfigDir {
					needs = []Safeguard{etcdDirectory(on.Host, a.Path), onlyEtcdData(on.Host, a.Path)}
				}
			}
			if len(needs) > 0 && s.Until(v) != nil {
				p.Needs = slices.Concat(p.Needs, needs)
			}
			p.Stages[i].Steps[j].Needs = slices.Concat(s.Needs, needs)
		}
	}
	return p
}

// etcdDirectory requires that a directory is etcd's, before it is emptied or given to etcd's user.
func etcdDirectory(name, dir string) Safeguard {
	return Safeguard{Name: "etcd-directory", Show: shell.Join("ls", "-A", dir),
		Holds: func(v View) error {
			d := v.hostView(name).Facts.Dirs[dir]
			r := &Refusal{Host: name, Needed: "a directory that only etcd uses"}
			switch {
			case unrelated(d):
				r.Found = fmt.Sprintf("%s has no etcd data, but other files: %s", dir, otherFiles(d))
				r.Hint = "set etcd_data and etcd_wal_dir to other directories, or move these files elsewhere"
			case len(contents(d)) > 0 && inventory.CheckDataDir(dir) != nil:
				r.Found = inventory.CheckDataDir(dir).Error()
				r.Hint = "stop etcd on this host, move its data to a directory of its own, set that as its data-dir, and start it again"
			case ofOtherCluster(v, name):
				r.Found = fmt.Sprintf("%s is for a member of another cluster, with the peer URL %s", v.unit(name), v.hostView(name).found.PeerURL)
				r.Hint = "correct etcd_peer_port, or give this cluster its own etcd_systemd_unit, etcd_conf and etcd_data"
			case otherUser(v, name, dir) != 0:
				r.Found = fmt.Sprintf("%s is in use by an etcd that %s does not run (pid %d)", dir, v.unit(name), otherUser(v, name, dir))
				r.Hint = "if it belongs to another cluster, correct etcd_data; otherwise stop it, or set etcd_systemd_unit to its unit"
			default:
				return nil
			}
			return r
		}}
}

// ofOtherCluster reports whether a host's unit has neither this cluster's peer port nor its data.
func ofOtherCluster(v View, name string) bool {
	hv, spec := v.hostView(name), v.Spec(name)
	who, err := Identify(logOf(hv.Facts, spec))
	return err == nil && who.Cluster != v.ownID() && hv.found != nil && hv.found.PeerURL != "" && !strings.HasSuffix(hv.found.PeerURL, fmt.Sprint(":", spec.PeerPort))
}

// otherUser returns the PID of an etcd outside the member's unit that has files open in a
// directory, or zero.
func otherUser(v View, name, dir string) int {
	facts := v.hostView(name).Facts
	for _, p := range facts.Processes[member.Program] {
		inside := func(file string) bool {
			return strings.HasPrefix(file, dir+"/") && !strings.Contains(file, host.AsidePrefix)
		}
		if p.Unit != v.unit(name) && p.PID != facts.Units[v.unit(name)].PID && slices.ContainsFunc(p.Open, inside) {
			return p.PID
		}
	}
	return 0
}

// onlyEtcdData requires that a data directory is not shared with other files.
func onlyEtcdData(name, dir string) Safeguard {
	return waivable(Safeguard{Name: "shared-directory", Show: shell.Join("ls", "-A", dir),
		Holds: func(v View) error {
			d := v.hostView(name).Facts.Dirs[dir]
			if !member.HoldsData(d) || len(member.OtherFiles(d)) == 0 {
				return nil
			}
			return &Refusal{Host: name, Found: fmt.Sprintf("%s would be emptied, and has other files beside etcd's data: %s", dir, otherFiles(d)),
				Needed: "a directory that only etcd uses", Hint: "move these files elsewhere, then run the same command again"}
		}})
}

// dataWarnings are for a member that is to be removed: its data is not where the
// inventory says, or cannot be found.
func dataWarnings(v View, name string) []string {
	hv, spec := v.hostView(name), v.Spec(name)
	all := unrelatedWarnings(v, name)
	for _, c := range contradictions(v) {
		if c.host == name && c.aboutData() {
			all = append(all, c.String()+"; the directory that the member uses is set aside")
		}
	}
	m, listed := v.At(name)
	if listed && m.Started() && hv.Reachable() && v.hiddenOn(name, append(dataDirs(spec), v.layout(name).Conf)...) == nil && len(logOf(hv.Facts, spec)) == 0 {
		all = append(all, fmt.Sprintf("no data of the member on %s was found in %s; if it is elsewhere, it is not set aside", name, strings.Join(dataDirs(spec), " or ")))
	}
	return all
}
