package rules

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhoseCertificateThePeersReject(t *testing.T) {
	const (
		a, b, c = "10.0.0.1", "10.0.0.2", "10.0.0.3"
		alert   = "remote error: tls: bad certificate"
		unknown = "x509: certificate signed by unknown authority"
	)
	since := time.Date(2026, 1, 1, 10, 0, 10, 0, time.UTC)
	probe := logEntry(26, "warn", "prober detected unhealthy status", `"remote-peer-id":"1","error":"tls: failed to verify certificate: `+unknown+`"`)
	for name, row := range map[string]struct {
		logs  [3]string
		Entry ListEntry // of c
		since time.Time // zero reads the whole log
		want  string
	}{
		"another CA, and so each rejects the other": {
			logs: [3]string{logRejection(c, alert) + probe, logRejection(c, alert) + probe, logRejection(a, alert) + logRejection(b, alert)},
			want: "the certificate of 10.0.0.3 is rejected by etcd on 10.0.0.1 and 10.0.0.2: " + unknown},
		"in parentheses": {
			logs: [3]string{logRejection(c, "failed to dial ("+unknown+" (a detail)) on a stream")},
			want: unknown + " (a detail)"},
		"without its address": {
			logs: [3]string{logEntry(21, "warn", "rejected connection on peer endpoint",
				`"remote-addr":"10.0.0.3:1","ip-addresses":["10.0.0.1"],"error":"tls: \"10.0.0.3\" does not match any of DNSNames"`)},
			want: "10.0.0.3 is rejected by etcd on 10.0.0.1: it is not valid for that address, only for 10.0.0.1"},
		"as a client":       {logs: [3]string{"prefix: " + logRejection(c, "x509: incompatible key usage")}, want: "x509: incompatible key usage"},
		"without a reason":  {logs: [3]string{2: logRejection(a, alert)}, want: "do not say why"},
		"a former member":   {logs: [3]string{logRejection(c, unknown)}, Entry: RemovedEntry},
		"no host":           {logs: [3]string{logRejection("10.0.0.9", unknown)}},
		"a lost connection": {logs: [3]string{logRejection(c, "EOF")}},
		"before the script": {logs: [3]string{logRejection(c, unknown)}, since: since.Add(time.Minute)},
	} {
		t.Run(name, func(t *testing.T) {
			hosts := []HostEnd{{Name: a, Log: row.logs[0]}, {Name: b, Log: row.logs[1]}, {Name: c, Log: row.logs[2], Entry: row.Entry}}
			rejected, cause := rejectedCertificate(hosts, row.since)
			require.Contains(t, cause.Text, row.want)
			require.NotContains(t, cause.Text, "))")
			require.Equal(t, row.want != "", rejected == c, cause.Text)
			require.Equal(t, row.want == "", rejected == "", cause.Text)
		})
	}
}
