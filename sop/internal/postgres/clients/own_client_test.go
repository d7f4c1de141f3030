package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestPatronictlIsLimitedToOneMember(t *testing.T) {
	const conf, url = "/etc/patroni/patroni.yml", "https://c:2379"
	trialWith := func(file string, env ...string) (host.Trial, bool) {
		whole := hostWith(conf, map[string]string{conf: file}, env...)
		return instancesOn(whole)[0].PatronictlTrial(answers(whole, nil), url)
	}
	trial, _ := trialWith(mainFile, "DCS_URL=etcd3://other", "PATRONI_ETCD3_USERNAME=ignored")
	require.Equal(t, []string{"PYTHONDONTWRITEBYTECODE=1", "PATRONI_ETCD3_HOSTS=['c:2379']",
		"PATRONI_ETCD3_PROTOCOL=https", "PATRONI_ETCD3_USE_PROXIES=true"}, trial.Env)
	require.Equal(t, []string{"postgres", "/home", "/usr/bin/patroni", "-c", conf, "show-config", "shop"}, trial.Args[3:])
	require.Equal(t, "postgres", trial.User)

	trial, _ = trialWith("scope: shop\nname: a\netcd3: {url: 'https://shop:one@a:2379'}")
	require.Contains(t, trial.Env, "PATRONI_ETCD3_PROXY=https://shop:one@c:2379")

	_, isPossible := trialWith(mainFile, wholeConfiguration+"={}")
	require.False(t, isPossible)
	_, isPossible = trialWith("name: a\netcd3: {hosts: a}")
	require.False(t, isPossible, "the scope is unknown")
	_, isPossible = trialWith("scope: shop\nname: a\nconsul: {host: a}")
	require.False(t, isPossible, "another store")

	inDirectory := PatroniInstance{Client: Client{Dir: "/srv"}, Scope: "shop", Store: "etcd3"}
	trial, _ = inDirectory.PatronictlTrial(host.Facts{}, url)
	require.Equal(t, []string{"-c", "/srv", "show-config", "shop"}, trial.Args[6:])
}

// The scripts follow a link to Patroni's installation, and take its patronictl and its Python.
func TestTrialsUsePatronisInstallation(t *testing.T) {
	testenv.NeedPrograms(t, "sh", "readlink")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"patroni":    "#!" + dir + "/python3 -s\n",
		"python3":    "#!/bin/sh\necho a warning; echo strict\n",
		"patronictl": "#!/bin/sh\necho its settings; echo \"$@\" >&2\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	link := filepath.Join(t.TempDir(), "patroni")
	require.NoError(t, os.Symlink(filepath.Join(dir, "patroni"), link))
	run := func(script, user, patroni string) host.Tried {
		cmd := exec.Command("sh", "-c", script, "name", user, "/", patroni, "argument")
		out, _ := cmd.CombinedOutput()
		return host.Tried{Status: cmd.ProcessState.ExitCode(), Said: strings.TrimSpace(string(out))}
	}
	require.Equal(t, host.Tried{Said: "argument"}, run(patronictlScript, "root", link))
	require.Equal(t, 127, run(patronictlScript, "root", dir+"/missing").Status)
	isStrict, isKnown := IsStrictTLS(run(pythonScript, "root", link))
	require.True(t, isStrict && isKnown)
	_, isKnown = IsStrictTLS(run(pythonScript, "root", dir+"/patronictl"))
	require.False(t, isKnown, "a shell script")
	_, isKnown = IsStrictTLS(host.Tried{Said: "something else"})
	require.False(t, isKnown)
	if os.Getuid() == 0 {
		require.Equal(t, host.TrialImpossible, run(patronictlScript, "postgres", link).Status)
	}
}
