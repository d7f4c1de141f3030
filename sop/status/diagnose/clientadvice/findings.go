package clientadvice

import (
	"reflect"
	"regexp"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/service"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ExplainBy makes a symptom the cause of a finding, if it shows one.
func ExplainBy(f *advice.Finding, symptom service.Symptom) {
	if symptom.Cause == "" {
		return
	}
	f.Cause = advice.KnownCause(symptom.Cause)
	if symptom.Manual != "" {
		f.Advise(advice.Say(symptom.Manual), symptom.Hint)
	}
}

// WaitsForGateway reports whether a Patroni that may use the v3 API has not finished its start.
func (c SiteClient) WaitsForGateway() bool {
	return c.Row.Process.IsPresent() && !c.Row.Answer.IsPresent() && c.Row.Config.Store != "etcd"
}

// AreSame reports whether two findings have the same commands.
func AreSame(a, b []advice.Command) bool { return reflect.DeepEqual(a, b) }

// bareVerifyFailure is all that pyOpenSSL says. Python's own ssl adds the reason.
const bareVerifyFailure = "certificate verify failed"

// failedVerification does not match the errors of PostgreSQL's own connections.
var failedVerification = regexp.MustCompile(`SSLError.*(` + bareVerifyFailure + `(?:: [^(]*[^(\s])?)`)

// LoggedVerifyFailure returns the error with which a Patroni has rejected a server's certificate, or "".
func (c TroubledClient) LoggedVerifyFailure() string {
	for _, q := range c.Quotes() {
		if match := failedVerification.FindStringSubmatch(q.Text); match != nil {
			return match[1]
		}
	}
	return ""
}

// FileOf returns the client that a probe is about.
func FileOf(p view.ClientProbe) ClientFile { return ClientFile{p.Host, p.File} }
