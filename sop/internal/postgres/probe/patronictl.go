package probe

import (
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// patronictlErrors are the errors in patronictl's output that show a stage. The first group is the reason.
var patronictlErrors = []struct {
	stage   Stage
	pattern *regexp.Regexp
}{
	{StageServerCert, regexp.MustCompile(`(certificate verify failed[^(\n"]*)`)},
	{StageServerCert, regexp.MustCompile(`((?i:hostname) \S+ doesn\\?'t match[^)\n]*)`)},
	{StageClientCert, regexp.MustCompile(`\] ((?:tlsv1\w*|sslv3|ssl/tls) alert [\w ]*(?:certificate|unknown ca)[\w ]*)`)},
	{StageFiles, regexp.MustCompile(`\] ((?:ee key|ca key|ca md) too \w+|PEM lib|key values mismatch)`)},
	{StageHandshake, regexp.MustCompile(`\[SSL: [A-Z0-9_]*(?:ALERT|CIPHER|PROTOCOL|VERSION)\w*\] ([^(\n]*)`)},
	{StageMemberList, regexp.MustCompile(`Failed to get list of machines.*(etcdserver: permission denied)`)},
	{StagePermission, regexp.MustCompile(`(etcdserver: permission denied)`)},
	{StageLogin, regexp.MustCompile(`(etcdserver: (?:user name is empty|authentication failed[\w ,]*)|Username or password not set)`)},
}

// PatronictlResult classifies a trial of patronictl. It returns false if the host cannot run that program.
// A failure of an unknown kind is NotChecked, unless the member has just accepted the probe.
func PatronictlResult(t host.Tried, probed Outcome) (result Result, ran bool) {
	const timedOut, notExecutable, notFound, killed = 124, 126, 127, 137
	switch t.Status {
	case 0:
		return Result{Outcome: Accepted, Link: LinkWorks}, true
	case host.TrialImpossible, notExecutable, notFound:
		return Result{}, false
	}
	for _, known := range patronictlErrors {
		if found := known.pattern.FindStringSubmatch(t.Said); found != nil {
			return Result{Outcome: Rejected, Stage: known.stage, Reason: strings.TrimSpace(found[1])}, true
		}
	}
	if t.Status == timedOut || t.Status == killed {
		return Result{Outcome: NotChecked, Reason: "patronictl has not finished in time; " + varname.ForSlowHosts}, true
	}
	lines := strings.Split(strings.TrimSpace(t.Said), "\n")
	result = Result{Outcome: NotChecked, Reason: "patronictl fails: " + lines[len(lines)-1]}
	if probed == Accepted {
		result.Outcome = Rejected
	}
	return result, true
}
