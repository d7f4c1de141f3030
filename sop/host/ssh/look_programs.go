package ssh

import (
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

func (a *reading) program(i int, word, value string) error {
	name := a.q.Etcd
	if i > 0 {
		var err error
		if name, err = asked(a.q.Programs, i-1); err != nil {
			return err
		}
	}
	b := host.Binary{Path: name}
	switch word {
	case "problem":
		b.Problem = value
	case "same":
		var err error
		if b.Version, err = a.known.versions.get(name, a.stats); err != nil {
			return err
		}
	case "exited":
		status, out, _ := strings.Cut(value, " ")
		if b.Version = host.VersionIn(out); b.Version == "" {
			b.Problem = "it does not print its version"
			if status != "0" {
				b.Problem += ": exit status " + status
			}
		} else {
			a.known.versions.put(name, a.stats[name], b.Version)
		}
	}
	if i == 0 {
		a.facts.Etcd = b
	} else {
		a.facts.Programs[name] = b
	}
	return nil
}

// maxTrialOutput is how much of the end of a trial's output is kept.
const maxTrialOutput = 4096

func (a *reading) trial(i int, status string, out []byte) error {
	if _, err := asked(a.q.Trials, i); err != nil {
		return err
	}
	n, err := strconv.Atoi(status)
	a.facts.Trials[i] = host.Tried{Status: n, Said: string(out[max(0, len(out)-maxTrialOutput):])}
	return err
}
