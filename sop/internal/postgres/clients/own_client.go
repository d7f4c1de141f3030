package clients

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// The probe imitates Patroni with Go's TLS. These trials run Patroni's own Python, OpenSSL and login.

// The names under which the trials run. Each is the trial's third argument.
const (
	PatronictlTrialName = "etcdrill-patronictl"
	StrictTLSTrialName  = "etcdrill-strict-tls"
	VersionTrialName    = "etcdrill-patroni-version"
)

// findPatroni begins both scripts. Root never runs a program that may belong to another user.
const findPatroni = `[ "$(id -u)" != 0 ] || [ "$1" = root ] || exit 75
cd "$2" && patroni=$(command -v "$3") && patroni=$(readlink -f "$patroni") || exit 127
shift 3
`

const patronictlScript = findPatroni + `case $patroni in *.py) suffix=.py ;; *) suffix= ;; esac
exec "${patroni%/*}/patronictl$suffix" "$@" >/dev/null`

const pythonScript = findPatroni + `read -r line <"$patroni"
case $line in '#!'*python*) exec ${line#??} -c "$1" ;; *) exit 127 ;; esac`

// strictTLSProgram prints whether the TLS context that Patroni gets from urllib3 has OpenSSL's strict checks.
const strictTLSProgram = `import ssl, urllib3.util.ssl_ as u
print("strict" if u.create_urllib3_context().verify_flags & ssl.VERIFY_X509_STRICT else "lenient")`

// PatronictlTrial returns a trial in which patronictl reads the instance's keys from the member at one URL. It
// returns false if patronictl cannot be limited to that member.
func (i PatroniInstance) PatronictlTrial(facts host.Facts, url string) (host.Trial, bool) {
	isInOneVariable := lastValue(i.startEnv(facts), wholeConfiguration) != "" // no other variable applies then
	if isInOneVariable || i.Unreadable != nil || !i.UsesEtcd() {
		return host.Trial{}, false
	}
	var args []string
	if i.Dir != "" || facts.Files[i.Path].Exists {
		args = []string{"-c", cmp.Or(i.Dir, i.Path)}
	}
	t := i.trial(facts, patronictlScript, PatronictlTrialName, append(args, "show-config", i.Scope)...)
	if i.IgnoresLoginVariables(facts) { // the variables below would activate them
		t.Env = withoutVariables(t.Env, storeVariable(i.Store, "username"), storeVariable(i.Store, "password"))
	}
	t.Env = append(t.Env, i.variablesForMember(url)...)
	return t, true
}

// variablesForMember make a Patroni use one member, and discover no other.
func (i PatroniInstance) variablesForMember(url string) []string {
	scheme, address, _ := strings.Cut(strings.TrimSuffix(url, "/"), "://")
	if i.Etcd.ByURL { // Patroni then ignores hosts, and takes the login from the URL
		return []string{storeVariable(i.Store, "proxy") + "=" + scheme + "://" + i.Etcd.urlLogin() + address}
	}
	return []string{
		storeVariable(i.Store, "hosts") + "=['" + address + "']", // it is YAML, and IPv6 has brackets
		storeVariable(i.Store, "protocol") + "=" + scheme,
		storeVariable(i.Store, "use_proxies") + "=true",
	}
}

func (e EtcdAccess) urlLogin() string {
	if e.User == "" {
		return ""
	}
	return e.User + ":" + e.Password + "@"
}

// StrictTLSTrial returns a trial whose result IsStrictTLS reads.
func (i PatroniInstance) StrictTLSTrial(facts host.Facts) host.Trial {
	return i.trial(facts, pythonScript, StrictTLSTrialName, strictTLSProgram)
}

// IsStrictTLS reports whether a Patroni verifies certificates by OpenSSL's strict rules.
func IsStrictTLS(t host.Tried) (isStrict, isKnown bool) {
	lines := strings.Split(strings.TrimSpace(t.Said), "\n")
	answer := lines[len(lines)-1]
	return answer == "strict", t.Status == 0 && slices.Contains([]string{"strict", "lenient"}, answer)
}

// versionProgram does not run Patroni's own program, which may be a wrapper that starts it whatever its arguments are.
const versionProgram = `from patroni.version import __version__; print(__version__)`

// VersionTrial returns a trial that prints the version of the installed Patroni.
func (i PatroniInstance) VersionTrial(facts host.Facts) host.Trial {
	return i.trial(facts, pythonScript, VersionTrialName, versionProgram)
}

// trial runs a script as the instance's user, in its directory and with its variables.
func (i PatroniInstance) trial(facts host.Facts, script, name string, args ...string) host.Trial {
	unit, process := facts.Units[i.Unit], i.process(facts)
	env := withoutVariables(i.startEnv(facts), "DCS_URL", "PATRONICTL_CONFIG_FILE") // only patronictl reads these
	if searchPath := lastValue(env, "PATH"); searchPath != "" {
		env = append(env, "PATH="+searchPath+":/usr/bin:/bin")
	}
	running, _ := commandLine(Patroni, process.Args, nil, "")
	configured, _ := commandLine(Patroni, unit.Args, env, "")
	dir := path.Join("/", cmp.Or(process.Dir, unit.Dir))
	return host.Trial{
		Program: "/bin/sh",
		Args:    append([]string{"-c", script, name, i.RunsAs, dir, cmp.Or(running, configured, "patroni")}, args...),
		Env:     append(env, "PYTHONDONTWRITEBYTECODE=1"),
		Seconds: 30, // Python starts slowly on a busy database host
		User:    i.RunsAs,
		Group:   i.RunsAsGroup,
		Groups:  i.opener(facts).Groups,
	}
}

func withoutVariables(env []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(names, name)
	})
}
