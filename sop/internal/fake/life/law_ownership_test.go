package life_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Nothing has changed but what the command is for.

const (
	keepsFiles     demand = "a file of the site has changed"
	keepsSettings  demand = "a setting has changed that nobody has asked for"
	refusesCleanly demand = "a refused command has changed something"
)

// belongings is what this law remembers.
type belongings struct {
	access   map[location]access          // of the files that the site began with
	settings map[string]map[string]string // of each host that has had a member
	everSet  []string                     // the variables that the inventory has had
}

type location struct{ host, path string }

func (s *life) noteBelongings() {
	s.access = map[location]access{}
	for at, n := range s.files() {
		s.access[at] = access{n.Owner, n.Group, n.Mode}
	}
	s.settings = map[string]map[string]string{}
	s.noteSettings()
}

func (s *life) noteSettings() {
	for _, p := range s.running() {
		if values, isReadable := settingsOn(p.M); isReadable && s.settings != nil {
			s.settings[p.M.Name] = values
		}
	}
}

// files returns the files and directories of all hosts, without etcd's data and etcdrill's own records.
func (s *life) files() map[location]fake.Node {
	all := map[location]fake.Node{}
	for name, m := range s.World.Machines {
		for file, node := range m.Files {
			isData := slices.ContainsFunc(s.dataDirs(), func(dir string) bool { return strings.HasPrefix(file, dir+"/") })
			if !isData && !strings.Contains(file, "etcdrill") && file != fake.WantsPath {
				all[location{name, file}] = *node
			}
		}
	}
	return all
}

// settingsOn returns the settings of a member's next start, without those that say who and where it is.
func settingsOn(m *fake.Machine) (values map[string]string, isReadable bool) {
	conf, err := m.Configured()
	values = map[string]string{
		"election-timeout":          fmt.Sprint(conf.ElectionMs),
		"heartbeat-interval":        fmt.Sprint(conf.HeartbeatMs),
		"quota-backend-bytes":       fmt.Sprint(conf.QuotaBytes),
		"auto-compaction-retention": conf.CompactionRetention,
		"TLS files":                 fmt.Sprint(conf.CAFile, conf.CertFile, conf.KeyFile, conf.PeerTLS),
	}
	for _, other := range conf.Other {
		values[other.Section+" "+other.Key] = strings.Trim(other.Value, "\"' \n")
	}
	return values, err == nil
}

func (s *life) watchOwnership(o *outcome) (check func()) {
	s.noteSettings()
	files, inventory, sent := s.files(), s.Read(), len(s.World.Sent)
	return func() {
		if errors.Is(o.err, plan.ErrRefused) && !o.result.Changed && s.hasChangedSince(sent) {
			s.violates(refusesCleanly, "%s has sent %v", o.Target, s.World.Sent[sent:])
		}
		if o.Calls(advice.TargetApply) && s.Read() != inventory {
			s.violates(keepsFiles, "apply has edited the inventory")
		}
		if o.Calls(advice.TargetPurgeCluster, advice.TargetPurgeHost) && len(s.World.Sent) > sent { // nothing is left to keep
			s.access, s.settings, s.installed = nil, nil, nil
			if o.Calls(advice.TargetPurgeCluster) {
				s.isClosed, s.accepted = false, nil
			}
			return
		}
		s.judgeFiles(o, files)
		s.judgeSettings(o)
	}
}

// hasChangedSince leaves out the lock, the claims and the lines in the hosts' logs.
func (s *life) hasChangedSince(sent int) bool {
	return slices.ContainsFunc(s.World.Sent[sent:], func(what string) bool {
		verb, _, _ := strings.Cut(what, " ")
		return slices.Contains([]string{"add", "promote", "remove", "write", "systemctl", "defrag", "compact"}, verb)
	})
}

func (s *life) judgeFiles(o *outcome, before map[location]fake.Node) {
	now := s.files()
	for at, is := range now {
		if was, isOriginal := s.access[at]; isOriginal && was != (access{is.Owner, is.Group, is.Mode}) {
			s.violates(keepsFiles, "%v belonged to %v, and after %s to %s:%s %v", at, was, o.Target, is.Owner, is.Group, is.Mode)
		}
	}
	for at, was := range before {
		is, exists := now[at]
		switch {
		case !exists && !s.mayRemove(o, at):
			s.violates(keepsFiles, "%v is gone after %s", at, o.Target)
		case exists && !bytes.Equal(was.Content, is.Content) && !s.mayRewrite(o, at.path):
			s.violates(keepsFiles, "%s has rewritten %v", o.Target, at)
		}
	}
	if s.installed == nil || o.err != nil {
		return
	}
	for _, p := range s.running() { // a new member's too
		if key := p.M.File(s.installed.Layout.key()); key.Exists && s.installed.Key != (access{key.Owner, key.Group, key.Mode}) {
			s.violates(keepsFiles, "the key on %s belongs to %s:%s %v, and the site's to %v", p.M.Name, key.Owner, key.Group, key.Mode, s.installed.Key)
		}
	}
}

// mayRemove allows a command to take etcd's own files from a host that it leaves without a member.
func (s *life) mayRemove(o *outcome, at location) bool {
	belongsToDatabase := strings.Contains(at.path, "patroni") || strings.Contains(at.path, "vip-manager") || strings.HasPrefix(at.path, "/pg")
	isTransient := view.IsWithin(at.path, "/run") || strings.HasSuffix(at.path, ".d") || strings.Contains(at.path, "/snapshot")
	return isTransient || (!belongsToDatabase && (s.World.Machines[at.host].Proc == nil || o.err != nil))
}

// mayRewrite is about the content of a file. That of a member's configuration is judged by its settings.
func (s *life) mayRewrite(o *outcome, file string) bool {
	issuesCerts := o.Calls(advice.TargetRotateCerts, advice.TargetAddMember, advice.TargetReplaceMember, advice.TargetMigrate,
		advice.TargetRepairMember, advice.TargetApply)
	switch {
	case slices.Contains([]string{s.World.ConfPath, config.ConfPath, config.EnvPath, config.PatroniPath, config.VIPManagerPath}, file):
		return true
	case file == config.UnitPath: // it may name the data directory
		return slices.Contains(s.everSet, "etcd_data")
	case file == config.PassPath:
		return o.Calls(advice.TargetEnableAuth, advice.TargetApply, advice.TargetRestore, advice.TargetCreateCluster, advice.TargetClientEnv) || issuesCerts
	case strings.HasPrefix(file, "/home/app/"):
		return false
	case path.Base(file) == "ca.crt", strings.HasPrefix(file, "/pg/cert/"):
		return s.hasOtherCA
	case path.Ext(file) == ".crt", path.Ext(file) == ".key":
		return issuesCerts || s.hasOtherCA
	}
	return false
}

// judgeSettings compares each running member with the one that was on its host. A new one must be like one of the others.
func (s *life) judgeSettings(o *outcome) {
	if s.settings == nil || o.Calls(advice.TargetStartMember, advice.TargetStartCluster) { // they may load an edit by hand
		return
	}
	isAsked := func(key, _ string) bool {
		return slices.Contains(s.everSet, "etcd_"+strings.ReplaceAll(key, "-", "_")) || (strings.HasSuffix(key, "log-level") && addsMembers(o))
	}
	for _, p := range s.running() {
		now, isReadable := settingsOn(p.M)
		maps.DeleteFunc(now, isAsked)
		isSame := func(was map[string]string) bool {
			was = maps.Clone(was)
			maps.DeleteFunc(was, isAsked)
			return maps.Equal(was, now)
		}
		own, wasMember := s.settings[p.M.Name]
		isLikeAnother := slices.ContainsFunc(slices.Collect(maps.Values(s.settings)), isSame)
		mayBeNew := !wasMember || addsMembers(o) || o.Calls(advice.TargetRepairMember)
		if isReadable && !isSame(own) && !(mayBeNew && isLikeAnother) && s.isInstalledAsSite(p.M) {
			s.violates(keepsSettings, "after %s, %s has %v, and had %v", o.Target, p.M.Name, now, own)
		}
	}
}

func addsMembers(o *outcome) bool {
	return o.Calls(advice.TargetAddMember, advice.TargetReplaceMember, advice.TargetMigrate, advice.TargetApply)
}

// isInstalledAsSite is false for a host that has got Pigsty's layout, because no member was left to copy.
func (s *life) isInstalledAsSite(m *fake.Machine) bool {
	return s.World.ConfPath == config.ConfPath || !strings.Contains(m.Known, config.ConfPath)
}
