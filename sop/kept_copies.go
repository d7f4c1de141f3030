package sop

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

// keepUnit keeps a copy of a unit before its file is removed or replaced, unless it is the
// one that etcdrill writes from the inventory.
func keepUnit(v View, h string, or ...Condition) []Step {
	file, declared := v.layout(h).UnitPath(), member.Declared(&v.Wanted, v.Spec(h))
	if bytes.Equal(v.hostView(h).Facts.Files[file].Content, unitContent(&declared)) {
		return nil
	}
	return keep(StepBackUpUnit, v, h, file, "back up the unit", append(or, enabled(h, "masked"))...)
}

// keepConf keeps a copy of a configuration before it is removed, replaced or edited.
func keepConf(v View, h string, or ...Condition) []Step {
	return keep(StepBackUpConfig, v, h, v.layout(h).Conf, "back up the configuration", or...)
}

// keepReplacedConf is keepConf before an Install. A file that an interrupted run has
// written, with nothing added to it, needs no copy.
func keepReplacedConf(v View, h string, written Condition) []Step {
	l, hv := v.layout(h), v.hostView(h)
	if m, err := config.ParseConf(l.Form, hv.Facts.Files[l.Conf].Content); err == nil && len(m.Other) == 0 && bytes.Equal(m.RenderConf(l.Form), hv.Facts.Files[l.Conf].Content) {
		return nil
	}
	return keepConf(v, h, written)
}

// keep copies a file beside itself before it is removed or replaced, unless one of some
// conditions holds. An earlier copy gets a name of its own first.
func keep(id StepID, v View, h, file, title string, or ...Condition) []Step {
	files, to := v.hostView(h).Facts.Files, config.KeptPath(file)
	f := files[file]
	if !f.Exists || f.Problem != "" || f.Real == "/dev/null" || len(f.Content) == 0 {
		return nil
	}
	step := Step{ID: id, Title: title, Host: h, Act: On{h, writeCopy(f, to)}, Until: either(append(or, fileGone(h, file), hasContent(h, to, f.Content))...)}
	earlier := files[to]
	if len(earlier.Content) == 0 || bytes.Equal(earlier.Content, f.Content) {
		return []Step{step}
	}
	backup := backupOf(file, earlier)
	return []Step{{ID: id, Title: strings.Replace(title, "back up", "back up the previous backup of", 1), Host: h, Act: On{h, backup}, Until: either(step.Until, matched(h, earlierCopies(file), backup.Path))}, step}
}

// earlierCopies is the pattern of the copies that later ones have displaced.
func earlierCopies(file string) string { return config.KeptPath(file) + ".*" }

// hasContent holds when a file on a host has exactly this content.
func hasContent(name, file string, content []byte) Condition {
	return All(fileThere(name, file), func(v View) error {
		if !bytes.Equal(v.hostView(name).Facts.Files[file].Content, content) {
			return fmt.Errorf("%s on %s does not have the expected contents", file, name)
		}
		return nil
	})
}

// etcdSetting matches a configuration of etcd in any form, even if it has only comments.
var etcdSetting = regexp.MustCompile(`ETCD_|data-dir|-urls`)

// etcdsOwnFile requires that a file that only etcd_conf names is a configuration of etcd, before
// it is replaced or removed.
func etcdsOwnFile(v View, name string) []Safeguard {
	hv, file := v.hostView(name), v.layout(name).Conf
	content := bytes.TrimSpace(hv.Facts.Files[file].Content)
	if !v.Spec(name).IsSet("etcd_conf") || len(content) == 0 || etcdSetting.Match(content) || hv.found != nil && hv.found.Conf == file {
		return nil
	}
	r := &Refusal{Host: name, Found: "etcd_conf names " + file + ", which has no setting of etcd", Needed: "a configuration of etcd at that path, or no file", Hint: "correct or remove etcd_conf in the inventory"}
	s := Safeguard{Name: "known-layout", Show: shell.Join("less", file), Holds: func(View) error { return r }}
	return []Safeguard{s}
}

// backupOf copies a file to a name that is made from its content, so that it replaces no
// other copy.
func backupOf(file string, f host.File) host.WriteFile {
	return writeCopy(f, config.KeptPath(file)+"."+Digest(string(f.Content)))
}

func writeCopy(f host.File, to string) host.WriteFile {
	return host.WriteFile{Path: to, Content: f.Content, Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true}
}
