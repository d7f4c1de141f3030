package screen_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// TestInALab runs the real program on a pseudo-terminal. It re-executes itself in the lab.
func TestInALab(t *testing.T) {
	testenv.Slow(t)
	home, err := os.MkdirTemp("", "screen") // short, for the lab's sockets
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(home) })
	exe := filepath.Join(home, "bin", "etcdrill")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", exe, "../../etcdrill").CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Setenv("XDG_CACHE_HOME", home)
	inventory, err := exec.CommandContext(t.Context(), exe, "lab:up").Output()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, exec.CommandContext(context.Background(), exe, "lab:down").Run()) })
	t.Setenv("INVENTORY", strings.TrimSpace(string(inventory)))

	// on runs a command in a new window, lets the user act, and returns what stays visible.
	on := func(line string, status int, user func(*window)) (*window, string) {
		w := newWindow(t, 80, 24)
		cmd := exec.CommandContext(t.Context(), exe, strings.Fields(line)...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = w.tty, w.tty, w.tty
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		require.NoError(t, cmd.Start())
		user(w)
		_ = cmd.Wait() // the status is checked below
		w.await("to walk away")
		text := w.text()
		require.Equal(t, status, cmd.ProcessState.ExitCode(), text)
		require.NotContains(t, text, "rpc error")
		require.NotRegexp(t, `(?m)^(running|waiting) `, text)
		return w, text
	}
	watch := func(*window) {}

	on("createCluster", 0, watch)

	w, text := on("addMember 10.10.10.13", 0, watch)
	require.Contains(t, w.output(), "pending")
	require.NotContains(t, w.output(), "rpc error")
	for _, stage := range []string{"preflight checks", " 1/5 ", " 2/5 ", " 3/5 ", " 4/5 ", " 5/5 ", "final check"} {
		require.Equal(t, 1, strings.Count(text, stage), "%s in:\n%s", stage, text)
	}

	_, text = on("restart -soak=1h", 130, func(w *window) {
		w.await("1h0m0s")
		w.press("\x03")
	})
	require.Regexp(t, `(?m)^stopped .* 1/4 `, text)

	_, text = on("destroyCluster", 0, func(w *window) {
		w.await("type the code")
		w.press(regexp.MustCompile(`type the code (\w+)`).FindStringSubmatch(w.text())[1] + "\n")
	})
	require.Regexp(t, `type the code \w+: \w+\ndone .* preflight checks\n`, text)
}
