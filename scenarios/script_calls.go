package scenarios

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// callsPipe is a named pipe in the tools directory. etcdctl and ssh write their command line
// to it before they reach the gate, and end it with a zero byte.
const callsPipe = "calls"

// announceCall is the shell command for that. A short write to a pipe is atomic.
func announceCall() string {
	return `printf '%.500s\0' "${0##*/} $*" >` + toolPath(callsPipe) + "\n"
}

// etcdctlCalls are the commands of etcdctl that are moments of their own, and whether they
// change the cluster.
func etcdctlCalls() map[string]bool {
	return map[string]bool{
		"member add": true, "member promote": true, "member remove": true, "member update": true, "member list": false,
		"move-leader": true, "defrag": true, "compaction": true, "alarm disarm": true, "alarm list": false,
		"endpoint health": false, "endpoint status": false, "endpoint hashkv": false, "snapshot save": false,
		"auth enable": true, "auth disable": true, "put": true, "del": true, "txn": true, "get": false,
	}
}

// callSteps returns the steps that stand for a script's calls, and whether they may change
// the cluster.
func callSteps() map[string]bool {
	steps := map[string]bool{"ssh": true, "scp": false, "sftp": false, "etcdrill": true, "etcdctl-other": false}
	for call, changes := range etcdctlCalls() {
		steps[etcdctlStep(call)] = changes
	}
	return steps
}

func etcdctlStep(call string) string { return "etcdctl-" + strings.ReplaceAll(call, " ", "-") }

// callStep returns the step of a command line, and the one of the hosts that it connects to.
func callStep(line string, hosts []string) (step, host string) {
	program, args, _ := strings.Cut(line, " ")
	words := strings.Fields(args)
	if program == "etcdctl" {
		calls := etcdctlCalls()
		for i := range words {
			for _, call := range []string{words[i], strings.Join(words[i:min(i+2, len(words))], " ")} {
				if _, ok := calls[call]; ok {
					return etcdctlStep(call), ""
				}
			}
		}
		return "etcdctl-other", ""
	}
	for _, word := range words {
		word = word[strings.IndexByte(word, '@')+1:]
		if i := slices.IndexFunc(hosts, func(h string) bool { return word == h || strings.HasPrefix(word, h+":") }); i >= 0 {
			return program, hosts[i]
		}
	}
	return program, ""
}

// A callReader reads callsPipe without waiting, which an os.File cannot do.
type callReader struct {
	fd      int
	partial []byte
}

func openCalls(tools string) (*callReader, error) {
	fd, err := syscall.Open(filepath.Join(tools, callsPipe), syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	return &callReader{fd: fd}, err
}

// lines returns the command lines that were written since the last call.
func (r *callReader) lines() (lines []string) {
	buffer := make([]byte, 1<<16)
	n, _ := syscall.Read(r.fd, buffer) // it fails if the pipe is empty
	r.partial = append(r.partial, buffer[:max(n, 0)]...)
	for {
		line, rest, whole := bytes.Cut(r.partial, []byte{0})
		if !whole {
			return lines
		}
		lines, r.partial = append(lines, string(line)), rest
	}
}

func (r *callReader) close() { _ = syscall.Close(r.fd) } // it was only read
