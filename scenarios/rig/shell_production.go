package rig

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// standIns are the files of a lab that a shell sees in place of production's.
type standIns struct {
	rig     *Rig
	tools   string
	replace map[string]string // production's path -> the lab's
	locks   []*os.File        // of the directories that may have mount points
}

// projectMarks are the files that make a directory one from which production is managed.
var projectMarks = []string{"pigsty.yml", "ansible.cfg", "files/pki"}

// mountPointMode marks an empty directory that exists only to be mounted on.
const mountPointMode = fs.ModeDir | fs.ModeSticky | 0o700

// standIns finds the inventories, keys and state that a command could take for the lab's.
// The caller must call release when the command has ended.
func (r *Rig) standIns(tools, dir, line string) (*standIns, error) {
	s := &standIns{rig: r, tools: tools, replace: map[string]string{}}
	own, err := inventory.Read(r.Inventory())
	if err != nil {
		return s, err
	}
	errs := []error{
		os.MkdirAll(r.PKI().Root, 0o755), os.MkdirAll(r.State(), 0o700),
		os.Mkdir(filepath.Join(tools, "empty"), 0o700), os.WriteFile(filepath.Join(tools, "empty.yml"), nil, 0o600),
	}
	projects := projectsOf(dir, line)
	if original := own.Original(); original != "" {
		s.inventory(original)
		projects = append(projects, filepath.Dir(original))
	}
	for _, p := range slices.Compact(slices.Sorted(slices.Values(projects))) {
		errs = append(errs, s.project(p))
	}
	return s, errors.Join(errs...)
}

// projectsOf returns a command's directory, and each directory with a project mark that is
// at or above that one, a path in its command line, this process's directory or ~/pigsty.
func projectsOf(dir, line string) []string {
	starts, projects := []string{dir}, []string{dir}
	for _, word := range ScriptWord.FindAllString(line, -1) {
		if !filepath.IsAbs(word) {
			word = filepath.Join(dir, word)
		}
		starts = append(starts, word)
	}
	if here, err := os.Getwd(); err == nil {
		starts = append(starts, here)
	}
	if me, err := user.Current(); err == nil {
		starts = append(starts, filepath.Join(me.HomeDir, "pigsty"))
	}
	for _, start := range starts {
		at, err := filepath.EvalSymlinks(start)
		for ; err == nil && at != filepath.Dir(at); at = filepath.Dir(at) {
			if slices.ContainsFunc(projectMarks, func(mark string) bool { return localfile.Exists(filepath.Join(at, mark)) }) {
				projects = append(projects, at)
			}
		}
	}
	return projects
}

// project replaces the inventory, the keys and the state in a directory.
func (s *standIns) project(dir string) error {
	lock, err := os.Open(dir)
	if err != nil || dir == "/" {
		_ = lock.Close()
		return nil // the command cannot use it either
	}
	s.locks = append(s.locks, lock)
	_ = syscall.Flock(int(lock.Fd()), syscall.LOCK_SH) // without locks, release keeps the mount points
	s.inventory(filepath.Join(dir, "pigsty.yml"))
	if config := filepath.Join(dir, "ansible.cfg"); localfile.Exists(config) {
		named, _ := inventory.FindConfig([]string{"ANSIBLE_CONFIG=" + config}).Locate() // it need not name one
		for _, path := range named {
			s.inventory(path)
		}
		s.variables(dir)
	}
	for _, name := range mountPoints {
		// What this user cannot create, the command cannot create either.
		err := os.Mkdir(filepath.Join(dir, name), mountPointMode)
		if err != nil && !slices.ContainsFunc([]error{fs.ErrExist, fs.ErrNotExist, fs.ErrPermission, syscall.EROFS, syscall.ENOTDIR}, func(e error) bool { return errors.Is(err, e) }) {
			return err
		}
	}
	s.keysAndState(dir)
	return nil
}

// mountPoints are created in this order where they are missing.
var mountPoints = []string{"files", "files/pki", ".etcdrill"}

func (s *standIns) keysAndState(dir string) {
	s.add(filepath.Join(dir, "files", "pki"), s.rig.PKI().Root)
	s.add(filepath.Join(dir, ".etcdrill"), s.rig.State())
}

// inventory replaces an inventory. In a directory, one file becomes the lab's inventory and
// the others are empty.
func (s *standIns) inventory(path string) {
	if !localfile.Exists(path) {
		return
	}
	entries, err := os.ReadDir(path)
	if err != nil { // it is a file
		s.add(path, s.rig.Inventory())
		s.variables(filepath.Dir(path))
		s.keysAndState(filepath.Dir(path))
		return
	}
	s.variables(path)
	s.keysAndState(path)
	with := s.rig.Inventory()
	for _, e := range entries {
		switch file, ext := filepath.Join(path, e.Name()), filepath.Ext(e.Name()); {
		case e.IsDir() || strings.HasPrefix(e.Name(), "."):
		case ext == "" || ext == ".yml" || ext == ".yaml":
			s.add(file, with)
			with = filepath.Join(s.tools, "empty.yml")
		case ext == ".ini" || ext == ".json":
			s.add(file, filepath.Join(s.tools, "empty.yml"))
		}
	}
}

// variables hides the variable files in a directory. They have production's secrets, and
// would override the lab's inventory.
func (s *standIns) variables(dir string) {
	for _, name := range []string{"group_vars", "host_vars"} {
		s.add(filepath.Join(dir, name), filepath.Join(s.tools, "empty"))
	}
}

// add replaces a path, unless it is missing, holds the lab, or is the lab's own.
func (s *standIns) add(path, with string) {
	path, err := filepath.EvalSymlinks(path)
	lab, _ := filepath.EvalSymlinks(s.rig.Backend.Dir()) // it has the tools, so it exists
	if err == nil && !strings.HasPrefix(path+"/", lab+"/") && !strings.HasPrefix(lab+"/", path+"/") {
		s.replace[path] = with
	}
}

// release removes the mount points, unless another command still uses them. Removing one
// would detach that command's mount.
func (s *standIns) release() {
	for _, lock := range s.locks {
		if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			for _, name := range slices.Backward(mountPoints) {
				if info, err := os.Lstat(filepath.Join(lock.Name(), name)); err == nil && info.Mode()&^fs.ModeSetgid == mountPointMode {
					_ = os.Remove(filepath.Join(lock.Name(), name)) // it stays if it has been filled since
				}
			}
		}
		_ = lock.Close()
	}
}
