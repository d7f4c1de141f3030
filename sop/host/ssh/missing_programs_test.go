package ssh

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// A checkedAct is a call that a check in act.sh must keep from doing harm. Its scripts run in a directory $D
// that stands for the host, with the files data/member/db and other/db.
type checkedAct struct {
	name, setUp, call string
	says              string // if the host has every program
	isSafe            string // succeeds afterwards, whichever program is missing
}

func checkedActs() []checkedAct {
	const (
		busy      = "Device or resource busy"
		dataStays = `[ -f data/member/db ] && ! [ -L data/member ]`
		mounted   = `echo "2 1 8:1 /other $D/data/member rw" >>mountinfo`
		copyOther = `copy_dir "$D/other" "$D/data/member" "$D/work" "$U" "$G"`
		// afterCopy runs a command between the copy and its checks.
		afterCopy = `cp() { command cp "$@" && PATH=$ALL meanwhile; }; meanwhile() `
		// apt starts the service unless the policy forbids that.
		apt = `echo '#!/bin/sh
			"$D/policy-rc.d"; [ $? = 101 ] || : >"$D/started"; echo installed' >apt-get; chmod +x apt-get; `
	)
	return []checkedAct{
		{"delete above a mount", mounted, `delete_in "$D/data"`, busy, dataStays},
		{"delete without a list of mounts", `rm mountinfo`, `delete_in "$D/data"`, "cannot check for mounts", dataStays},
		{"set a mount aside", mounted, `set_aside "$D/data" now`, busy, dataStays},
		{"set aside above a mount with an odd name",
			`mkdir "data/a b${newline}c"; printf '%s\n' "2 1 8:1 / $D/data/a\040b\012c/d rw" >>mountinfo`,
			`set_aside "$D/data" now`, busy, dataStays},
		{"set aside a link to its own WAL", `ln -s ../log data/member/wal`, `set_aside "$D/data" now && echo moved`,
			"moved", `! [ -L data/.removed-now/member/wal.link ]`},
		{"link over a mount", mounted, `link_dir "$D/data/member" "$D/other" "$D/aside"`, busy, dataStays},
		{"link to itself", `ln -s data/member same`, `link_dir "$D/data/member" "$D/same" "$D/aside"`, "the same file", dataStays},
		{"copy what changes", afterCopy + `{ echo more >>other/db; }`, copyOther, "differs", `grep -q data data/member/db`},
		{"copy over a later copy", afterCopy + `{ mv data/member old; mkdir data/member; echo data >data/member/db; }`,
			copyOther, "was replaced", `grep -q data data/member/db`},
		{"receive a damaged file", "", `echo x | put_file "$D/data/member/db" 2 0000`, "on arrival", `grep -q data data/member/db`},
		{"restore over data", "", `restore_data "" "$D" "" "$D/data" "" "$U" "$G" "$D/other"`, "File exists", dataStays},
		{"take another run's lock", `printf 'theirs\nAnn\n' >lock`, `claim "$D/lock" ours Bob`, "Ann", `grep -q theirs lock`},
		{"install after a killed run", apt + `echo '# written by etcdrill' >policy-rc.d; echo original >policy-rc.d.etcdrill`,
			`install_package no-such-package ""`, "installed", `! [ -e started ] && grep -q original policy-rc.d*`},
		{"install what is there", `echo ': >upgraded' >apt-get; chmod +x apt-get`, `install_package dpkg "" && echo kept`,
			"kept", `! [ -e upgraded ]`},
	}
}

func TestChecksHoldWithEachProgramMissing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	programs := strings.Fields(`apt-cache cat chmod chown cp cut dpkg-query find flock getent grep head id ln mkdir
		mktemp mv readlink rm rmdir sed sha256sum sort stat sync`)
	testenv.NeedPrograms(t, programs...)
	for _, missing := range append(programs, "nothing") {
		bin := t.TempDir()
		for _, name := range programs {
			path, err := exec.LookPath(name)
			require.NoError(t, err)
			if name != missing {
				require.NoError(t, os.Symlink(path, filepath.Join(bin, name)))
			}
		}
		for _, act := range checkedActs() {
			said, err := act.run(t, bin)
			if err != nil {
				t.Errorf("%s, with %s missing, did harm: %s", act.name, missing, said)
			}
			if missing == "nothing" {
				require.Contains(t, said, act.says, act.name)
				require.NotContains(t, said, "not found", "the test lacks a program")
			}
		}
	}
}

// run makes the call with only the programs in bin. It returns an error if the result is not safe.
func (a checkedAct) run(t *testing.T, bin string) (said string, err error) {
	inDirectory := strings.NewReplacer(
		"-f 5 /proc/self/mountinfo", `-f 5 "$D/mountinfo"`, "policy=/usr/sbin", "policy=$D", "9</run", `9<"$D"`)
	cmd := exec.CommandContext(t.Context(), "sh", "-c", strings.Join([]string{
		preludeScript,
		`unset -f sync stat; gnu= ALL=$PATH U=$(id -un) G=$(id -gn) D=$(pwd -P); export D`,
		inDirectory.Replace(actScript),
		`mkdir -p data/member other; echo data >data/member/db; echo other >other/db; echo '1 0 8:1 / / rw' >mountinfo`,
		a.setUp,
		"(PATH=$D:" + Quote(bin) + "; " + a.call + ")",
		a.isSafe,
	}, "\n"))
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestHostWithoutSedIsUnknown(t *testing.T) {
	const withoutSed = `command() { [ "$2" != sed ]; }` + "\n"
	said, err := exec.Command("sh", "-c", preludeScript+withoutSed+lookScript+"start_answer").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(said), "sed is not installed, so the host's state is unknown")
}
