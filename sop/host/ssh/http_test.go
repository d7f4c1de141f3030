package ssh_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestRequestsWithAClientCertificate(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.NeedPrograms(t, "curl", "wget", "openssl")
	const secret = `SECRET "a\b' $c:`
	server, files := newTLSServer(t, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		user, password, _ := req.BasicAuth()
		_, _ = fmt.Fprint(w, req.Method, " ", user, " ", password)
		_, _ = io.Copy(w, req.Body)
	}))
	r := newRig(t)
	for name, content := range files {
		r.write(name, string(content), 0o600)
	}
	r.write("/tmp/password", secret, 0o600)
	r.shell(`cd /tmp && openssl pkey -in client.key -aes256 -passout file:password -out locked.key &&
		cat client.crt locked.key >a:b.pem`)
	for _, program := range []string{"curl", "wget", "openssl"} { // they record their command lines
		r.shell(fmt.Sprintf("mv /usr/bin/%[1]s /usr/bin/%[1]s.real", program))
		r.write("/usr/bin/"+program, "#!/bin/sh\necho \"$0 $*\" >>/tmp/calls\nexec \"$0.real\" \"$@\"\n", 0o755)
	}
	m := r.machine()
	locked := host.HTTPCredentials{Cert: "/tmp/client.crt", Key: "/tmp/locked.key", KeyPassword: secret}
	get := func(url string, c host.HTTPCredentials) host.Reply {
		q := host.Question{HTTP: []string{url}, HTTPCredentials: map[string]host.HTTPCredentials{url: c}}
		return look(t, m, q).HTTP[url]
	}
	checkReads := func() {
		for _, c := range []host.HTTPCredentials{
			{Cert: "/tmp/client.crt", Key: "/tmp/client.key"},
			locked,
			{Cert: "/tmp/a:b.pem", KeyPassword: secret},
		} {
			require.Equal(t, host.Reply{Status: 200, Body: []byte("GET  ")}, get(server.URL, c), c.Cert)
		}
		for says, c := range map[string]host.HTTPCredentials{
			"/tmp/locked.key has another password": {Cert: locked.Cert, Key: locked.Key},
			"/no.key: No such file":                {Cert: locked.Cert, Key: "/no.key"},
		} {
			require.Contains(t, get(server.URL, c).Problem, "cannot load the client certificate: "+says)
		}
		require.Zero(t, get(server.URL, host.HTTPCredentials{}).Status)
		closed := fmt.Sprintf("https://127.0.0.1:%d/", freePort(t))
		require.Regexp(t, "refused|not connect|n't connect", get(closed, locked).Problem)
	}

	checkReads()
	withLogin := locked
	withLogin.User, withLogin.Password = "admin", secret
	const body = `{"leader":"pg \"1\""}`
	reply, err := m.Post(t.Context(), server.URL, body, withLogin)
	require.NoError(t, err)
	require.Equal(t, host.Reply{Status: 200, Body: []byte("POST admin " + secret + body)}, reply)

	r.shell("rm /usr/bin/curl")
	checkReads()
	_, err = m.Post(t.Context(), server.URL, "", withLogin)
	require.ErrorIs(t, err, errors.ErrUnsupported)

	calls, err := os.ReadFile(r.root + "/tmp/calls")
	require.NoError(t, err)
	require.Contains(t, string(calls), "wget")
	require.NotContains(t, string(calls), "SECRET")
}
