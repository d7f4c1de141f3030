package service_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health/service"
)

const (
	unit    = "patroni.service"
	logFile = "/var/log/patroni/patroni.log"
	started = "Started patroni.service - Patroni.\n"
	killed  = "patroni.service: Main process exited, code=killed, status=9/KILL\n"
	failed  = "patroni.service: Failed with result 'exit-code'.\n"
)

var now = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// A situation is a service that was started an hour ago. Its host is two hours ahead of UTC.
type situation struct {
	host.Unit
	host.ServiceState
	isSuspended bool
	callers     []string
}

func (s *situation) exits(result string, status int) {
	s.Unit = host.Unit{Active: "failed", Exit: status}
	s.Result, s.Signaled = result, result == "signal"
	s.Began, s.Ended = now.Add(-10*time.Second), now.Add(-8*time.Second)
}

func (s *situation) logs(source, text string) {
	s.Logs = append(s.Logs, host.Log{Source: source, Text: text, Modified: now})
}

func ago(d time.Duration, text string) string {
	return now.Add(2*time.Hour-d).Format(time.DateTime) + ",000 " + text + "\n"
}

func (s situation) service() service.Service {
	facts := host.Facts{
		Clock:     now,
		Units:     map[string]host.Unit{unit: s.Unit},
		Services:  map[string]host.ServiceState{unit: s.ServiceState},
		Processes: map[string][]host.Process{"patroni": {{PID: 7, Stopped: s.isSuspended}}},
		Callers:   map[int][]string{2379: s.callers},
	}
	described := service.On("db1", facts, "Patroni", host.Service{Name: unit, Unit: unit, PID: s.PID})
	described.Configuration, described.Port, described.ReservedFiles = "password: *hush\n", 2379, 150
	return described
}

func TestEvidenceAndCause(t *testing.T) {
	for name, c := range map[string]struct {
		prepare     func(s *situation)
		seen, cause string
	}{
		"a file of its own": {func(s *situation) {
			s.exits("exit-code", 1)
			s.logs(logFile, ago(20*time.Second, "CRITICAL: earlier")+ago(9*time.Second, "ERROR: system ID mismatch"))
		}, "status 1 (systemd's result: exit-code)\nPatroni on db1 has logged (" + logFile + "): ERROR: system ID", "logged"},
		"only an earlier run has an error": {func(s *situation) {
			s.exits("exit-code", 1)
			s.logs(logFile, ago(20*time.Second, "CRITICAL: earlier"))
			s.logs(host.JournalLog, started+"CRITICAL: earlier\n"+failed+started+failed)
		}, "has exited with status 1", ""},
		"a long log begins within a line": {func(s *situation) {
			s.exits("exit-code", 1)
			whole := ago(9*time.Second, "ERROR: system ID mismatch")
			s.logs(logFile, "d of a line, FATAL: "+strings.Repeat("x", host.JournalBytes)+"\n"+whole)
		}, "(" + logFile + "): ERROR: system ID", "logged"},
		"a secret": {func(s *situation) {
			s.exits("exit-code", 1)
			s.logs(host.JournalLog, "ComposerError: found undefined alias 'hush'\n")
		}, "(journalctl -u patroni.service): ComposerError: found undefined alias '********'", "logged"},
		"ExecStartPre": {func(s *situation) {
			s.exits("exit-code", 0)
			s.FailedCommand = "ExecStartPre=/bin/check --password hush"
		}, "ExecStartPre=/bin/check --password ******** of Patroni on db1 has failed", "A command"},
		"a status of systemd": {func(s *situation) { s.exits("exit-code", 217) }, "217/USER", "systemd cannot run"},
		"a signal": {func(s *situation) {
			s.exits("signal", 9)
			s.logs(host.JournalLog, "ERROR: earlier\n")
			s.Limits = []host.Limit{{Resource: host.Memory, Max: 20 << 20}}
		}, "signal 9 (SIGKILL) (systemd's result: signal; its memory is limited to 20.0 MiB", "A signal"},
		"the OOM killer": {func(s *situation) { s.exits("oom-kill", 9) }, "the OOM killer", "out of memory"},
		"the OOM killer with cgroup v1": {func(s *situation) {
			s.exits("signal", 9)
			s.logs(host.KernelLog, "Out of memory: Killed process 7 (patroni)\n")
		}, "Killed process 7", "out of memory"},
		"out of memory, and not killed": {func(s *situation) {
			s.Limits = []host.Limit{{Resource: host.Memory, Used: 60 << 20, Max: 60 << 20}}
			s.MemoryDenied = true
		}, "its MemoryMax is 60.0 MiB", "out of memory"},
		"so, and the kernel has reclaimed pages": {func(s *situation) {
			s.Limits = []host.Limit{{Resource: host.Memory, Used: 50 << 20, Max: 60 << 20}}
			s.MemoryDenied = true
		}, "its MemoryMax is 60.0 MiB", "out of memory"},
		"the limit was raised since": {func(s *situation) {
			s.Limits = []host.Limit{{Resource: host.Memory, Used: 60 << 20, Max: 120 << 20}}
			s.MemoryDenied = true
		}, "", ""},
		"the start limit": {func(s *situation) {
			s.exits("exit-code", 1)
			s.logs(host.JournalLog, started+"ERROR: no etcd\n"+failed+unit+": Start request repeated too quickly.\n"+failed)
		}, "then start-limit-hit)\nPatroni on db1 has logged (journalctl -u patroni.service): ERROR: no etcd", "logged"},
		"between two crashes": {func(s *situation) {
			s.Restarts, s.Began = 4, now.Add(-time.Second)
			s.logs(host.JournalLog, started+"ERROR: no etcd\n"+failed+started)
		}, "ERROR: no etcd", "logged"},
		"between two OOM kills": {func(s *situation) {
			s.Restarts, s.Began, s.Result = 4, now.Add(-time.Second), "success"
			s.logs(host.JournalLog, started+killed+unit+": Failed with result 'oom-kill'.\n"+started)
		}, "the OOM killer has killed", "out of memory"},
		"between two OOM kills with cgroup v1": {func(s *situation) {
			s.Restarts, s.Began, s.Result = 4, now.Add(-20*time.Second), "success"
			s.logs(host.JournalLog, "2026-01-01T11:59:10+0000 db1 patroni[6]: INFO: starting\n"+
				"2026-01-01T11:59:30+0000 db1 systemd[1]: "+killed+failed+started)
			s.logs(host.KernelLog, "Killed process 6 (patroni)\nKilled process 66 (earlier)\n")
		}, "Killed process 6 ", "out of memory"},
		"between two kills, while another program runs out of memory": {func(s *situation) {
			s.Restarts, s.Began, s.Result = 4, now.Add(-time.Second), "success"
			s.logs(host.JournalLog, started+killed+failed+started)
			s.logs(host.KernelLog, "Killed process 66 (earlier)\n")
		}, "was killed by signal 9", "A signal"},
		"errors of etcd before a read of etcd": {func(s *situation) {
			s.logs(logFile, ago(30*time.Second, "ERROR: earlier error communicating with DCS")+
				ago(20*time.Second, "ERROR: no watchdog")+ago(15*time.Second, "CRITICAL: earlier Etcd3Error")+
				ago(10*time.Second, "INFO: Lock owner: None; I am db1"))
		}, "ERROR: no watchdog", ""},
		"errors before a promotion": {func(s *situation) {
			s.logs(logFile, ago(30*time.Second, "ERROR: earlier")+ago(5*time.Second, "INFO: promoted self to leader"))
		}, "", ""},
		"suspended long after a crash": {func(s *situation) {
			s.Restarts, s.isSuspended = 1, true
			s.logs(host.JournalLog, started+"ERROR: earlier\n"+failed+started)
		}, "process 7 of Patroni on db1 is stopped", "SIGSTOP"},
		"it runs and logs errors": {func(s *situation) {
			s.logs(logFile, ago(10*time.Minute, "CRITICAL: earlier")+ago(5*time.Second, "ERROR: no etcd"))
		}, "ERROR: no etcd", ""},
		"a full disk": {func(s *situation) {
			s.Limits = []host.Limit{{Resource: host.DiskSpace, Path: "/pg", Used: 1 << 30, Max: 1 << 30}}
		}, "the disk of /pg on db1 has 0 B free", "is full"},
		"no inodes": {func(s *situation) {
			s.Limits = []host.Limit{{Resource: host.Inodes, Path: "/pg", Used: 1000, Max: 1000}}
		}, "0 free inodes of 1000", "no inodes"},
		"connections": {func(s *situation) {
			s.Limits = []host.Limit{{Resource: host.OpenFiles, Used: 80, Max: 200}}
			for port := range 50 {
				s.callers = append(s.callers, fmt.Sprintf("10.0.0.%d:%d", min(port, 1), port))
			}
		}, "49 of its 50 client connections come from 10.0.0.1", "limit of open files"},
		"room everywhere": {func(s *situation) {
			s.Limits = []host.Limit{{Resource: host.OpenFiles, Used: 80, Max: 200}, {Resource: host.Inodes, Used: 990, Max: 1000}}
			s.callers = []string{"10.0.0.1:1"}
		}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := situation{Unit: host.Unit{Active: "active", PID: 7}}
			s.Began, s.UTCOffset = now.Add(-time.Hour), 2*60*60
			c.prepare(&s)
			seen, cause := strings.Join(textfmt.Strings(s.service().Evidence()), "\n"), s.service().Cause().Cause
			require.Contains(t, seen, c.seen)
			require.NotRegexp(t, "earlier|hush", seen)
			require.Equal(t, c.seen == "", seen == "", seen)
			require.Contains(t, cause, c.cause)
			require.Equal(t, c.cause == "", cause == "", cause)
		})
	}
}

func TestRedirectedOutputIsRead(t *testing.T) {
	args := strings.Fields("/bin/sh -c patroni /etc/patroni.yml >>/var/log/p.log 2>&1")
	facts := host.Facts{Units: map[string]host.Unit{unit: {Args: args}}}
	q := service.On("db1", facts, "Patroni", host.Service{Name: unit, Unit: unit}).Question
	require.Equal(t, []string{"/var/log/p.log"}, q.Logs)
	require.Equal(t, []string{"/var/log"}, q.Dirs)
}
