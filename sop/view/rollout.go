package view

import (
	"cmp"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A PendingChange is a value of the inventory that a member does not have, and that can be rolled out.
type PendingChange struct {
	Host, Variable, Present, Wanted string
	// IsReverted is set if the variable was removed in the middle of its rollout. Wanted is the former value.
	IsReverted bool
}

// PendingChanges compares the members with the inventory.
func PendingChanges(v View) (all []PendingChange) {
	port := func(url string) string { return strconv.Itoa(member.PortOf(url)) }
	for _, h := range v.Wanted.Hosts {
		in := InstallationOn(v, h.Name)
		add := func(variable, present, wanted string) {
			if present != wanted {
				all = append(all, PendingChange{h.Name, variable, present, wanted, !h.IsSet(variable)})
			}
		}
		add(varname.Port, port(in.ClientURL), port(in.Wanted.ClientURL))
		add(varname.PeerPort, port(in.PeerURL), port(in.Wanted.PeerURL))
		add(varname.MemberName, in.Name, in.Wanted.Name)
		for _, m := range in.Wanted.Moves {
			switch {
			case m.To.HasDatabase():
				add(varname.Data, m.From.Dir, m.To.Dir)
			case m.To.Dir != in.Wanted.DataDir:
				add(varname.WALDir, m.From.Path, m.To.Dir)
			case in.WALDir != "": // otherwise it only follows the database
				add(varname.WALDir, m.From.Path, m.To.Path)
			}
		}
	}
	return all
}

// PendingChangesOf returns the pending changes of some variables.
func (v View) PendingChangesOf(variables ...string) []PendingChange {
	return slices.DeleteFunc(PendingChanges(v), func(c PendingChange) bool {
		return !slices.Contains(variables, c.Variable)
	})
}

// DescribeChanges returns one sentence for each change, with the hosts that have it.
func DescribeChanges(changes []PendingChange) (all []string) {
	var distinct []PendingChange
	hosts := map[PendingChange][]string{}
	for _, c := range changes {
		name := c.Host
		c.Host = ""
		if hosts[c] == nil {
			distinct = append(distinct, c)
		}
		hosts[c] = append(hosts[c], name)
	}
	for _, c := range distinct {
		format := "%s is %s in the inventory, and %s on %s"
		if c.IsReverted {
			format = "%s was removed from the inventory during its rollout, so it goes back to %s from %s on %s"
		}
		all = append(all, fmt.Sprintf(format, c.Variable, c.Wanted, c.Present, strings.Join(hosts[c], ", ")))
	}
	return all
}

// RolloutOn returns the record of the rollout that has begun on a host. One that an earlier member has
// left there counts as ended.
func (v View) RolloutOn(name string) member.Rollout { return InstallationOn(v, name).Rollout }

// RolloutHasBegun reports whether any host has the record of an unfinished rollout.
func (v View) RolloutHasBegun() bool {
	return slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return v.RolloutOn(h.Name).Member != 0 })
}

// RolloutClientPorts returns the ports at which clients may know a member whose client port changes.
func (v View) RolloutClientPorts(name string) []int {
	in := InstallationOn(v, name)
	return rolloutPorts(v.RolloutOn(name).ClientPorts, in.ClientURL, in.Wanted.ClientURL)
}

// RolloutPeerPorts is RolloutClientPorts for the peer port.
func (v View) RolloutPeerPorts(name string) []int {
	in := InstallationOn(v, name)
	return rolloutPorts(v.RolloutOn(name).PeerPorts, in.PeerURL, in.Wanted.PeerURL)
}

func rolloutPorts(recorded []int, present, wanted string) []int {
	if present == wanted {
		return recorded
	}
	all := append([]int{member.PortOf(present), member.PortOf(wanted)}, recorded...)
	slices.Sort(all)
	return slices.Compact(all)
}

// PortsIn returns the ports of a list of URLs.
func PortsIn(list string) (ports []int) {
	for _, url := range textfmt.Items(list) {
		if port := member.PortOf(url); port != 0 && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return ports
}

// PathsInUse returns the directories from which etcd reads its database and its WAL with some settings.
func PathsInUse(v View, name string, values settings.Values) []string {
	workingDir := v.SettingsReaderOn(name).Start().Dir
	dataDir := values["data-dir"]
	if dataDir == "" {
		dataDir = cmp.Or(values["name"], "default") + ".etcd"
	}
	dataDir = member.Absolute(workingDir, dataDir)
	walDir := member.DefaultWALDir(dataDir)
	if values["wal-dir"] != "" {
		walDir = member.Absolute(workingDir, values["wal-dir"])
	}
	return []string{member.DatabaseDir(dataDir), walDir}
}

// IsWithin reports whether a path is a directory, or is below it.
func IsWithin(file, dir string) bool {
	return strings.HasPrefix(path.Clean(file)+"/", path.Clean(dir)+"/")
}

// WALLinkAt returns the target of a path that is member/wal in a data directory and a symbolic link, or "".
func (v View) WALLinkAt(name, dir string) string {
	dataDir := path.Dir(path.Dir(dir))
	if dir != member.DefaultWALDir(dataDir) {
		return ""
	}
	return v.HostOrZero(name).Facts.Dirs[dataDir].WALLink
}

// RealPath resolves the symbolic links in the path of a directory, as far as they were observed.
func (v View) RealPath(name, dir string) string {
	dir = cmp.Or(v.WALLinkAt(name, dir), dir)
	return cmp.Or(v.HostOrZero(name).Facts.Dirs[dir].Real, dir)
}

// HasWALLink reports whether member/wal in the wanted data directory leads to the wanted WAL.
func (v View) HasWALLink(name string) bool {
	w := InstallationOn(v, name).Wanted
	return v.RealPath(name, member.DefaultWALDir(w.DataDir)) == v.RealPath(name, w.WAL.Path)
}

// OldCopiesOn returns the data that is set aside in directories which the member on a host has left. It
// leaves out a path that has become a link, because what that leads to is not the copy.
func OldCopiesOn(v View, name string) (all []host.Aside) {
	for _, p := range v.RolloutOn(name).OldCopies {
		d := v.HostOrZero(name).Facts.Dirs[p]
		if len(d.Entries)+len(d.Aside) > 0 && path.Base(cmp.Or(d.Real, p)) == path.Base(p) {
			all = append(all, host.Aside{Path: p, Bytes: d.UsedBytes, Since: d.Modified})
		}
	}
	return all
}

// WorkingDirGlobs match the entries of a working directory. The first matches the data that is set aside.
func WorkingDirGlobs(dir string) []string {
	return []string{host.AsidePath(dir, "*"), path.Join(dir, "*")}
}

// AbandonedWorkingDir returns the unit's WorkingDirectory if it has only data that was set aside, or "". An
// earlier release left it so when it moved the data, and kept no record.
func AbandonedWorkingDir(v View, name string) string {
	in := InstallationOn(v, name)
	dir := WorkingDir(in)
	if dir == "" || in.Wanted.DataDir == "" || !path.IsAbs(in.Next.Values["data-dir"]) {
		return ""
	}
	hasData := func(used string) bool { return IsWithin(used, dir) }
	isInUse := slices.ContainsFunc(append(in.DataDirs(), in.Wanted.DataDir, in.Wanted.WAL.Path), hasData)
	isOverridden := path.Clean(v.SettingsReaderOn(name).Directives().Last("WorkingDirectory").Value) != dir
	found, globs := v.HostOrZero(name).Facts.Globs, WorkingDirGlobs(dir)
	isOtherFile := func(entry string) bool {
		return !slices.Contains(found[globs[0]], entry) && path.Base(entry) != "lost+found"
	}
	if isInUse || isOverridden || len(found[globs[0]]) == 0 || slices.ContainsFunc(found[globs[1]], isOtherFile) {
		return ""
	}
	return dir
}

// OldEndpointsOn returns the addresses by which a file on a host can name a client port that is closed
// in a rollout.
func OldEndpointsOn(v View, on string) (all []string) {
	for _, h := range v.Wanted.Hosts {
		wanted := InstallationOn(v, h.Name).Wanted.ClientURL
		addresses := []string{HostOfURL(wanted), h.Name, h.Addr}
		if h.Name == on {
			addresses = append(addresses, "127.0.0.1", "localhost", "::1")
		}
		for _, port := range v.RolloutClientPorts(h.Name) {
			for _, address := range addresses {
				if port != EndpointPort(wanted) && address != "" {
					all = append(all, net.JoinHostPort(address, strconv.Itoa(port)))
				}
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// IsOlderCopy reports whether a directory lacks writes that another has. A copy keeps the modification
// times of the original, in whole seconds on some file systems.
func IsOlderCopy(copied, original host.Dir) bool {
	written := original.Changed
	if copied.Changed.Nanosecond() == 0 {
		written = written.Truncate(time.Second)
	}
	return copied.Changed.Before(written)
}

// CopyWasUsed reports whether etcd has written to a copy that a rollout has made on a host.
func (v View) CopyWasUsed(name, dir string) bool {
	made, isCopy := v.RolloutOn(name).Copied[dir]
	return isCopy && v.WALLinkAt(name, dir) == "" && v.HostOrZero(name).Facts.Dirs[dir].Changed.After(made)
}

// NewerDataElsewhere says which directory of a move has writes that the one lacks which etcd reads with
// some settings, or returns "". A member that starts without them forgets what it has acknowledged.
func NewerDataElsewhere(v View, name string, values settings.Values) string {
	moves := v.RolloutOn(name).Moves
	if len(moves) == 0 {
		return ""
	}
	dirs, inUse := v.HostOrZero(name).Facts.Dirs, PathsInUse(v, name, values)
	isInUse := func(dir string) bool {
		return slices.ContainsFunc(inUse, func(used string) bool { return v.RealPath(name, used) == v.RealPath(name, dir) })
	}
	for _, m := range moves {
		used, other := m.From.Path, m.To.Path
		if isInUse(other) {
			used, other = other, used
		}
		if !isInUse(used) || isInUse(other) {
			continue
		}
		if IsOlderCopy(dirs[used], dirs[other]) || v.CopyWasUsed(name, other) {
			return fmt.Sprintf("%s has writes that %s lacks", other, used)
		}
	}
	return ""
}

// OtherScheme returns the scheme of a member's configuration, if etcd_scheme asks for the other one.
func OtherScheme(v View, name string) (scheme string, differs bool) {
	in := InstallationOn(v, name)
	conf, err := in.Configured()
	if err != nil || !v.Spec(name).IsSet(varname.Scheme) {
		return "", false
	}
	wanted, _, _ := strings.Cut(in.ClientURL, "://")
	scheme, _, _ = strings.Cut(conf.ClientURL, "://")
	return scheme, scheme != "" && !strings.Contains(conf.ClientURL, wanted+"://")
}
