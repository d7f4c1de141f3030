package hosttools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A process is an entry of /proc, as a real host would have it.
type process struct {
	pid, parent             int
	user, name, line, state string
	age, cpu                time.Duration
	residentKiB, virtualKiB int
	memoryPercent           float64
}

func (p process) cpuPercent() float64 { return 100 * p.cpu.Seconds() / max(p.age.Seconds(), 1) }

// processes returns the processes of this host, by PID. The hosts share one process table, and
// differ in their network namespaces.
func (c *call) processes(ctx context.Context) ([]process, error) {
	unit, err := c.memberUnit(ctx)
	if err != nil {
		return nil, err
	}
	entries, dirErr := os.ReadDir("/proc")
	self, selfErr := readProcess(os.Getpid(), 0)
	if err := errors.Join(dirErr, selfErr); err != nil {
		return nil, unsupported(err.Error())
	}
	// The host's /proc/uptime is not that of the kernel, but this process has only just started.
	uptime := -self.age
	var all []process
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || !sharesNetwork(pid) {
			continue
		}
		p, err := readProcess(pid, uptime)
		if err != nil {
			continue // it has exited
		}
		if !c.OwnersEnforced {
			p.user = c.user
		}
		if pid == unit.PID && len(unit.Args) > 0 {
			p.name, p.line = path.Base(unit.Args[0]), strings.Join(unit.Args, " ")
			p.user, p.parent = cmp.Or(unit.User, root), 1
		}
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b process) int { return a.pid - b.pid })
	return all, nil
}

// sharesNetwork reports whether a process is in this one's network namespace. Unlike ns/net, the
// files in net are open to other users. Each namespace has its own inodes for them.
func sharesNetwork(pid int) bool {
	own, ownErr := os.Stat("/proc/self/net/dev")
	other, otherErr := os.Stat(fmt.Sprintf("/proc/%d/net/dev", pid))
	return ownErr == nil && otherErr == nil && os.SameFile(own, other)
}

// readProcess reads a process at a time since the boot of the kernel.
func readProcess(pid int, uptime time.Duration) (process, error) {
	// The fields of /proc/PID/stat that follow the name, and their unit of time.
	const state, parent, userTime, systemTime, startTime = 0, 1, 11, 12, 19
	const tick = 10 * time.Millisecond
	dir := fmt.Sprintf("/proc/%d/", pid)
	stat, statErr := os.ReadFile(dir + "stat")
	status, statusErr := os.ReadFile(dir + "status")
	cmdline, cmdlineErr := os.ReadFile(dir + "cmdline")
	memory, memoryErr := os.ReadFile("/proc/meminfo")
	if err := errors.Join(statErr, statusErr, cmdlineErr, memoryErr); err != nil {
		return process{}, err
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) <= startTime {
		return process{}, fmt.Errorf("%sstat has only %d fields", dir, len(fields))
	}
	p := process{
		pid:         pid,
		parent:      number(fields[parent]),
		user:        userName(firstValue(status, "Uid")),
		name:        firstValue(status, "Name"),
		state:       fields[state],
		age:         uptime - tick*time.Duration(number(fields[startTime])),
		cpu:         tick * time.Duration(number(fields[userTime])+number(fields[systemTime])),
		residentKiB: number(firstValue(status, "VmRSS")),
		virtualKiB:  number(firstValue(status, "VmSize")),
	}
	p.memoryPercent = 100 * float64(p.residentKiB) / float64(number(firstValue(memory, "MemTotal")))
	args := strings.Split(strings.TrimSuffix(string(cmdline), "\x00"), "\x00")
	if len(args) > 1 && path.Base(args[0]) == Name { // otherwise "grep etcd" would find sudo and ps
		args = args[1:]
		p.name = args[0]
	}
	p.line = strings.Join(strings.Fields(strings.Join(args, " ")), " ")
	return p, nil
}

// firstValue returns the first word after a key, in a file with lines such as "VmRSS: 4 kB".
func firstValue(file []byte, key string) string {
	_, rest, _ := strings.Cut("\n"+string(file), "\n"+key+":")
	for word := range strings.FieldsSeq(rest) {
		return word
	}
	return ""
}

// number returns 0 for a value that a process lacks.
func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func userName(uid string) string {
	if u, err := user.LookupId(uid); err == nil {
		return u.Username
	}
	return uid
}
