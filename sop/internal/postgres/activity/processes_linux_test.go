package activity

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
)

// These tests give the script what a lab cannot easily have. TestActivities in package pghistory has the real programs.

func runScript(t *testing.T, i Instance, idleSeconds int) Processes {
	trial := i.Trial(false)
	trial.Args[len(trial.Args)-1] = strconv.Itoa(idleSeconds)
	said, err := exec.CommandContext(t.Context(), trial.Program, trial.Args...).CombinedOutput()
	require.NoError(t, err, "%s", said)
	return ParseProcesses(host.Tried{Said: string(said)})
}

// startScript runs a shell script under the name of a program, until the test ends.
func startScript(t *testing.T, name, body string, args ...string) *exec.Cmd {
	link := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.Symlink("/bin/sh", link))
	cmd := exec.CommandContext(t.Context(), link, append([]string{"-c", "echo started; " + body, name}, args...)...)
	_, err := cmd.StdinPipe() // it stays open, so that a read waits
	require.NoError(t, err)
	output, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it has been killed
	_, err = bufio.NewReader(output).ReadString('\n')
	require.NoError(t, err)
	return cmd
}

func TestWhatADataDirectoryHas(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a b")
	has := func() Data { return runScript(t, Instance{DataDir: dir}, 0).Data }
	write := func(name, content string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	require.Equal(t, EmptyData, has(), "it does not exist")
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "lost+found"), 0o700))
	require.Equal(t, EmptyData, has(), "it is a mount point")
	require.NoError(t, os.Mkdir(filepath.Join(dir, "global"), 0o700))
	write("PG_VERSION", "17\n")
	write("global/pg_control", string(make([]byte, 8192)))
	require.Equal(t, InvalidData, has(), "the control file has only zeros")
	write("global/pg_control", "12345678")
	require.Equal(t, ValidData, has())

	write("postmaster.pid", strconv.Itoa(startScript(t, "postgres", "read -r _").Process.Pid)+"\n")
	require.Equal(t, NoServer, runScript(t, Instance{DataDir: dir}, 0).Server, "that process runs in another directory")
}

func TestWhoseWorkerItIs(t *testing.T) {
	dir := t.TempDir()
	startScript(t, "pg_rewind", "read -r _", "-D", dir+"2", "--source-server", "host=a")
	startScript(t, "pg_rewind", "read -r _", "-D", "/mnt/SSD"+dir, "--source-pgdata="+dir)
	require.Empty(t, runScript(t, Instance{DataDir: dir}, 0).Workers, "they write to other directories")

	startScript(t, "renamed", "read -r _", "-D", dir, "--source-server", "host=a")
	require.Contains(t, runScript(t, Instance{PatroniPID: os.Getpid()}, 0).Workers, Rewind, "it is a child of Patroni")
}

func TestASuspendedWorkerIsNamed(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	worker := startScript(t, "pg_rewind", "read -r _", "-D", dir, "--source-server", "host=a").Process
	require.NoError(t, worker.Signal(syscall.SIGSTOP))
	require.Equal(t, strconv.Itoa(worker.Pid), runScript(t, Instance{DataDir: dir}, 60).SuspendedPID)
}

func TestOnlyAWorkerThatDoesNothingIsIdle(t *testing.T) {
	testenv.Slow(t)
	isIdle := func(body string, idleSeconds int) bool {
		dir := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(dir, "base"), 0o700))
		startScript(t, "pg_rewind", body, "-D", dir, "--source-server", "host=a")
		return runScript(t, Instance{DataDir: dir}, idleSeconds).IsIdle
	}
	const inTheFuture = -int(time.Hour / time.Second) // so that no file counts as new
	require.True(t, isIdle("read -r _", inTheFuture))
	require.False(t, isIdle("read -r _", 3600), "a file is new")
	require.False(t, isIdle("while sleep 0.05; do echo >/dev/null; done", inTheFuture), "it works without changing a file")
}

// Without root, the directory is hidden, and often Patroni's file, which names it.
func TestAServerIsFoundByItsTitles(t *testing.T) {
	for title, wanted := range map[string]Activity{
		"walwriter":                        Primary,
		"walreceiver streaming 0/3000148":  Replica,
		"walreceiver restarting at 0/3000": Unknown,
	} {
		cluster := fmt.Sprintf("shop-%d-%d", os.Getpid(), len(title))
		children := []string{"postgres: " + cluster + ": " + title}
		if wanted != Primary {
			children = append(children, "postgres: "+cluster+": startup recovering 000000010000000000000003")
		}
		startServer(t, children)
		found := runScript(t, Instance{ClusterName: cluster}, 0)
		require.Equal(t, wanted, Classify(Sources{Processes: found}).Activity, title)
		require.Equal(t, UnknownServer, runScript(t, Instance{ClusterName: cluster + "-other"}, 0).Server,
			"that server may be this one under another name")
	}
}

// startServer runs a process named postgres, with a child for each title, until the test ends.
func startServer(t *testing.T, titles []string) {
	const child = `bash -c 'exec -a "$0" cat' "$title" <&3 >/dev/null &`
	startScript(t, "postgres", `exec 3<&0; for title; do `+child+` done; wait`, titles...)
	hasTitles := func() bool {
		files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		titled := 0
		for _, file := range files {
			if arguments, _ := os.ReadFile(file); slices.Contains(titles, strings.TrimRight(string(arguments), "\x00")) {
				titled++
			}
		}
		return titled == len(titles)
	}
	require.Eventually(t, hasTitles, time.Minute, 10*time.Millisecond)
}
