package ssh

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// askEvidence adds the calls for Question.Services.
func (s *script) askEvidence(services []host.Service) {
	bytes := strconv.Itoa(host.JournalBytes)
	for i, service := range services {
		n := strconv.Itoa(i)
		s.call("service_zone", n)
		if service.Unit != "" {
			s.call("service_unit", n, service.Unit, bytes)
		}
		if service.PID != 0 {
			s.call("service_process", n, strconv.Itoa(service.PID), bytes)
		}
		for _, file := range service.Logs {
			if path.IsAbs(file) {
				s.call("service_log", n, file, bytes)
			}
		}
		for _, dir := range service.Dirs {
			if path.IsAbs(dir) {
				s.call("service_disk", n, dir)
			}
		}
	}
}

// A serviceReading is a ServiceState whose times are still relative to the boot.
type serviceReading struct {
	host.ServiceState
	began, ended time.Duration
}

// ofService returns the parser of a result about a service.
func ofService(add func(*serviceReading, result)) parser {
	return func(a *reading, r result) error {
		var names []string
		for _, s := range a.q.Services {
			names = append(names, s.Name)
		}
		return update(a.services, names, r, add)
	}
}

func serviceZone(s *serviceReading, r result) {
	local, _ := time.Parse("-0700", r.value)
	_, s.UTCOffset = local.Zone()
}

func serviceJournal(s *serviceReading, r result) { s.addLog(host.Log{Source: r.word, Text: r.text()}) }

func serviceLogFile(s *serviceReading, r result) {
	if numbers := numbersIn(r.value); len(numbers) == 1 {
		name, text, _ := strings.Cut(r.text(), "\x00")
		s.addLog(host.Log{Source: name, Text: text, Modified: time.Unix(numbers[0], 0)})
	}
}

func serviceOpenFiles(s *serviceReading, r result) {
	if numbers := numbersIn(r.value); len(numbers) == 2 {
		s.addLimit(host.OpenFiles, "", numbers[0], numbers[1])
	}
}

func serviceDisk(s *serviceReading, r result) {
	if n := numbersIn(r.value); len(n) == 5 {
		freeBlocks, blocks, blockSize, freeInodes, inodes := n[0], n[1], n[2], n[3], n[4]
		s.addLimit(host.DiskSpace, r.text(), (blocks-freeBlocks)*blockSize, blocks*blockSize)
		s.addLimit(host.Inodes, r.text(), inodes-freeInodes, inodes)
	}
}

func numbersIn(text string) (numbers []int64) {
	for word := range strings.FieldsSeq(text) {
		if n, err := strconv.ParseInt(word, 10, 64); err == nil {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// failedCommand matches a command in the output of systemctl show that has made a start fail.
var failedCommand = regexp.MustCompile(
	`(?m)^(ExecStart(?:Pre|Post)=).* argv\[\]=(.*) ; ignore_errors=no ;.* code=(?:exited|killed|dumped) ; status=[1-9]`)

func (r *serviceReading) readUnit(shown string) {
	values := map[string]string{}
	for line := range strings.SplitSeq(shown, "\n") {
		key, value, isProperty := strings.Cut(line, "=")
		if !isProperty { // a counter of its cgroup
			key, value, _ = strings.Cut(line, " ")
		}
		values[key] = value
	}
	number := func(key string) int64 { // zero for "infinity", for 2^64-1 and for "[not set]"
		return append(numbersIn(values[key]), 0)[0]
	}
	const killed, dumped = 2, 3
	r.Result, r.Restarts = values["Result"], int(number("NRestarts"))
	r.Signaled = number("ExecMainCode") == killed || number("ExecMainCode") == dumped
	r.began = time.Duration(number("ExecMainStartTimestampMonotonic")) * time.Microsecond
	r.ended = time.Duration(number("ExecMainExitTimestampMonotonic")) * time.Microsecond
	if m := failedCommand.FindStringSubmatch(shown); m != nil {
		r.FailedCommand = m[1] + m[2]
	}
	r.MemoryDenied = number("oom") > 0 && number("oom_kill") == 0
	r.addLimit(host.Memory, "", number("MemoryCurrent"), cmp.Or(number("MemoryMax"), number("MemoryLimit")))
	r.addLimit(host.Tasks, "", number("TasksCurrent"), number("TasksMax"))
}

func (r *serviceReading) addLog(l host.Log) {
	isKnown := slices.ContainsFunc(r.Logs, func(other host.Log) bool { return other.Source == l.Source })
	if l.Text != "" && !isKnown {
		r.Logs = append(r.Logs, l)
	}
}

func (r *serviceReading) addLimit(resource host.Resource, dir string, used, most int64) {
	if most > 0 {
		r.Limits = append(r.Limits, host.Limit{Resource: resource, Path: dir, Used: used, Max: most})
	}
}

// finishServices needs the host's clock.
func (a *reading) finishServices() {
	at := func(sinceBoot time.Duration) time.Time {
		if sinceBoot == 0 {
			return time.Time{}
		}
		return a.facts.Clock.Add(sinceBoot - a.up)
	}
	for name, r := range a.services {
		r.Began, r.Ended = at(r.began), at(r.ended)
		a.facts.Services[name] = r.ServiceState
	}
}
