package certs

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// OpenSSL makes each chain, and must agree with the verdict on it.
func TestStrictViolationsAreOpenSSLs(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "openssl", "sh")
	const (
		constraints = "basicConstraints=critical,CA:true\n"
		usage       = "keyUsage=keyCertSign\n"
		keyID       = "subjectKeyIdentifier=hash\n"
		goodCA      = constraints + usage + keyID
		goodLeaf    = "authorityKeyIdentifier=keyid\n"
	)
	const script = `set -e
request() { openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout $1.key -subj /CN=$1; }
request ca >ca.csr # in a pipe, the key could be read before it is written
openssl x509 -req -in ca.csr -signkey ca.key -extfile ca.ext -out ca.crt
request leaf | openssl x509 -req -CA ca.crt -CAkey ca.key -set_serial 2 -extfile leaf.ext -out leaf.crt`
	for _, c := range []struct{ ca, leaf, want string }{
		{goodCA, goodLeaf, ""},
		{constraints + keyID, goodLeaf, "has no keyUsage"},
		{"basicConstraints=CA:true\n" + usage + keyID, goodLeaf, "not marked critical"},
		{constraints + usage + "subjectKeyIdentifier=none\n", "authorityKeyIdentifier=issuer\n", "has no subjectKeyIdentifier"},
		{goodCA, "authorityKeyIdentifier=none\n", "has no authorityKeyIdentifier"},
		{goodCA, goodLeaf + usage, "is no CA"},
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "ca.ext"), []byte(c.ca), 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "leaf.ext"), []byte(c.leaf+keyID), 0o600))
		run := func(line string) (string, error) {
			cmd := exec.Command("sh", "-c", line)
			cmd.Dir = dir
			out, err := cmd.CombinedOutput()
			return string(out), err
		}
		out, err := run(script)
		require.NoError(t, err, out)
		chain, err := run("cat leaf.crt ca.crt")
		require.NoError(t, err)
		var found []string
		for _, cert := range All([]byte(chain)) {
			found = append(found, StrictViolation(cert))
		}
		out, err = run("openssl verify -x509_strict -CAfile ca.crt leaf.crt")
		require.Equal(t, c.want == "", err == nil, out)
		require.Equal(t, c.want == "", strings.Join(found, "") == "", found)
		require.Contains(t, strings.Join(found, ""), c.want)
	}
}
