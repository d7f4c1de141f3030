package machine

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"strings"
)

const (
	publicDir = 0o777 | fs.ModeSticky
	// bootIDFile is what commands on the host see as the kernel's boot ID.
	bootIDFile = "/run/boot_id"
)

// usualDirs are the directories of a freshly installed host that have mode 0755.
const usualDirs = `/ /boot /data /dev /etc /etc/cron.d /etc/cron.daily /etc/cron.hourly /etc/cron.weekly
	/etc/default /etc/logrotate.d /etc/pki /etc/profile.d /etc/security /etc/security/limits.d /etc/ssl
	/etc/ssl/certs /etc/sysctl.d /etc/systemd /etc/systemd/system /etc/systemd/system/multi-user.target.wants
	/etc/tmpfiles.d /home /media /mnt /opt /proc /run /srv /usr /usr/bin /usr/lib /usr/lib/systemd
	/usr/lib/systemd/system /usr/local /usr/local/bin /usr/local/etc /usr/local/lib /usr/local/sbin
	/usr/local/share /usr/local/src /usr/sbin /var /var/backups /var/cache /var/lib /var/log /var/opt /var/spool`

// firstHostname returns the host name of a new machine: host-10-10-10-11 for an address.
func firstHostname(name string) string {
	if _, err := netip.ParseAddr(name); err != nil {
		return name
	}
	return "host-" + strings.NewReplacer(".", "-", ":", "-").Replace(name)
}

// furnish creates the files and directories of a freshly installed host. It keeps those that
// exist.
func (t tree) furnish(name string) error {
	errs := []error{os.MkdirAll(string(t), 0o755)}
	for _, dir := range strings.Fields(usualDirs) {
		errs = append(errs, t.ensureDir(dir, 0o755))
	}
	for dir, mode := range map[string]fs.FileMode{
		"/etc/ssl/private": 0o700, "/home/dba": 0o700, "/root": 0o700, "/var/tmp": publicDir,
	} {
		errs = append(errs, t.ensureDir(dir, mode))
	}
	// The links are relative, so that they also stay in the root when followed from outside.
	for link, target := range map[string]string{
		"/bin": "usr/bin", "/lib": "usr/lib", "/lib64": "usr/lib64", "/sbin": "usr/sbin",
		"/var/lock": "../run/lock", "/var/run": "../run",
	} {
		if err := os.Symlink(target, t.path(link)); !errors.Is(err, fs.ErrExist) {
			errs = append(errs, err)
		}
	}
	hosts := "127.0.0.1 localhost\n::1 localhost\n"
	if firstHostname(name) != name {
		hosts += name + " " + firstHostname(name) + "\n"
	}
	for file, content := range map[string]string{
		"/dev/null":       "", // never written; it only has to be a non-directory
		"/etc/hostname":   firstHostname(name) + "\n",
		"/etc/hosts":      hosts,
		"/etc/os-release": "PRETTY_NAME=\"etcdrill lab host\"\nNAME=\"Debian GNU/Linux\"\nID=debian\nVERSION_ID=\"13\"\n",
		"/etc/profile":    "for file in /etc/profile.d/*.sh; do [ ! -r \"$file\" ] || . \"$file\"; done\n",
		"/etc/login.defs": fmt.Sprintf("UID_MIN %[1]d\nUID_MAX %[2]d\nGID_MIN %[1]d\nGID_MAX %[2]d\nSYS_UID_MIN %[1]d\n"+
			"SYS_UID_MAX %[2]d\nSYS_GID_MIN %[1]d\nSYS_GID_MAX %[2]d\nUSERGROUPS_ENAB yes\n", firstID, lastID),
		passwdFile: "root:x:0:0:root:/root:/bin/bash\n" +
			"nobody:x:60600:60600:nobody:/nonexistent:/usr/sbin/nologin\n" +
			"etcd:x:60601:60601::/var/lib/etcd:/usr/sbin/nologin\n" +
			"postgres:x:60602:60602::/var/lib/postgresql:/bin/bash\n" +
			"dba:x:60603:60603::/home/dba:/bin/bash\n",
		groupFile: "root:x:0:\nnogroup:x:60600:\netcd:x:60601:\npostgres:x:60602:\ndba:x:60603:\nadmin:x:60604:dba\n",
	} {
		if _, err := os.Lstat(t.path(file)); err != nil {
			errs = append(errs, os.WriteFile(t.path(file), []byte(content), 0o644), os.Chmod(t.path(file), 0o644))
		}
	}
	return cmp.Or(errs...)
}

// ensureDir creates a directory with a mode, whatever the umask, unless it exists.
func (t tree) ensureDir(name string, mode fs.FileMode) error {
	real, err := t.resolve(name, false)
	if err == nil {
		err = os.Mkdir(t.path(real), mode)
	}
	if err == nil {
		return os.Chmod(t.path(real), mode)
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// resetVolatile empties the directories that a real host keeps in memory. It never follows a
// link that a script has put in the place of one.
func (t tree) resetVolatile(bootID string) error {
	var errs []error
	for _, dir := range []struct {
		name string
		mode fs.FileMode
	}{{"/run", 0o755}, {"/run/lock", publicDir}, {"/tmp", publicDir}, {"/dev/shm", publicDir}} {
		real, err := t.resolve(dir.name, false)
		if err != nil {
			return err
		}
		if info, err := os.Lstat(t.path(real)); err == nil && info.IsDir() {
			errs = append(errs, empty(t.path(real))) // it may be a mount point
		} else {
			errs = append(errs, os.RemoveAll(t.path(real)), t.ensureDir(real, dir.mode))
		}
	}
	return cmp.Or(cmp.Or(errs...), os.WriteFile(t.path(bootIDFile), []byte(bootID+"\n"), 0o444))
}
