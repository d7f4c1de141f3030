package view

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
)

// The file systems that a host mounts at boot are in these files.
const (
	Fstab             = "/etc/fstab"
	EnabledMountUnits = "/etc/systemd/system/*/*mount" // also matches automounts
)

// FileSystemOf returns the file system that a directory is, or would be, on. It is zero if that is unknown.
func FileSystemOf(v View, name, dir string) (found host.Mount) {
	real := v.RealPath(name, dir)
	for _, m := range v.HostOrZero(name).Facts.Mounts {
		if isOn(real, m.Path) && len(m.Path) >= len(found.Path) {
			found = m
		}
	}
	return found
}

func isOn(dir, mountPoint string) bool { return mountPoint == "/" || IsWithin(dir, mountPoint) }

// DescribeFileSystem names a file system by its mount point, type and device.
func DescribeFileSystem(m host.Mount) string {
	return fmt.Sprintf("%s (%s, %s)", m.Path, m.Type, m.Source)
}

// fstabOptions returns the options of each mount point in a host's fstab.
func fstabOptions(facts host.Facts) map[string][]string {
	all := map[string][]string{}
	for line := range strings.Lines(string(facts.Files[Fstab].Content)) {
		fields := append(strings.Fields(line), "", "", "", "")
		if path.IsAbs(fields[1]) && !strings.HasPrefix(fields[0], "#") {
			point := path.Clean(strings.ReplaceAll(fields[1], `\040`, " "))
			all[point] = strings.Split(fields[3], ",") // the last line counts
		}
	}
	return all
}

// LateMountOption returns the option in fstab with which services may start before a directory is mounted, or "".
func LateMountOption(v View, name, dir string) string {
	point := FileSystemOf(v, name, dir).Path
	options := fstabOptions(v.HostOrZero(name).Facts)[point]
	for _, option := range []string{"nofail", "_netdev"} {
		if slices.Contains(options, option) && point != "/" && !slices.Contains(options, "x-systemd.automount") {
			return option
		}
	}
	return ""
}

// bootMounts returns the mount points that a host mounts by itself, each with the file that says so.
func bootMounts(facts host.Facts) map[string]string {
	all := map[string]string{}
	for point, options := range fstabOptions(facts) {
		if !slices.Contains(options, "noauto") || slices.Contains(options, "x-systemd.automount") {
			all[point] = Fstab
		}
	}
	for _, file := range facts.Globs[EnabledMountUnits] {
		all[member.MountPointOf(path.Base(file))] = file
	}
	return all
}

// WhyGoneAfterReboot says why a directory on a host will not have its contents after a reboot, or returns "".
func WhyGoneAfterReboot(v View, name, dir string) string {
	mounted, real := FileSystemOf(v, name, dir), v.RealPath(name, dir)
	if mounted.Path == "" {
		return ""
	}
	var atBoot, source string
	for point, file := range bootMounts(v.HostOrZero(name).Facts) {
		if !isOn(real, point) && isOn(dir, point) { // the file names a link to the mount point
			point = strings.TrimSuffix(real, strings.TrimPrefix(dir, point))
		}
		if isOn(real, point) && len(point) > len(atBoot) {
			atBoot, source = point, file
		}
	}
	isInMemory := slices.Contains([]string{"tmpfs", "ramfs", "devtmpfs"}, mounted.Type) ||
		strings.HasPrefix(mounted.Source, "/dev/ram") || strings.HasPrefix(mounted.Source, "/dev/zram")
	hasPresentData := mounted == FileSystemOf(v, name, InstallationOn(v, name).DataDir)
	mountsItself := mounted.Path == "/" || mounted.Type == "zfs"
	switch {
	case len(atBoot) > len(mounted.Path):
		return fmt.Sprintf("%s is in %s, and is not mounted; after a reboot, that disk would hide %s", atBoot, source, dir)
	case isInMemory:
		return fmt.Sprintf("%s is on %s, which is in memory", dir, DescribeFileSystem(mounted))
	case atBoot != mounted.Path && !mountsItself && !hasPresentData:
		return fmt.Sprintf("%s is on %s, which neither %s nor an enabled unit mounts at boot",
			dir, DescribeFileSystem(mounted), Fstab)
	}
	return ""
}
