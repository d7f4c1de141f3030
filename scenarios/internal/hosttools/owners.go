package hosttools

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A lab has one real user, so its etcd can read any file. A real one fails on data or a key
// that root has created. To notice that, ownersDir has a file for each file that was given
// an owner, and a list of the periods in which a user other than root created files.

func ownersPath(name string) string { return filepath.Join(embedded.ToolsDir, ownersDir, name) }

// createdBy records that a user has created the files since a time.
func (c *call) createdBy(user string, since time.Time) {
	// Without the record, checkOwners is only more cautious.
	if f, err := os.OpenFile(ownersPath(c.host+"-"+user), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600); err == nil {
		fmt.Fprintln(f, since.UnixNano(), time.Now().UnixNano())
		_ = f.Close()
	}
}

// mayBeRoots reports whether the script has created a file, and has not given it to a user.
func (c *call) mayBeRoots(file, user string) bool {
	id, born := identify(file)
	if born.Before(c.Began) {
		return false
	}
	if owner, err := os.ReadFile(ownersPath(id)); err == nil {
		return !slices.Contains(strings.Split(string(owner), ":"), user)
	}
	periods, _ := os.ReadFile(ownersPath(c.host + "-" + user)) // there may be none
	for line := range strings.Lines(string(periods)) {
		var from, to int64
		if _, err := fmt.Sscan(line, &from, &to); err == nil && from <= born.UnixNano() && born.UnixNano() <= to {
			return false
		}
	}
	return true
}

var absolutePath = regexp.MustCompile(`(?:/[\w.@-]+)+`)

// checkOwners fails if a unit's settings name data or a key that its user may be unable to open.
func (c *call) checkOwners(u host.Unit) error {
	if cmp.Or(u.User, root) == root {
		return nil
	}
	paths := absolutePath.FindAllString(strings.Join(slices.Concat(u.Args, u.Env, u.EnvFiles), " "), -1)
	for _, file := range slices.Clone(paths) {
		paths = append(paths, absolutePath.FindAllString(string(smallFile(file)), -1)...)
	}
	for _, file := range paths {
		if info, err := os.Stat(file); err == nil && info.IsDir() {
			file += "/member"
		} else if err != nil || info.Mode()&0o004 != 0 || !bytes.Contains(smallFile(file), []byte("PRIVATE KEY")) {
			continue
		}
		if c.mayBeRoots(file, u.User) {
			return unsupported(fmt.Sprintf("%s is new and was not given to %s with chown, so a real etcd may be unable to open it", file, u.User))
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
				err = os.WriteFile(ownersPath(id), []byte(user+":"+group), 0o600)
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
