package rig

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/sop/config"
)

// A Limit is something that a command needs, and that real hosts may have but the lab does not.
type Limit struct {
	What string // continues "the lab does not support"
	Line string // the line of output that shows it; empty if the simulation has recorded it
	// Optional is set if the command can have done its work on etcd without it. Such a limit
	// matters only if something fails.
	Optional bool
}

// A limitSign is an error with which ordinary programs meet a limit.
type limitSign struct {
	what     string
	pattern  *regexp.Regexp // its group, if it has one, is the name of what is missing
	optional bool
}

var (
	writeOutside = regexp.MustCompile(`Read-only file system|not writing through dangling symlink|/sys/.*: (?:No such file|Directory nonexistent)`)
	noInternet   = regexp.MustCompile(`Could not resolve host: |unable to resolve host address|Temporary failure resolving`)
	noPackage    = regexp.MustCompile(`Unable to locate package|has no installation candidate|No module named`)
	noProgram    = regexp.MustCompile(`(?:^\S+: \d+: (\S+): not found|(\S+): command not found|env: \W+([\w.-]+)\W+: No such file or directory)$`)
	noUnit       = regexp.MustCompile(`Unit (?:file )?(\S+\.\w+) (?:not found|not loaded|could not be found|does not exist)`)
	noPrivilege  = regexp.MustCompile(`^sysctl: permission denied|\b(?:date|hwclock|chattr|prlimit|ulimit|insmod|dmesg|mknod): .*Operation not permitted`)
)

// limitSigns returns the signs for a kind of lab. The simulation of the embedded lab records
// missing programs, units and privileges by itself.
func limitSigns(kind string) []limitSign {
	signs := []limitSign{
		{"a write outside the lab's files", writeOutside, true},
		{"access to the internet", noInternet, true},
	}
	if kind != ContainerLab {
		return signs
	}
	return append(signs,
		limitSign{"a privilege of root", noPrivilege, true},
		limitSign{"this package", noPackage, false},
		limitSign{"this program", noProgram, false},
		limitSign{"this unit", noUnit, false},
	)
}

// LimitIn returns the limit of a kind of lab that a command's output shows, or the zero Limit. It
// prefers one that is not optional.
func LimitIn(kind, output string) (found Limit) {
	signs := limitSigns(kind)
	for _, line := range OutputLines(output) {
		for _, sign := range signs {
			match := sign.pattern.FindStringSubmatch(line)
			if match == nil || slices.ContainsFunc(match[1:], belongsToEtcd) {
				continue
			}
			what := fmt.Sprintf("%s (%s)", sign.what, wording.Clip(line, 120))
			limit := Limit{What: what, Line: line, Optional: sign.optional}
			if !limit.Optional {
				return limit
			}
			if found.What == "" {
				found = limit
			}
		}
	}
	return found
}

// belongsToEtcd reports whether a program or a unit is etcd's. A lab has those wherever real hosts do.
func belongsToEtcd(name string) bool {
	name = name[strings.LastIndexByte(name, '/')+1:]
	return slices.Contains([]string{"etcd", "etcdctl", "etcdutl", config.UnitName}, name)
}
