package hosttools

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/host"
)

// This file is for labs without real owners, whose etcd can open any file. A real one fails on
// data or a key that root has created. To notice that, recordsDir has a record for each file
// whose owner is known, and the periods in which a user other than root created files. Where
// these do not prove that etcd may use its files, the verdict is unknown.

const (
	// checkOwnersTool is run at the end of a script, on each host that has a loginRecord.
	checkOwnersTool = "check-owners"
	loginRecord     = ".login"
)

func recordPath(name string) string { return filepath.Join(embedded.ToolsDir, recordsDir, name) }

// addRecord adds a line to a record. Without it, checkOwners is only more cautious.
func (c *call) addRecord(name, line string) {
	if c.OwnersEnforced {
		return
	}
	if f, err := os.OpenFile(recordPath(name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600); err == nil {
		fmt.Fprintln(f, line)
		_ = f.Close()
	}
}

// createdBy records that a user has created the files since a time.
func (c *call) createdBy(user string, since time.Time) {
	c.addRecord(c.host+"-"+user, fmt.Sprint(since.UnixNano(), time.Now().UnixNano()))
}

// recordOpenData records that the data of a running member belongs to its user, except where
// the script has said otherwise.
func (c *call) recordOpenData(ctx context.Context) {
	if c.OwnersEnforced {
		return
	}
	facts, _ := c.lab.Host(c.host).Look(ctx, host.Question{Processes: []string{"etcd"}}) // as for addRecord
	for _, p := range facts.Processes["etcd"] {
		if len(p.Deleted) > 0 {
			continue // the script has replaced the files
		}
		for _, open := range p.Open {
			dir := filepath.Dir(open)
			files, _ := filepath.Glob(dir + "/*")
			for _, file := range append(files, dir, filepath.Dir(dir)) {
				id, _ := identify(file)
				if _, err := os.Stat(recordPath(id)); err != nil {
					c.addRecord(id, p.User+":"+p.User)
				}
			}
		}
	}
}

// ownerOf returns the user and group of a file, given those that the host reports. A file that
// the script has created is root's, unless a record says that it is the user's.
func (c *call) ownerOf(file, user string, reported host.File) (owner, group string) {
	id, born := identify(file)
	if recorded, err := os.ReadFile(recordPath(id)); err == nil {
		owner, group, _ = strings.Cut(strings.TrimSpace(string(recorded)), ":")
		return owner, group
	}
	if born.Before(c.Began) {
		return reported.Owner, reported.Group
	}
	periods, _ := os.ReadFile(recordPath(c.host + "-" + user)) // there may be none
	for line := range strings.Lines(string(periods)) {
		var from, to int64
		if _, err := fmt.Sscan(line, &from, &to); err == nil && from <= born.UnixNano() && born.UnixNano() <= to {
			return user, user
		}
	}
	return root, root
}

// Permissions, as the bits of one class of users.
const (
	maySearch fs.FileMode = 1
	mayWrite  fs.FileMode = 2
	mayRead   fs.FileMode = 4
)

// neededPermissions returns what etcd needs on each existing file and directory outside its
// data. In place of a missing one that it would create, it needs the parent.
func (s Service) neededPermissions() map[string]fs.FileMode {
	needed := map[string]fs.FileMode{}
	need := func(file string, may fs.FileMode) {
		for ; file != "/"; file = filepath.Dir(file) {
			if info, err := os.Stat(file); err == nil {
				if needed[file] |= may; info.IsDir() {
					needed[file] |= maySearch
				}
				may = 0
			} else {
				may &= mayWrite
			}
		}
	}
	for _, file := range s.read {
		need(file, mayRead)
	}
	for _, file := range slices.Concat(s.DataDirs, s.logs) {
		need(file, mayRead|mayWrite)
	}
	return needed
}

// checkOwners fails if the unit's user may be unable to use one of its files.
func (c *call) checkOwners(ctx context.Context, s Service) error {
	user := cmp.Or(s.unit.User, root)
	if c.OwnersEnforced || user == root {
		return nil
	}
	c.recordOpenData(ctx)
	check := func(file string, needed fs.FileMode, reported host.File) error {
		info, err := os.Stat(file)
		if err != nil {
			return nil // a running member has removed it
		}
		may := info.Mode().Perm()
		if owner, group := c.ownerOf(file, user, reported); owner == user {
			may >>= 6
		} else if group == cmp.Or(s.unit.Group, user) {
			may >>= 3
		}
		if may&needed != needed {
			return unsupported(fmt.Sprintf("%s may be closed to the user %s, and only a lab of root has real owners", file, user))
		}
		return nil
	}
	needed := s.neededPermissions()
	files := slices.Sorted(maps.Keys(needed))
	facts, err := c.lab.Host(c.host).Look(ctx, host.Question{Files: files})
	for _, file := range files {
		err = cmp.Or(err, check(file, needed[file], facts.Files[file]))
	}
	for _, dir := range s.DataDirs {
		for _, pattern := range []string{"/member", "/member/*", "/member/*/*", "/*.wal"} {
			data, _ := filepath.Glob(dir + pattern)
			for _, file := range data {
				err = cmp.Or(err, check(file, mayRead|mayWrite, facts.Files[dir]))
			}
		}
	}
	return err
}

// checkStart fails if the lab cannot tell whether etcd would start on a real host.
func (c *call) checkStart(ctx context.Context) error {
	if c.ByHand {
		return nil
	}
	on := c.lab.Host(c.host)
	member, err := etcdunit.Find(ctx, on)
	if err != nil {
		return err
	}
	others, err := etcdunit.List(ctx, on) // the script may be about to start a new unit
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(u etcdunit.Unit) bool { return u.Name == member.Name })
	for _, u := range append(others, member) {
		s, err := readService(ctx, on, u)
		if err != nil {
			return err
		}
		if err := cmp.Or(s.checkDirectives(), c.checkOwners(ctx, s)); err != nil {
			return err
		}
	}
	return nil
}

// smallFile returns the content of a configuration file or a key, and nil for anything else.
func smallFile(file string) []byte {
	if info, err := os.Lstat(file); err != nil || !info.Mode().IsRegular() || info.Size() > 1<<16 {
		return nil
	}
	content, _ := os.ReadFile(file) // nil if it cannot be read
	return content
}

func (c *call) chown(ctx context.Context, args []string) error {
	set := flags("f v/verbose c/changes h")
	recursive := set.BoolP("recursive", "R", false, "")
	args, err := parse(set, args, 2)
	if err != nil {
		return err
	}
	user, group, _ := strings.Cut(args[0], ":")
	return c.give(ctx, args[1:], user, cmp.Or(group, user), *recursive)
}

// give sets the owner of files, for checkOwners and for what the host reports.
func (c *call) give(ctx context.Context, files []string, user, group string, recursive bool) error {
	switch {
	case c.user != root:
		return errNotRoot
	case user == "" || user == admin || c.checkUser(ctx, user) != nil: // the rights of a session are set when it starts
		return unsupported("owner " + user)
	}
	for _, top := range files {
		top, err := filepath.Abs(top)
		if err == nil {
			top, err = filepath.EvalSymlinks(top)
		}
		if err != nil {
			return err
		}
		err = filepath.Walk(top, func(file string, info fs.FileInfo, err error) error {
			switch {
			case err != nil:
			case info.IsDir() && file == top: // its files inherit the owner
				err = c.lab.Host(c.host).Do(ctx, host.MakeDir{Path: file, Owner: user, Group: group, Mode: info.Mode().Perm()})
			case strings.HasPrefix(file, "/etc/") && smallFile(file) != nil:
				err = c.lab.Host(c.host).Do(ctx, host.WriteFile{Path: file, Content: smallFile(file), Owner: user, Group: group, Mode: info.Mode().Perm(), Secret: true})
			}
			if id, _ := identify(file); err == nil && id != "" {
				err = os.WriteFile(recordPath(id), []byte(user+":"+group), 0o600)
			}
			if err == nil && !recursive {
				return fs.SkipAll
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *call) install(ctx context.Context, args []string) error {
	set := flags("v/verbose")
	user, group, mode := set.StringP("owner", "o", "", ""), set.StringP("group", "g", "", ""), set.StringP("mode", "m", "755", "")
	dirs, parents := set.BoolP("directory", "d", false, ""), set.BoolP("D", "D", false, "")
	files, err := parse(set, args, 1)
	if err != nil {
		return err
	}
	argv, made := []string{embedded.MachineDir + "/usr/bin/install", "-m", *mode}, files
	if *parents {
		argv = append(argv, "-D")
	}
	last := len(files) - 1
	if info, err := os.Stat(files[last]); *dirs {
		argv = append(argv, "-d")
	} else if made = files[last:]; err == nil && info.IsDir() {
		made = nil
		for _, f := range files[:last] {
			made = append(made, filepath.Join(files[last], filepath.Base(f)))
		}
	}
	if err := local(ctx, os.Stdin, os.Stdout, slices.Concat(argv, []string{"--"}, files)...); err != nil || *user+*group == "" {
		return err
	}
	return c.give(ctx, made, cmp.Or(*user, root), cmp.Or(*group, root), false)
}
