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

// service parses one result about a service. It skips what it does not understand, because the rest is
// still evidence.
func (a *reading) service(i int, word, value, content string) error {
	service, err := asked(a.q.Services, i)
	if err != nil {
		return err
	}
	r := a.services[service.Name]
	switch numbers := numbersIn(value); {
	case word == "zone":
		local, _ := time.Parse("-0700", value)
		_, r.UTCOffset = local.Zone()
	case word == "unit":
		r.readUnit(content)
	case word == host.JournalLog, word == host.KernelLog:
		r.addLog(host.Log{Source: word, Text: content})
	case word == "file" && len(numbers) == 1:
		name, text, _ := strings.Cut(content, "\x00")
		r.addLog(host.Log{Source: name, Text: text, Modified: time.Unix(numbers[0], 0)})
	case word == "files" && len(numbers) == 2:
		r.addLimit(host.OpenFiles, "", numbers[0], numbers[1])
	case word == "disk" && len(numbers) == 5:
		freeBlocks, blocks, blockSize, freeInodes, inodes := numbers[0], numbers[1], numbers[2], numbers[3], numbers[4]
		r.addLimit(host.DiskSpace, content, (blocks-freeBlocks)*blockSize, blocks*blockSize)
		r.addLimit(host.Inodes, content, inodes-freeInodes, inodes)
	}
	a.services[service.Name] = r
	return nil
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
