package rules

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	page "github.com/etcdrill/etcdrill/scenarios/result/report"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// A HostEnd is how a script has left one host.
type HostEnd struct {
	Name      string
	Entry     ListEntry
	IsDown    bool
	IsStopped bool // etcd's unit is inactive, and has not failed
	Serves    bool // its etcd has a leader, in the cluster of the member list
	Log       string
}

// A ListEntry is what the member list has for a host.
type ListEntry int

// The entries.
const (
	NoEntry      ListEntry = iota
	RemovedEntry           // none any more
	AddedEntry             // a member that has never joined
	LearnerEntry
	VoterEntry
)

// NeverJoined reports whether the host has a member that was added, and has not joined.
func (h HostEnd) NeverJoined() bool { return h.Entry == AddedEntry }

// An Explanation says why etcd does not serve on some hosts.
type Explanation struct {
	Causes  []wording.HostText
	Moments []time.Time        // of the causes
	Undone  []wording.HostText // the steps that the other hosts still need
}

// ExplainHosts reads the logs since a time. It leaves out the hosts whose fault status has diagnosed.
func ExplainHosts(hosts []HostEnd, found []report.Diagnosis, since time.Time) (e Explanation) {
	blame := func(name string, cause servicelog.Line) {
		e.Causes = append(e.Causes, wording.HostText{Host: name, Text: cause.Text})
		e.Moments = append(e.Moments, cause.At)
	}
	rejected, rejection := rejectedCertificate(hosts, since)
	if rejected != "" {
		blame(rejected, rejection)
	}
	for _, h := range hosts {
		isDiagnosed := slices.ContainsFunc(found, func(d report.Diagnosis) bool { return d.Host == h.Name && IsCause(d) && !isOfClient(d) })
		if h.Name == rejected || (isDiagnosed && !h.NeverJoined()) {
			continue
		}
		if cause := startFailure(h, hosts, since); cause.Text != "" {
			blame(h.Name, cause)
		} else if what := h.leftUndone(since); what != "" {
			e.Undone = append(e.Undone, wording.HostText{Host: h.Name, Text: what})
		}
	}
	return e
}

// startFailure returns why etcd does not serve on a host, from its log and those of the others since a
// time. It is the zero Line if the logs do not say.
func startFailure(h HostEnd, all []HostEnd, since time.Time) servicelog.Line {
	if rejection := peerRejection(h, since); h.Entry == LearnerEntry && rejection.Text != "" {
		rejection.Text = fmt.Sprintf("the learner on %s rejects its peers%s: %s", h.Name, schemeHint(rejection), rejection)
		return rejection
	}
	if h.Serves || h.Entry == RemovedEntry {
		return servicelog.Line{}
	}
	exit := FirstExit(h.Log, since)
	starts := servicelog.EtcdStarts(h.Log, since)
	if h.NeverJoined() && len(starts) > 0 {
		if why := whyNotJoined(h, all, starts, exit); why != "" {
			return servicelog.Line{Text: fmt.Sprintf("etcd on %s does not join: %s", h.Name, why), At: starts[0].At}
		}
	}
	switch {
	case exit.Text == "":
	case h.Entry == NoEntry && strings.Contains(exit.Text, OtherMembers):
		exit.Text = fmt.Sprintf("etcd on %s exits, because it is not in the member list: no member was added for it", h.Name)
	default:
		exit.Text = fmt.Sprintf("etcd on %s exits: %s", h.Name, exit)
	}
	return exit
}

// peerRejection returns the decisive line about a connection of a peer that the host has rejected.
func peerRejection(h HostEnd, since time.Time) servicelog.Line {
	var rejections strings.Builder
	for line := range strings.Lines(h.Log) {
		if strings.Contains(line, "rejected connection on peer endpoint") && !notListening.MatchString(line) {
			rejections.WriteString(line)
		}
	}
	return servicelog.Decisive(rejections.String(), since)
}

func schemeHint(rejection servicelog.Line) string {
	if strings.Contains(rejection.Text, "does not look like a TLS handshake") {
		return ", which use http:// where it expects https://"
	}
	return ""
}

// OtherMembers begins etcd's error about an initial-cluster that is not the member list. The rest is a
// dump of that list.
const OtherMembers = "error validating peerURLs"

// whyNotJoined explains a member that was added and started. Its own exit comes late, because that is often
// the consequence of a rejection by the others.
func whyNotJoined(h HostEnd, all []HostEnd, starts []servicelog.EtcdStart, exit servicelog.Line) string {
	last := starts[len(starts)-1]
	own := servicelog.Decisive(h.Log, starts[0].At)
	peer, complaint := complaintAbout(h.Name, all, starts[0].At)
	switch {
	case hasOldData(starts):
		return fmt.Sprintf("it starts from an old data directory, %s; the directory of a new member must be empty", last.DataDir)
	case last.ClusterState == "new":
		return "it starts with initial-cluster-state: new, and so founds a cluster with another cluster ID; use existing"
	case lacksAddress(h.Name, complaint.Text):
		return fmt.Sprintf("its certificate is not valid for its address; %s logs: %s", peer, complaint)
	case strings.Contains(exit.Text, OtherMembers):
		return fmt.Sprintf("its initial-cluster is not the member list: %s", last.InitialCluster)
	case exit.Text != "" && complaint.Text != "":
		return fmt.Sprintf("it exits: %s; %s logs: %s", exit, peer, complaint)
	case complaint.Text != "":
		return fmt.Sprintf("%s logs: %s", peer, complaint)
	case exit.Text == "" && own.Level >= servicelog.Warning:
		return fmt.Sprintf("it logs: %s", own)
	}
	return ""
}

// hasOldData reports whether etcd's last start found data from before the first start, or from a start with
// another initial-cluster-state.
func hasOldData(starts []servicelog.EtcdStart) bool {
	last := starts[len(starts)-1]
	for _, s := range slices.Backward(starts) {
		if !s.HasData {
			return s.ClusterState != last.ClusterState
		}
	}
	return true
}

// notListening matches what members log about any peer that does not run.
var notListening = regexp.MustCompile(`connection refused|no route to host|i/o timeout|deadline exceeded|connection reset|broken pipe|EOF"`)

// complaintAbout returns the decisive line about a host in the log of another, and that other host.
func complaintAbout(name string, all []HostEnd, since time.Time) (peer string, complaint servicelog.Line) {
	mentions := regexp.MustCompile(`\b` + regexp.QuoteMeta(name) + `\b`)
	for _, other := range all {
		if other.Name == name {
			continue
		}
		var about strings.Builder
		for line := range strings.Lines(other.Log) {
			if strings.Contains(line, name) && mentions.MatchString(line) && !notListening.MatchString(line) {
				about.WriteString(line)
			}
		}
		if line := servicelog.Decisive(about.String(), since); line.Level >= servicelog.Warning {
			return other.Name, line
		}
	}
	return "", complaint
}

// lacksAddress reports whether a TLS error says that a certificate does not have an address.
func lacksAddress(address, errorText string) bool {
	return slices.ContainsFunc([]string{
		", not " + address, "cannot validate certificate for " + address, `"` + address + `" does not match any of DNSNames`,
	}, func(words string) bool { return strings.Contains(errorText, words) })
}

// leftUndone returns a step that the host's member still needs, or "". The script may have left it
// out, or may have failed before it.
func (h HostEnd) leftUndone(since time.Time) string {
	isListed := h.Entry != NoEntry && h.Entry != RemovedEntry
	switch {
	case isListed && h.IsDown:
		return h.Name + " is down, but still a member"
	case h.NeverJoined() && h.IsStopped && len(servicelog.EtcdStarts(h.Log, since)) == 0:
		return "the member on " + h.Name + " was added, but never started"
	case h.NeverJoined():
		return "the member on " + h.Name + " was started, but has not joined"
	case isListed && h.IsStopped:
		return "etcd on " + h.Name + " is not started, but still a member"
	case h.Entry == LearnerEntry:
		return "the learner on " + h.Name + " was not promoted"
	}
	return ""
}

// FirstExit returns why etcd has exited since a time, with the time of the first such exit. It is the zero Line if
// etcd has not, or has served since.
func FirstExit(log string, since time.Time) servicelog.Line {
	last := servicelog.Decisive(log, since)
	if last.Level != servicelog.Fatal {
		return servicelog.Line{}
	}
	var logged time.Time // etcd's last words may have no time of their own
	for raw := range strings.Lines(log) {
		for _, timed := range page.ParseLog(raw) {
			logged = timed.At
		}
		if line := servicelog.LastFatal(raw); line.Text == last.Text && logged.After(since) {
			line.At = logged
			return line
		}
	}
	return last
}

// LastSignal returns when etcd last received a stop signal, if that was shortly before a time. Otherwise it is zero.
func LastSignal(log string, before time.Time) (at time.Time) {
	const longestShutdown = 10 * time.Second
	for _, line := range page.ParseLog(log) {
		isInTime := !line.At.After(before) && before.Sub(line.At) < longestShutdown
		if isInTime && strings.HasPrefix(line.Text, "received signal") {
			at = line.At
		}
	}
	return at
}
