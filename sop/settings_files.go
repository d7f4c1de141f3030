package sop

import (
	"cmp"
	"context"
	"encoding/pem"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// Settings name files: JWT keys, other CAs, CRLs. A View has only their checksums, and CA
// certificates. The content of the others is read when it is copied, and is not kept.

// A namedFile is a file that a setting names.
type namedFile struct{ key, path string }

// namedFiles returns the files in some settings, without those that etcdrill issues.
func namedFiles(l config.Layout, values settings.Values) []namedFile {
	var all []namedFile
	for _, name := range values.Names() {
		k := settings.Lookup(name)
		for _, file := range k.Files(values[name]) {
			issued := l.TLS && (file == l.CA || file == l.Cert || file == l.Key)
			if k.Class != settings.FirstStart && !issued {
				all = append(all, namedFile{name, file})
			}
		}
	}
	return all
}

// sharedFiles are the named files that all members have to have alike, each once.
func sharedFiles(l config.Layout, values settings.Values) []namedFile {
	var all []namedFile
	for _, f := range namedFiles(l, values) {
		if settings.Lookup(f.key).Class == settings.ClusterWide && !slices.ContainsFunc(all, func(o namedFile) bool { return o.path == f.path }) {
			all = append(all, f)
		}
	}
	return all
}

// logDirs are the directories of the log files in some settings.
func logDirs(values settings.Values) []string {
	var all []string
	for _, output := range settings.Items(values["log-outputs"]) {
		if dir := path.Dir(output); path.IsAbs(output) && dir != "/dev" && !slices.Contains(all, dir) {
			all = append(all, dir)
		}
	}
	return all
}

// holderOf returns one of some hosts that has a file, in the version that most of them have.
func (v View) holderOf(file string, hosts []string) (string, error) {
	var holders, sums []string
	var hidden error
	for _, name := range hosts {
		if sum := v.hostView(name).Facts.Sums[file]; sum != "" {
			holders, sums = append(holders, name), append(sums, sum)
		}
		hidden = cmp.Or(hidden, v.hiddenOn(name, file))
	}
	if len(holders) == 0 {
		return "", cmp.Or(hidden, fmt.Errorf("%s cannot be read on any member", file))
	}
	sum, _ := mostFrequent(sums, func(a, b string) bool { return a == b })
	return holders[slices.Index(sums, sum)], nil
}

// provideFiles are the steps that give a host the files and directories that its
// settings name. A step is skipped once done holds.
func (v View) provideFiles(name string, values settings.Values, from []string, done Condition) []Step {
	var steps []Step
	for _, f := range sharedFiles(v.layout(name), values) {
		holder, err := v.holderOf(f.path, from)
		if err != nil || holder == name { // same-settings reports the error
			continue
		}
		want := v.hostView(holder).Facts.Sums[f.path]
		same := func(v View) error {
			facts, err := v.facts(name)
			if err == nil && facts.Sums[f.path] != want {
				err = cmp.Or(hiddenIn(name, facts, f.path), fmt.Errorf("%s on %s is not the file that %s has", f.path, name, holder))
			}
			return err
		}
		steps = append(steps, Step{ID: StepCopyNamedFile, Title: "copy " + f.path + " for " + f.key, Host: name, Act: copyFile{From: holder, To: name, Path: f.path}, Until: either(done, same)})
	}
	for _, dir := range logDirs(values) {
		user := v.layout(name).User
		steps = append(steps, Step{ID: StepMakeDir, Title: "create " + dir, Host: name, Act: On{name, host.MakeDir{Path: dir, Owner: user, Group: user, Mode: 0o750}}, Until: either(done, matched(name, dir, dir))})
	}
	return steps
}

// copyFile copies a file from one host to the same path on another.
type copyFile struct{ From, To, Path string }

func (a copyFile) String() string { return fmt.Sprintf("copy %s from %s to %s", a.Path, a.From, a.To) }

// ByHand implements Act.
func (a copyFile) ByHand(v View) []string {
	return []string{v.onHost(a.From, shell.Sprintf("tar -chPf - %s", a.Path)) + " | " + v.onHost(a.To, "tar -xpPf -")}
}

// copyFile keeps the mode. Owners other than root become the user that runs etcd, since
// they may not exist on the other host. A file that is replaced is kept as a copy.
func (s *Site) copyFile(ctx context.Context, a copyFile, v View) error {
	dir := path.Dir(a.Path)
	read := func(name string) (host.Host, host.Facts, error) {
		h, err := s.host(v.Spec(name))
		if err != nil {
			return nil, host.Facts{}, err
		}
		facts, err := h.Look(ctx, host.Question{Files: []string{a.Path}, Globs: []string{dir}})
		if problem := facts.Files[a.Path].Problem; err == nil && problem != "" {
			err = fmt.Errorf("%s on %s cannot be read: %s", a.Path, name, problem)
		}
		return h, facts, err
	}
	_, source, err := read(a.From)
	if err != nil {
		return err
	}
	f := source.Files[a.Path]
	if !f.Exists {
		return fmt.Errorf("%s is no longer on %s", a.Path, a.From)
	}
	to, target, err := read(a.To)
	if err != nil {
		return err
	}
	local := func(owner string) string {
		if owner == "root" {
			return owner
		}
		return v.layout(a.To).User
	}
	var acts []host.Act
	if old := target.Files[a.Path]; old.Exists {
		acts = append(acts, backupOf(a.Path, old))
	} else if len(target.Globs[dir]) == 0 { // the file may have relied on its directory for protection
		acts = append(acts, host.MakeDir{Path: dir, Owner: "root", Group: v.layout(a.To).User, Mode: 0o750})
	}
	_, err = host.DoAll(ctx, to, append(acts, host.WriteFile{Path: a.Path, Content: f.Content, Owner: local(f.Owner), Group: local(f.Group), Mode: f.Mode, Secret: true}))
	return err
}

// otherCAs returns the certificates in a CA file that are not in files/pki, sorted.
func (v View) otherCAs(bundle []byte) [][]byte {
	var all [][]byte
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		if cert := pem.EncodeToMemory(block); block.Type == "CERTIFICATE" && !pki.HoldsCerts(v.Admin.CACert, cert) {
			all = append(all, cert)
		}
	}
	slices.SortFunc(all, slices.Compare)
	return all
}

// caFile is the CA file of a new or restored member: the CA in files/pki, and the others
// that all members trust in the same file.
func (v View) caFile(name string) []byte {
	var from []string
	if r := v.Admin.Restoring; r != nil && !r.Done {
		from = r.SettingsFrom
	} else {
		for _, m := range v.modelMembers(name) {
			from = append(from, v.HostOf(m))
		}
	}
	var others [][]byte
	first := true
	for _, h := range from {
		switch held := v.hostView(h).Facts.Files[v.layout(h).CA].Content; {
		case !pki.HoldsCerts(held, v.Admin.Signer):
		case first:
			others, first = v.otherCAs(held), false
		default:
			others = slices.DeleteFunc(others, func(cert []byte) bool { return !pki.HoldsCerts(held, cert) })
		}
	}
	content := v.Admin.CACert
	for _, cert := range others {
		if more, err := pki.AddCerts(content, cert); err == nil { // etcd would not trust a broken one either
			content = more
		}
	}
	return content
}
