//go:build linux

package machine

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/etcdrill/etcdrill/sop/host"
)

// service answers a host.Service. Of a unit's limits, a lab host has only LimitNOFILE=.
func (m *Machine) service(s host.Service) (state host.ServiceState) {
	m.mu.Lock()
	if u := m.units[s.Unit]; u != nil {
		state = u.lastRun
		if u.cmd != nil {
			state.Limits = openFiles(u.cmd.Process.Pid)
		}
	}
	m.mu.Unlock()
	_, state.UTCOffset = m.config.Now().Zone()
	if text := tail(m.Journal(s.Unit), host.JournalBytes); text != "" {
		state.Logs = append(state.Logs, host.Log{Source: host.JournalLog, Text: text})
	}
	for _, name := range s.Logs {
		file, info, found := m.stat(name)
		if found && info.Mode().IsRegular() {
			log := host.Log{Source: name, Text: tail(file, host.JournalBytes), Modified: info.ModTime()}
			state.Logs = append(state.Logs, log)
		}
	}
	for _, name := range s.Dirs {
		var disk syscall.Statfs_t
		if dir, _, found := m.stat(name); found && syscall.Statfs(dir, &disk) == nil {
			used, size := int64(disk.Blocks-disk.Bavail)*disk.Bsize, int64(disk.Blocks)*disk.Bsize
			state.Limits = append(state.Limits, host.Limit{Resource: host.DiskSpace, Path: name, Used: used, Max: size})
		}
	}
	return state
}

// stat returns where this process sees a file of the host.
func (m *Machine) stat(name string) (file string, info os.FileInfo, found bool) {
	real, err := m.root.resolve(name, true)
	if err != nil {
		return "", nil, false
	}
	info, err = os.Lstat(m.root.path(real))
	return m.root.path(real), info, err == nil
}

var maxOpenFiles = regexp.MustCompile(`Max open files +(\d+)`)

// openFiles returns the limit of a process, unless it has exited.
func openFiles(pid int) []host.Limit {
	limits, _ := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	found := maxOpenFiles.FindSubmatch(limits)
	if err != nil || found == nil {
		return nil
	}
	most, _ := strconv.ParseInt(string(found[1]), 10, 64)
	return []host.Limit{{Resource: host.OpenFiles, Used: int64(len(open)), Max: most}}
}

func isStopped(pid int) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // empty if it has exited
	return strings.Contains(string(status), "\nState:\tT")
}

// limitOpenFiles lowers this process's limit to that of its unit.
func (t task) limitOpenFiles() error {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || t.MaxFiles == 0 {
		return err
	}
	most := min(t.MaxFiles, limit.Max)
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: most, Max: most})
}
