package host

import (
	"debug/buildinfo"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// Module is in every program that is built from etcdrill: the standalone one, a magefile's, and a test.
const Module = "github.com/etcdrill/etcdrill"

// A SocketOwner is the process at the client's end of a connection.
type SocketOwner struct {
	PID        int
	Program    string // as ProgramOf returns it; for etcd as a proxy, with the subcommand
	IsEtcdrill bool   `json:",omitempty"` // its executable has Module
}

// NewSocketOwner describes a process. It keeps none of the other arguments, which may hold secrets.
func NewSocketOwner(pid int, args []string) SocketOwner {
	owner := SocketOwner{PID: pid, Program: ProgramOf(args)}
	if len(args) > 1 && (args[1] == "grpc-proxy" || args[1] == "gateway") {
		owner.Program += " " + args[1]
	}
	return owner
}

// Interpreters matches the start of the names of programs that run scripts.
const Interpreters = `python|platform-python|pypy`

var anInterpreter = regexp.MustCompile(`^(` + Interpreters + `|(ba|da)?sh$)`)

// ProgramOf returns the base name of the program or script that a command line runs.
func ProgramOf(args []string) string {
	if len(args) > 0 && strings.Join(args[1:], "") == "" {
		args = strings.Fields(args[0]) // it may be a title, such as "patroni: main"
	}
	if len(args) == 0 {
		return ""
	}
	program := path.Base(args[0])
	if !anInterpreter.MatchString(program) {
		return strings.TrimSuffix(program, ":")
	}
	for i := 1; i < len(args) && args[i] != "-c"; i++ {
		switch {
		case args[i] == "-W" || args[i] == "-X": // Python's options with a value
			i++
		case !strings.HasPrefix(args[i], "-"): // a script, or the module after -m
			return strings.TrimSuffix(path.Base(args[i]), ".py")
		}
	}
	return program
}

// SocketOwnersHere answers Question.ClientsOf from the /proc of this machine, for some socket tables.
func SocketOwnersHere(tables string, ports []int) (map[string]SocketOwner, error) {
	ends, err := ClientEndsIn(tables, ports)
	if len(ends) == 0 {
		return nil, err
	}
	owners := map[string]SocketOwner{}
	for _, dir := range processDirs() {
		files, _ := os.ReadDir(dir + "/fd") // the process has exited, or belongs to another user
		for _, file := range files {
			target, _ := os.Readlink(dir + "/fd/" + file.Name())
			inode := strings.TrimSuffix(strings.TrimPrefix(target, "socket:["), "]")
			if end, isClient := ends[inode]; isClient {
				owners[end] = socketOwnerAt(dir)
			}
		}
	}
	return owners, nil
}

// SocketTablesHere returns the socket tables of each network namespace of this machine that can be read. A lab has
// its own namespaces. Without Linux's /proc, there are none.
func SocketTablesHere() string {
	var tables strings.Builder
	isRead := map[string]bool{}
	for _, dir := range processDirs() {
		namespace, err := os.Readlink(dir + "/ns/net")
		if err != nil || isRead[namespace] {
			continue
		}
		for _, name := range []string{"tcp", "tcp6"} {
			if table, err := os.ReadFile(dir + "/net/" + name); err == nil {
				isRead[namespace] = true
				tables.Write(table)
			}
		}
	}
	return tables.String()
}

func processDirs() []string {
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	return dirs
}

func socketOwnerAt(dir string) SocketOwner {
	pid, _ := strconv.Atoi(path.Base(dir))
	cmdline, _ := os.ReadFile(dir + "/cmdline") // empty if the process has just exited
	owner := NewSocketOwner(pid, strings.Split(strings.TrimSuffix(string(cmdline), "\x00"), "\x00"))
	if info, err := buildinfo.ReadFile(dir + "/exe"); err == nil {
		isEtcdrill := func(m *debug.Module) bool { return m.Path == Module }
		owner.IsEtcdrill = isEtcdrill(&info.Main) || slices.ContainsFunc(info.Deps, isEtcdrill)
	}
	return owner
}
