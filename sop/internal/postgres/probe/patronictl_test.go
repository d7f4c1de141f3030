package probe

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

func TestPatronictlResult(t *testing.T) {
	const noKeyUsage = "urllib3.exceptions.MaxRetryError: HTTPSConnectionPool(host='127.0.0.1', port=2379): Max retries " +
		"exceeded with url: /version (Caused by SSLError(SSLCertVerificationError(1, '[SSL: CERTIFICATE_VERIFY_FAILED] " +
		"certificate verify failed: CA cert does not include key usage extension (_ssl.c:1127)')))\n"
	rejected := func(stage Stage, reason string) Result {
		return Result{Outcome: Rejected, Stage: stage, Reason: reason}
	}
	strictCA := rejected(StageServerCert, "certificate verify failed: CA cert does not include key usage extension")
	for _, c := range []struct {
		tried  host.Tried
		probed Outcome
		want   Result
	}{
		{host.Tried{}, NotChecked, Result{Outcome: Accepted, Link: LinkWorks}},
		{host.Tried{Status: 1, Said: noKeyUsage}, NotChecked, strictCA},
		{host.Tried{Status: 124, Said: noKeyUsage}, Accepted, strictCA},
		{host.Tried{Status: 1, Said: "[SSL: TLSV1_ALERT_UNKNOWN_CA] tlsv1 alert unknown ca (_ssl.c:1)"}, Accepted,
			rejected(StageClientCert, "tlsv1 alert unknown ca")},
		{host.Tried{Status: 1, Said: "[SSL: EE_KEY_TOO_SMALL] ee key too small (_ssl.c:1)"}, Accepted,
			rejected(StageFiles, "ee key too small")},
		{host.Tried{Status: 1, Said: "[SSL: SSLV3_ALERT_HANDSHAKE_FAILURE] sslv3 alert handshake failure (_ssl.c:1)"}, Accepted,
			rejected(StageHandshake, "sslv3 alert handshake failure")},
		{host.Tried{Status: 1, Said: "<UserEmpty error: 'etcdserver: user name is empty', code: 3>"}, Accepted,
			rejected(StageLogin, "etcdserver: user name is empty")},
		{host.Tried{Status: 1, Said: "Etcd3Exception: Username or password not set, authentication is not possible"}, Accepted,
			rejected(StageLogin, "Username or password not set")},
		{host.Tried{Status: 124}, Accepted, Result{Outcome: NotChecked, Reason: "patronictl has not finished in time; " + varname.ForSlowHosts}},
		{host.Tried{Status: 137}, Accepted, Result{Outcome: NotChecked, Reason: "patronictl has not finished in time; " + varname.ForSlowHosts}},
		{host.Tried{Status: 1, Said: "Traceback\nKeyError\n"}, Accepted, rejected("", "patronictl fails: KeyError")},
		{host.Tried{Status: 1, Said: "KeyError"}, NotChecked, Result{Outcome: NotChecked, Reason: "patronictl fails: KeyError"}},
		{host.Tried{Status: 127}, Accepted, Result{}},
		{host.Tried{Status: host.TrialImpossible}, Accepted, Result{}},
	} {
		got, ran := PatronictlResult(c.tried, c.probed)
		require.Equal(t, c.want, got, c.tried)
		require.Equal(t, c.want.Outcome != "", ran, c.tried)
	}
}
