package ssh

import (
	"cmp"
	_ "embed"
	"encoding/base64"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

//go:embed trial.sh
var trialScript string

var shellVariable = regexp.MustCompile(`^[A-Za-z_]\w*=`)

// trialCall returns the function in look.sh that runs a trial, and its arguments.
func trialCall(number int, t host.Trial) []string {
	exports := ""
	for _, variable := range t.Env {
		if shellVariable.MatchString(variable) { // etcd reads no others
			exports += "export " + Quote(variable) + "\n"
		}
	}
	lines := []string{
		"exports=" + Quote(exports),
		"config=" + Quote(base64.StdEncoding.EncodeToString(t.Config)),
		quoteAll(append([]string{"reads"}, t.Reads...)...),
		quoteAll(append([]string{"writes"}, t.Writes...)...),
	}
	run := []string{"run", strconv.Itoa(cmp.Or(t.Seconds, 5)), t.Program}
	if t.Serve {
		seconds := strconv.Itoa(int(host.TrialServeTimeout.Seconds()))
		run = []string{"serve", t.DataDir, t.WALDir, seconds, host.TrialServes, t.Program}
	} else if len(t.Config) > 0 {
		run = append(run, "--config-file=/dev/stdin")
	}
	if t.Program != "" {
		lines = append(lines, quoteAll(slices.Concat(run, t.Args)...))
	} else {
		lines = append(lines, "needs_user")
	}
	script := trialScript + "{\n" + strings.Join(lines, "\n") + "\n} </dev/null\n"
	return []string{"trial", strconv.Itoa(number), script, t.User, t.Group, strings.Join(t.Groups, ","), t.DataDir}
}
