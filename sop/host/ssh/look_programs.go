package ssh

import (
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// ofProgram returns the parser of a result about etcd, which has the index 0, or about another program.
func ofProgram(set func(*reading, *host.Binary, result) error) parser {
	return func(a *reading, r result) error {
		name, err := asked(append([]string{a.q.Etcd}, a.q.Programs...), r.index)
		if err != nil {
			return err
		}
		b := host.Binary{Path: name}
		err = set(a, &b, r)
		if r.index == 0 {
			a.facts.Etcd = b
		} else {
			a.facts.Programs[name] = b
		}
		return err
	}
}

func (a *reading) programProblem(b *host.Binary, r result) error {
	b.Problem = r.value
	return nil
}

func (a *reading) sameVersion(b *host.Binary, _ result) (err error) {
	b.Version, err = a.known.versions.get(b.Path, a.stats)
	return err
}

func (a *reading) printedVersion(b *host.Binary, r result) error {
	status, out, _ := strings.Cut(r.value, " ")
	b.Version = host.VersionIn(out)
	switch {
	case b.Version != "":
		a.known.versions.put(b.Path, a.stats[b.Path], b.Version)
	case status == "0":
		b.Problem = "it does not print its version"
	default:
		b.Problem = "it does not print its version: exit status " + status
	}
	return nil
}

func (a *reading) etcdPackage(r result) {
	if words := strings.SplitN(r.value, " ", 3); len(words) == 3 {
		a.facts.EtcdPackage = host.PackagedFile{Manager: r.word, Name: words[0], Version: words[1], Path: words[2]}
	}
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
