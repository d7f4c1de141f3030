package embedded

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
)

// confine sets up the mounts in a namespace of the calling thread, which must be locked, and limits
// the capabilities of the programs that it executes. It returns the user who must run the command,
// or "" for that of this process.
func (c confinement) confine(streams []*os.File) (user string, err error) {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return "", fmt.Errorf("create a mount namespace: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return "", fmt.Errorf("make mounts private: %w", err)
	}
	if c.Root == "" {
		err = c.mountAdmin()
	} else {
		user, err = c.mountHost()
	}
	if err != nil {
		return "", err
	}
	if err := reopenNull(streams); err != nil {
		return "", fmt.Errorf("open /dev/null: %w", err)
	}
	return user, nil
}

// startConfined does the work of confineRole on a thread of the supervisor, and starts the command
// from there. That saves a start of this binary, which costs much more than the mounts.
func (s *supervisor) startConfined(n *node, r request, streams []*os.File) (*exec.Cmd, error) {
	var c confinement
	decoder := json.NewDecoder(strings.NewReader(r.Argv[1]))
	decoder.DisallowUnknownFields() // a later release may ask for more
	if err := decoder.Decode(&c); err != nil {
		return nil, err
	}
	if c.Terminal || len(c.Argv) == 0 {
		return nil, errors.ErrUnsupported
	}
	cmd := s.command(request{Argv: c.Argv, Env: r.Env}, streams)
	// The host's own thread is not used, because the mounts cannot be undone, and a faulty disk may
	// block them.
	confined, err := startThread(func() error {
		user, err := c.confine(streams)
		if err == nil && user != "" {
			cmd.SysProcAttr.Credential, err = machine.Credential(user, "")
		}
		if err == nil {
			cmd.Path, err = lookPath(c.Argv[0], r.Env, c.Dir)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	defer confined.end()
	return cmd, s.spawnWith(n, cmd, func() error {
		return confined.do(func() error {
			if err := unix.Setns(int(n.ns.Fd()), unix.CLONE_NEWNET); err != nil {
				return fmt.Errorf("enter the network namespace: %w", err)
			}
			return cmd.Start()
		})
	})
}

// exec confines this process, and executes the command.
func (c confinement) exec() error {
	runtime.LockOSThread()
	user, err := c.confine([]*os.File{os.Stdin, os.Stdout, os.Stderr})
	if err == nil && user != "" {
		err = machine.SwitchUser(user, "")
	}
	if err != nil {
		return err
	}
	if c.Terminal {
		if err := unix.IoctlSetInt(0, unix.TIOCSCTTY, 0); err != nil {
			return fmt.Errorf("take the terminal: %w", err)
		}
	}
	path, err := exec.LookPath(c.Argv[0])
	if err != nil {
		return err
	}
	return syscall.Exec(path, c.Argv, syscall.Environ()) // Confined.Env, passed on unread
}

// reopenNull replaces the standard streams that are this machine's /dev/null by the read-only
// mount of it. Otherwise chown on /dev/stdin would change the device.
func reopenNull(streams []*os.File) error {
	null, err := unix.Open("/dev/null", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(null)
	var device unix.Stat_t
	if err := unix.Fstat(null, &device); err != nil {
		return err
	}
	for _, f := range streams {
		fd, flags := int(f.Fd()), unix.O_CLOEXEC
		if fd <= unix.Stderr {
			flags = 0
		}
		var stream unix.Stat_t
		if unix.Fstat(fd, &stream) == nil && stream.Mode&unix.S_IFMT == unix.S_IFCHR && stream.Rdev == device.Rdev {
			err = errors.Join(err, unix.Dup3(null, fd, flags))
		}
	}
	return err
}

// A bind shows a file or directory at another path.
type bind struct{ from, to string }

// tools are the binds that make ToolsDir below a root.
func (c confinement) tools(root string) []bind {
	dir := filepath.Join(root, ToolsDir)
	return []bind{{c.Tools, dir}, {c.Executable, filepath.Join(dir, c.Program)}}
}

// mountAdmin hides /run and this machine's disks, and makes its files and settings read-only.
func (c confinement) mountAdmin() error {
	var binds []bind
	writable := []string{"/run", "/dev/pts", "/dev/shm"}
	for _, dir := range append([]string{"/tmp", "/var/tmp", c.Dir}, c.Writable...) {
		dir, err := filepath.EvalSymlinks(dir)
		kernels := below(dir, []string{"/dev", "/proc", "/sys"}) && !below(dir, []string{"/dev/shm"})
		if err == nil && dir != "/" && dir != "/run" && !kernels {
			binds, writable = append(binds, bind{dir, dir}), append(writable, dir)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(c.Replace)) {
		binds, writable = append(binds, bind{c.Replace[path], path}), append(writable, path)
	}
	if c.HostsFile != "" {
		binds = append(binds, bind{c.HostsFile, "/etc/hosts"})
	}
	if err := mountOverRun(append(binds, c.tools("/")...), replaceDevices); err != nil {
		return err
	}
	if err := readOnly(func(point string) bool { return !below(point, writable) }); err != nil {
		return err
	}
	dropped := []uintptr{
		unix.CAP_SYS_TIME, unix.CAP_SYS_BOOT, unix.CAP_SYS_MODULE, unix.CAP_SYS_ADMIN, unix.CAP_SYS_RAWIO, unix.CAP_MKNOD,
		unix.CAP_SYS_PTRACE, // /proc/1/root leads to this machine's /dev and /proc/sys
	}
	return errors.Join(os.Chdir(c.Dir), dropCapabilities(func(capability uintptr) bool { return slices.Contains(dropped, capability) }))
}

// replaceDevices covers /dev with one that has only harmless devices, and its own terminals and
// shared memory.
func replaceDevices() error {
	const dev = "/run/dev"
	if err := os.Mkdir(dev, 0o755); err != nil {
		return err
	}
	if err := mountDevices(dev); err != nil {
		return err
	}
	errs := []error{os.Mkdir(dev+"/pts", 0o755), os.Mkdir(dev+"/shm", 0o755), os.Symlink("pts/ptmx", dev+"/ptmx"),
		unix.Mount("devpts", dev+"/pts", "devpts", unix.MS_NOSUID|unix.MS_NOEXEC, "newinstance,ptmxmode=0666"),
		unix.Mount("tmpfs", dev+"/shm", "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=1777")}
	return errors.Join(append(errs, unix.Mount(dev, "/dev", "", unix.MS_MOVE, ""), os.Remove(dev))...)
}

// mountDevices makes a /dev without this machine's disks at a path.
func mountDevices(dev string) error {
	if err := unix.Mount("tmpfs", dev, "tmpfs", unix.MS_NOSUID, "mode=755"); err != nil {
		return err
	}
	var errs []error
	for _, name := range []string{"/null", "/zero", "/full", "/random", "/urandom", "/tty"} {
		errs = append(errs, os.WriteFile(dev+name, nil, 0o600), unix.Mount("/dev"+name, dev+name, "", unix.MS_BIND, ""))
	}
	for name, target := range map[string]string{"/fd": "", "/stdin": "/0", "/stdout": "/1", "/stderr": "/2"} {
		errs = append(errs, os.Symlink("/proc/self/fd"+target, dev+name))
	}
	return errors.Join(errs...)
}

// mountOverRun mounts an empty file system on /run, calls cover, and then mounts the binds in
// order. Their sources are opened first, because they may be hidden by then.
func mountOverRun(binds []bind, cover func() error) error {
	sources := make([]string, len(binds))
	for i, b := range binds {
		fd, err := unix.Open(b.from, unix.O_PATH|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open %s: %w", b.from, err)
		}
		defer unix.Close(fd)
		sources[i] = "/proc/self/fd/" + strconv.Itoa(fd)
	}
	if err := unix.Mount("tmpfs", "/run", "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755"); err != nil {
		return fmt.Errorf("mount /run: %w", err)
	}
	if err := cover(); err != nil {
		return fmt.Errorf("set up /dev: %w", err)
	}
	for i, b := range binds {
		_, err := os.Stat(b.to)
		if errors.Is(err, fs.ErrNotExist) {
			err = makeMountPoint(b.to, sources[i])
		}
		if err == nil {
			err = unix.Mount(sources[i], b.to, "", unix.MS_BIND|unix.MS_REC, "")
		}
		if err != nil {
			return fmt.Errorf("mount %s on %s: %w", b.from, b.to, err)
		}
	}
	return nil
}

// makeMountPoint creates an empty directory or file, whichever the source is.
func makeMountPoint(at, source string) error {
	if info, err := os.Stat(source); err != nil || info.IsDir() {
		return errors.Join(err, os.MkdirAll(at, 0o755))
	}
	return errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, nil, 0o600))
}

// readOnly remounts the chosen mount points of this thread read-only.
func readOnly(chosen func(point string) bool) error {
	table, err := os.ReadFile("/proc/thread-self/mountinfo")
	if err != nil {
		return err
	}
	// A user namespace may not clear these flags.
	kept := map[string]uintptr{"nosuid": unix.MS_NOSUID, "nodev": unix.MS_NODEV, "noexec": unix.MS_NOEXEC}
	flags := map[string]uintptr{} // of the last mount on each point, which hides the others
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if len(fields) < 6 {
			continue
		}
		point := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(fields[4])
		if !chosen(point) {
			continue
		}
		flags[point] = unix.MS_REMOUNT | unix.MS_BIND | unix.MS_RDONLY
		for option := range strings.SplitSeq(fields[5], ",") {
			flags[point] |= kept[option]
		}
	}
	for point, f := range flags {
		// A point that is hidden, or closed to this user, cannot be written to either.
		err := unix.Mount("", point, "", f, "")
		if err != nil && err != unix.ENOENT && err != unix.EACCES && err != unix.EINVAL {
			return fmt.Errorf("make %s read-only: %w", point, err)
		}
	}
	return nil
}

// below reports whether a path is one of some directories, or inside one.
func below(path string, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") })
}
