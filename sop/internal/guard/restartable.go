package guard

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// restartSafeguards are StartSafeguards for a plan that builds no new cluster. A running member is
// stopped only if nothing is known to keep it from starting again. It may serve its clients even if
// it does not answer the admin host.
func restartSafeguards(name string, reader func(view.View) *member.Reader) []plan.Safeguard {
	all := StartSafeguards(name, reader)
	readable := &all[len(all)-1]
	readable.Holds = plan.All(readable.Holds, func(v view.View) error {
		c, err := reader(v).Resolve()
		if err != nil || view.HostOrZero(v, name).Facts.Units[view.UnitName(v, name)].Active != "active" {
			return nil
		}
		return StartObstacle(v, name, c)
	})
	return all
}

// StartObstacle returns a refusal if etcd on a host would exit with these settings for a reason that a
// trial start does not show, because it runs as root and ends before etcd opens its listeners.
func StartObstacle(v view.View, name string, c settings.Config) error {
	for _, l := range []struct{ urls, prefix string }{{"listen-client-urls", ""}, {"listen-peer-urls", "peer-"}} {
		if strings.Contains(c.Values[l.urls], "https://") && c.Values[l.prefix+"cert-file"] == "" && c.Values[l.prefix+"auto-tls"] != "true" {
			return &plan.Refusal{Host: name, Found: fmt.Sprintf("etcd would not start with %s %s and no %scert-file", l.urls, c.Values[l.urls], l.prefix),
				Needed: "a certificate for each https URL",
				Hint:   "etcdrill does not convert a cluster from HTTP to TLS; correct etcd_scheme in the inventory, or the member's settings"}
		}
	}
	files := []string{c.File}
	for _, key := range c.Values.Names() {
		files = append(files, settings.Lookup(key).Files(c.Values[key])...)
	}
	for _, file := range files {
		if err := checkUserOpens(v, name, file); err != nil {
			return err
		}
	}
	return nil
}

// checkUserOpens refuses if the owner and mode of a file, or of a directory above it, shut out the
// unit's user. A package can reset them, and the running process does not notice.
func checkUserOpens(v view.View, name, file string) error {
	facts, l := view.HostOrZero(v, name).Facts, view.LayoutOn(v, name)
	unit := facts.Units[l.Unit]
	if user := cmp.Or(l.User, "root"); user == "root" || user == "0" || !path.IsAbs(file) {
		return nil
	}
	check := func(at, owner, group string, mode, needs fs.FileMode) error {
		mayBeInGroup := group != "root" || unit.Group == "root" // the user's other groups are not known
		if owner == "" || owner == l.User || mode&needs != 0 || mayBeInGroup && mode&(needs<<3) != 0 {
			return nil
		}
		return &plan.Refusal{Host: name, Found: fmt.Sprintf("%s has the owner %s:%s and mode %04o, so the user %s cannot read %s", at, owner, group, mode.Perm(), l.User, file),
			Needed: "files that the unit's user can read", Show: "namei -l " + file,
			Hint: fmt.Sprintf("give the user %s access to %s, then run the same command again; the member is still running", l.User, at)}
	}
	const read, search = 0o4, 0o1
	if f := facts.Files[file]; f.Changed.After(unit.Since) { // otherwise etcd has read it as it is
		if err := check(file, f.Owner, f.Group, f.Mode, read); err != nil {
			return err
		}
	}
	for dir := path.Dir(file); dir != "/"; dir = path.Dir(dir) {
		d := facts.Dirs[dir]
		if err := check(dir, d.Owner, d.Group, d.Mode, search); err != nil {
			return err
		}
	}
	return nil
}
