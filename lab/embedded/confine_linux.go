package embedded

import (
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
)

// exec sets up the mounts in a namespace of this thread, and executes the command.
func (c confinement) exec() error {
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("create a mount namespace: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	mount := c.mountAdmin
	if c.Root != "" {
		mount = c.mountHost
	}
	if err := mount(); err != nil {
		return err
	}
	if err := os.Chdir(c.Dir); err != nil {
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
	writable := []string{"/run", "/dev"}
	for _, dir := range append([]string{"/tmp", "/var/tmp", c.Dir}, c.Writable...) {
		dir, err := filepath.EvalSymlinks(dir)
		if err == nil && dir != "/" && dir != "/run" {
			binds, writable = append(binds, bind{dir, dir}), append(writable, dir)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(c.Replace)) {
		binds, writable = append(binds, bind{c.Replace[path], path}), append(writable, path)
	}
	if c.HostsFile != "" {
		binds = append(binds, bind{c.HostsFile, "/etc/hosts"})
	}
	if err := mountOverRun(append(binds, c.tools("/")...)); err != nil {
		return err
	}
	if err := replaceDevices(); err != nil {
		return fmt.Errorf("set up /dev: %w", err)
	}
	if err := readOnly(func(point string) bool { return !below(point, writable) }); err != nil {
		return err
	}
	dropped := []uintptr{unix.CAP_SYS_TIME, unix.CAP_SYS_BOOT, unix.CAP_SYS_MODULE, unix.CAP_SYS_ADMIN, unix.CAP_SYS_RAWIO, unix.CAP_MKNOD}
	return dropCapabilities(func(capability uintptr) bool { return slices.Contains(dropped, capability) })
}

// replaceDevices covers /dev with one that has only harmless devices, terminals and shared memory.
func replaceDevices() error {
	const dev = "/run/dev"
	if err := os.Mkdir(dev, 0o755); err != nil {
		return err
	}
	if err := mountDevices(dev); err != nil {
		return err
	}
	errs := []error{os.Mkdir(dev+"/pts", 0o755), os.Mkdir(dev+"/shm", 0o755), os.Symlink("pts/ptmx", dev+"/ptmx"),
		unix.Mount("devpts", dev+"/pts", "devpts", unix.MS_NOSUID|unix.MS_NOEXEC, "newinstance,ptmxmode=0666")}
	if _, err := os.Stat("/dev/shm"); err == nil { // it may hold a writable directory
		errs = append(errs, unix.Mount("/dev/shm", dev+"/shm", "", unix.MS_BIND|unix.MS_REC, ""))
	}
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

// mountOverRun mounts an empty file system on /run, and then the binds in order. Their
// sources are opened first, because they may be below /run.
func mountOverRun(binds []bind) error {
	sources := make([]string, len(binds))
	for i, b := range binds {
		fd, err := unix.Open(b.from, unix.O_PATH|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open %s: %w", b.from, err)
		}
		sources[i] = "/proc/self/fd/" + strconv.Itoa(fd)
	}
	if err := unix.Mount("tmpfs", "/run", "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755"); err != nil {
		return fmt.Errorf("mount /run: %w", err)
	}
	for i, b := range binds {
		_, err := os.Stat(b.to)
		if errors.Is(err, fs.ErrNotExist) {
			err = os.MkdirAll(b.to, 0o755)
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
