package clients

import (
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

const plainPatroni = "scope: shop\netcd3: {hosts: 'a:2379'}\n"

// instanceWith returns the Patroni that a unit starts in /home with a file and variables.
func instanceWith(file string, unit host.Unit) PatroniInstance {
	unit.Args, unit.Dir = []string{"/usr/bin/patroni", "/etc/p.yml"}, "/home"
	facts := host.Facts{
		Units: map[string]host.Unit{"patroni.service": unit},
		Files: map[string]host.File{
			"/etc/p.yml": {Exists: true, Content: []byte(file)},
			"/etc/p.env": {Exists: true, Content: []byte("PATRONI_CTL_PASSWORD=secret")},
		},
	}
	return Client{Kind: Patroni, Path: "/etc/p.yml", Unit: "patroni.service"}.Patroni(facts)
}

func TestRESTCredentialsFromVariables(t *testing.T) {
	with := func(verifyClient string) RESTAccess {
		return instanceWith(plainPatroni, host.Unit{Env: []string{
			"PATRONI_RESTAPI_CERTFILE=/api.pem", "PATRONI_RESTAPI_VERIFY_CLIENT=" + verifyClient,
			"PATRONI_RESTAPI_USERNAME=admin", "PATRONI_RESTAPI_PASSWORD=a:b",
			"PATRONI_CTL_CERTFILE=/ctl.crt", "PATRONI_CTL_KEYFILE=ctl.key", "PATRONI_CTL_KEYFILE_PASSWORD=k",
		}}).REST
	}
	cert := host.HTTPCredentials{Cert: "/ctl.crt", Key: "/home/ctl.key", KeyPassword: "k"}
	all := cert
	all.User, all.Password = "admin", "a:b"

	require.Equal(t, cert, with("Required").ReadCredentials())
	require.Equal(t, all, with("required").Credentials)
	require.Zero(t, with("optional").ReadCredentials())
	require.Equal(t, all, with("optional").Credentials)
	require.Equal(t, host.HTTPCredentials{User: "admin", Password: "a:b"}, with("none").Credentials)
}

func TestPatronictlGetsTheVariablesOfTheInstance(t *testing.T) {
	testenv.NeedPrograms(t, "bash", "sleep")
	wrapper := func(unit host.Unit) []string { return instanceWith(plainPatroni, unit).Ctl.Wrapper }
	require.Empty(t, wrapper(host.Unit{PID: 7, Env: []string{"PATRONI_NAME=a", "TZ=UTC"}}))
	require.Contains(t, wrapper(host.Unit{EnvFiles: []string{"/etc/p.env"}}), "EnvironmentFile=-/etc/p.env")
	running := strings.Join(wrapper(host.Unit{PID: 7, EnvFiles: []string{"/etc/p.env"}}), " ")
	require.Contains(t, running, "MainPID patroni.service")
	require.NotContains(t, running, "secret")

	if runtime.GOOS != "linux" {
		t.Skip("NOT TESTED: the command needs /proc")
	}
	patroni := exec.CommandContext(t.Context(), "sleep", "60")
	patroni.Env = []string{"PATRONI_CTL_PASSWORD=two\nlines $x", "OTHER=1"}
	patroni.Dir = "/usr"
	require.NoError(t, patroni.Start())
	t.Cleanup(func() { _ = patroni.Wait() })
	words := append(inProcessContext(strconv.Itoa(patroni.Process.Pid)), "sh", "-c", `echo "$PATRONI_CTL_PASSWORD|$OTHER"; pwd -P`)
	out, err := exec.Command(words[0], words[1:]...).Output()
	require.NoError(t, err)
	require.Equal(t, "two\nlines $x|\n/usr\n", string(out))
}
