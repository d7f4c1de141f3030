package member

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// wrappers run the rest of their command line on the same host, unlike a container runtime.
var wrappers = []string{"sh", "bash", "dash", "env", "nice", "ionice", "chrt", "taskset", "numactl", "prlimit", "setpriv", "stdbuf", "nohup"}

// isEtcd accepts the inventory's binary and names such as etcd-3.6.16.
func isEtcd(program, binary string) bool {
	name := path.Base(program)
	version, versioned := strings.CutPrefix(name, "etcd-")
	return name == path.Base(binary) || name == "etcd" || versioned && host.VersionIn(version) != ""
}

// command finds etcd and its flags in a command line.
func (s *Start) command(program string, args []string, binary string) error {
	if s.Args = args; isEtcd(program, binary) {
		s.Binary = program
		return nil
	}
	// systemd shows a command line without its quotes, so words are split at every blank.
	words := strings.Fields(strings.NewReplacer(`"`, "", "'", "").Replace(strings.Join(args, " ")))
	at := -1
	for i, w := range words { // the last one before any flag of etcd: "cd /var/lib/etcd && exec etcd"
		if at >= 0 && (isSetting(w) || strings.ContainsAny(w, "|>")) {
			break
		}
		if !strings.Contains(w, "=") && isEtcd(w, binary) {
			at = i
		}
	}
	if at < 0 || !slices.Contains(wrappers, path.Base(program)) {
		return fmt.Errorf("the unit runs %s, which may start etcd with any flags", program)
	}
	before, flags := words[:at], words[at+1:]
	if end := slices.IndexFunc(flags, func(w string) bool { return strings.ContainsAny(w, "|&;<>") && !isSetting(w) }); end >= 0 {
		flags = flags[:end]
	}
	variables := slices.DeleteFunc(slices.Clone(before), func(w string) bool { return !strings.HasPrefix(w, "ETCD_") })
	var err error
	if slices.Contains(before, ".") || slices.Contains(before, "source") {
		err = errors.New("the unit's command line sources a shell file, which may set any variable")
	}
	for _, list := range [][]string{variables, flags} {
		for i, w := range list {
			list[i] = os.Expand(strings.TrimSuffix(w, ";"), s.variable)
			if strings.ContainsAny(list[i], "$`") {
				err = errors.New("the unit's command line has a setting that a shell computes")
			}
		}
	}
	s.assign(settings.CommandLine, variables)
	s.Binary, s.Args = words[at], flags
	return err
}

func isSetting(word string) bool {
	name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
	return strings.HasPrefix(word, "-") && settings.Lookup(name).Class != settings.Unknown
}

// variable returns a variable's value, or a reference to it if only the shell can know it.
func (s *Start) variable(name string) string {
	for _, v := range slices.Backward(s.Env) {
		if v.Name == name {
			return v.Value
		}
	}
	return "$" + name
}
