package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
)

// stage is where the root of a host is assembled.
const stage = "/run/host"

func staged(path string) string { return filepath.Join(stage, path) }

// mountHost assembles a root from the host's files and this machine's programs, and
// changes to it. It returns the user as confine does.
func (c confinement) mountHost() (user string, err error) {
	if err := checkLoader(); err != nil {
		return "", err
	}
	binds := slices.Concat([]bind{{c.Root, stage}, {"/usr", staged("usr")}, {"/proc", staged("proc")}}, c.tools(stage))
	own := []string{staged("dev/shm")} // writable, although below a protected directory
	if c.Programs != "" {
		binds = append(binds, bind{"/usr", staged(MachineDir + "/usr")}, bind{c.Root + "/usr/bin", staged(HostBinDir)})
		for _, b := range []bind{
			{c.Programs, "/usr/bin"}, {c.Programs, "/usr/sbin"},
			{c.Root + "/usr/local", "/usr/local"}, {c.Root + "/usr/lib/systemd/system", "/usr/lib/systemd/system"},
		} {
			if info, err := os.Lstat(b.to); err == nil && info.IsDir() { // no mount point may be created in /usr
				binds, own = append(binds, bind{b.from, staged(b.to)}), append(own, staged(b.to))
			}
		}
	} else if _, err := os.Stat("/etc/alternatives"); err == nil {
		binds = append(binds, bind{"/etc/alternatives", staged("etc/alternatives")})
	}
	protected := []string{staged("usr"), staged("proc"), staged("dev"), staged("etc/alternatives"), staged(MachineDir), filepath.Join(stage, ToolsDir, c.Program)}
	if err := mountOverRun(binds, func() error { return nil }); err != nil {
		return "", err
	}
	if err := c.mountHostDevices(); err != nil {
		return "", fmt.Errorf("set up /dev: %w", err)
	}
	if err := mountBoot(); err != nil {
		return "", fmt.Errorf("set up /proc: %w", err)
	}
	isRoot, enforced := c.User == "" || c.User == "root", machine.EnforcesOwners(c.Root)
	kept := []uintptr{unix.CAP_KILL, unix.CAP_NET_BIND_SERVICE, unix.CAP_NET_RAW}
	if isRoot {
		kept = append(kept, unix.CAP_DAC_OVERRIDE, unix.CAP_FOWNER, unix.CAP_CHOWN, unix.CAP_NET_ADMIN)
	} else if !enforced {
		writable, err := c.mountForUser()
		if err != nil {
			return "", fmt.Errorf("set up the rights of %s: %w", c.User, err)
		}
		protected, own = []string{stage}, append(writable, staged(ToolsDir), staged("dev/shm"))
	}
	if err := readOnly(func(point string) bool { return below(point, protected) && !slices.Contains(own, point) }); err != nil {
		return "", err
	}
	name, _ := os.ReadFile(filepath.Join(c.Root, "etc/hostname")) // a script may have removed it
	if err := unix.Unshare(unix.CLONE_NEWUTS); err != nil {
		return "", fmt.Errorf("create a namespace for the host name: %w", err)
	}
	if err := errors.Join(unix.Sethostname([]byte(strings.TrimSpace(string(name)))), unix.Chroot(stage)); err != nil {
		return "", err
	}
	// As with sudo, the working directory may be closed to the user.
	err = errors.Join(os.Chdir(c.Dir), dropCapabilities(func(capability uintptr) bool { return !slices.Contains(kept, capability) }))
	if err != nil || isRoot || !enforced {
		return "", err
	}
	return c.User, nil
}

// mountHostDevices makes the host's /dev, with the host's own shared memory.
func (c confinement) mountHostDevices() error {
	const shm = "/dev/shm"
	own, err := os.OpenFile(staged(shm), unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		return fmt.Errorf("the lab's host has no shared memory; create the lab again: %w", err)
	}
	defer own.Close()
	return errors.Join(mountDevices(staged("dev")), os.Mkdir(staged(shm), 0o755),
		unix.Mount(fmt.Sprint("/proc/self/fd/", own.Fd()), staged(shm), "", unix.MS_BIND, ""))
}

// mountBoot shows the host's boot ID and uptime in place of this machine's.
func mountBoot() error {
	const uptime = "/run/uptime"
	bootID := staged("run/boot_id")
	info, err := os.Lstat(bootID)
	if err != nil || !info.Mode().IsRegular() {
		return nil // a script has removed it
	}
	seconds := time.Since(info.ModTime()).Seconds()
	return errors.Join(os.WriteFile(uptime, fmt.Appendf(nil, "%.2f %.2[1]f\n", seconds), 0o444),
		unix.Mount(uptime, staged("proc/uptime"), "", unix.MS_BIND, ""),
		unix.Mount(bootID, staged("proc/sys/kernel/random/boot_id"), "", unix.MS_BIND, ""))
}

// checkLoader requires that the host's /lib and /lib64 lead to this machine's libraries.
func checkLoader() error {
	if info, err := os.Lstat("/lib"); err != nil || info.IsDir() {
		return errors.New("commands on a host need a machine whose /lib is a link into /usr; use the container lab")
	}
	return nil
}

// mountForUser covers what the user may not read, and returns the mount points that must
// stay writable. It is for labs whose files have one real owner, where modes do not stop the user.
func (c confinement) mountForUser() (writable []string, err error) {
	const closedDir, closedFile = "/run/closed.d", "/run/closed"
	dirs, closed, err := machine.Access(c.Root, c.User)
	errs := []error{err, os.Mkdir(closedDir, 0), os.WriteFile(closedFile, nil, 0)}
	cover := func(from, to string) {
		if err := unix.Mount(from, to, "", unix.MS_BIND, ""); err != unix.ENOENT { // it may be gone by now
			errs = append(errs, err)
		}
	}
	for _, dir := range dirs {
		cover(staged(dir), staged(dir))
		writable = append(writable, staged(dir))
	}
	for _, name := range closed {
		if info, err := os.Stat(staged(name)); err == nil && info.IsDir() {
			if !below(c.Dir, []string{name}) { // sudo keeps the working directory
				cover(closedDir, staged(name))
			}
		} else {
			cover(closedFile, staged(name))
		}
	}
	return writable, errors.Join(errs...)
}

// dropCapabilities takes the chosen capabilities from the programs that this thread executes.
// In a lab of root, they would act on this machine.
func dropCapabilities(chosen func(capability uintptr) bool) error {
	for capability := range uintptr(64) {
		if !chosen(capability) {
			continue
		}
		if err := unix.Prctl(unix.PR_CAPBSET_DROP, capability, 0, 0, 0); err != nil && err != unix.EINVAL {
			return fmt.Errorf("drop capability %d: %w", capability, err)
		}
	}
	// Root would regain its inheritable capabilities.
	header, sets := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	if err := unix.Capget(&header, &sets[0]); err != nil {
		return err
	}
	sets[0].Inheritable, sets[1].Inheritable = 0, 0
	return unix.Capset(&header, &sets[0])
}
