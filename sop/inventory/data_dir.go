package inventory

import (
	"fmt"
	"path"
	"strings"
)

// CheckDataDir returns an error if a path cannot be a member's data directory, whose content
// procedures move and delete.
func CheckDataDir(dir string) error {
	if fault := pathFault(dir); fault != "" {
		return fmt.Errorf("%q cannot be a data directory: %s", dir, fault)
	}
	return nil
}

// pathFault returns the reason why a directory must not be emptied or moved, or "" if it may
// be.
func pathFault(p string) string {
	switch {
	case !path.IsAbs(p):
		return "it is not absolute"
	case strings.ContainsAny(p, "\x00\n\r"):
		return "it contains unsafe characters"
	case path.Clean(p) != strings.TrimSuffix(p, "/"):
		return "it is not a clean path; write " + path.Clean(p)
	}
	parts := strings.Split(strings.Trim(p, "/"), "/")
	if len(parts) < 2 || parts[0] == "" {
		return "it is less than two levels deep"
	}
	switch parts[0] {
	case "etc", "usr", "bin", "sbin", "lib", "lib64", "boot", "dev", "proc", "sys", "run":
		return "/" + parts[0] + " is a system directory"
	}
	switch path.Clean(p) {
	case "/var/lib", "/var/log", "/var/cache", "/var/spool", "/var/tmp", "/var/run", "/var/lock":
		return "it is a system directory"
	}
	return ""
}
