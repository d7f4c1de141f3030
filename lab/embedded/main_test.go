//go:build linux

package embedded

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMain(m *testing.M) {
	Main(os.Args)
	if len(os.Args) > 2 && os.Args[1] == "inside" {
		os.Exit(inside(os.Args[2], os.Args[3:]))
	}
	os.Exit(m.Run())
}

// inside runs a helper role in a child process: either a process in a lab, or a process that
// creates a lab and is then killed.
func inside(what string, args []string) int {
	ctx := context.Background()
	fail := func(err error) int {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	switch what {
	case "echo": // listens on the address, prints one line, and echoes its input
		l, err := net.Listen("tcp", args[0])
		if err != nil {
			return fail(err)
		}
		fmt.Println("listening")
		for {
			c, err := l.Accept()
			if err != nil {
				return fail(err)
			}
			go func() { _, _ = io.Copy(c, c); _ = c.Close() }()
		}
	case "talk": // sends data on one connection until it fails
		c, err := net.Dial("tcp", args[0])
		if err != nil {
			return fail(err)
		}
		fmt.Println("talking")
		for {
			if _, err := c.Write([]byte("x")); err != nil {
				return fail(err)
			}
			if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
				return fail(err)
			}
		}
	case "dial": // connects and prints the result
		d := net.Dialer{Timeout: 5 * time.Second}
		network := "tcp"
		if len(args) > 1 {
			network = args[1]
		}
		c, err := d.Dial(network, args[0])
		if err != nil {
			return fail(err)
		}
		_ = c.Close()
		fmt.Println("connected")
		return 0
	case "deaf": // ignores SIGINT, SIGTERM and SIGHUP
		signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
		fmt.Println("deaf")
		return untilKilled()
	case "daemon": // leaves a process behind in a session of its own, and prints its PID
		cmd := &exec.Cmd{Path: self, Args: []string{"daemon", "inside", "deaf"}, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
		if err := cmd.Start(); err != nil {
			return fail(err)
		}
		fmt.Println(cmd.Process.Pid)
		return 0
	case "forbidden": // tries to create a lab with network namespaces disabled
		if err := os.WriteFile("/proc/sys/user/max_net_namespaces", []byte("0"), 0); err != nil {
			return fail(err)
		}
		if err := Namespaces(ctx, ""); !errors.Is(err, ErrNoUserNamespaces) {
			return fail(fmt.Errorf("probe: %w", err))
		}
		_, err := Up(ctx, Spec{Root: args[0], Hosts: hosts4})
		if !errors.Is(err, ErrNoUserNamespaces) {
			return fail(fmt.Errorf("up: %w", err))
		}
		fmt.Println(err)
		fmt.Print(Text(Doctor(ctx, args[0])))
		return 0
	case "front": // starts a process in a lab, and prints its first line and its PID
		lab, err := OpenSocket(ctx, args[0])
		if err != nil {
			return fail(err)
		}
		r, w, err := os.Pipe()
		if err != nil {
			return fail(err)
		}
		p, err := lab.Exec(ctx, Admin, args[1:], nil, "/", nil, w, w)
		if err != nil {
			return fail(err)
		}
		line, err := bufio.NewReader(r).ReadString('\n')
		if err != nil {
			return fail(err)
		}
		fmt.Print(line)
		fmt.Println(p.PID())
		_, _ = p.Wait()
		return 0
	case "up": // creates a lab, prints its PID and directory, and blocks unless the lab is kept
		keep := args[2] == "keep"
		lab, err := Up(ctx, Spec{Root: args[0], Name: args[1], Hosts: args[3:], Keep: keep, Loopback: args[2] == "loopback"})
		if err != nil {
			return fail(err)
		}
		fmt.Println(lab.Info().PID, lab.Info().Dir)
		if keep {
			return 0
		}
		return untilKilled()
	}
	return fail(fmt.Errorf("unknown role %q", what))
}

var hosts4 = []string{"10.10.10.10", "10.10.10.11", "10.10.10.12", "10.10.10.13"}

func deadline(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// root returns a directory for labs whose path is short enough for a Unix socket.
func root(t testing.TB) string {
	dir, err := os.MkdirTemp("", "lab")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func needNamespaces(t testing.TB) {
	t.Helper()
	if err := namespacesHere(); errors.Is(err, ErrNoUserNamespaces) {
		t.Skip("NOT TESTED: this test needs namespaces")
	}
}

var namespacesHere = sync.OnceValue(func() error { return Namespaces(context.Background(), "") })

func up(t testing.TB, s Spec) *Lab {
	t.Helper()
	if !s.Loopback {
		needNamespaces(t)
	}
	if s.Root == "" {
		s.Root = root(t)
	}
	if s.Hosts == nil {
		s.Hosts = hosts4
	}
	ctx := deadline(t)
	lab, err := Up(ctx, s)
	require.NoError(t, err)
	t.Cleanup(func() {
		if said, err := os.ReadFile(filepath.Join(lab.Info().Dir, logName)); err == nil {
			require.NotContains(t, string(said), "DATA RACE")
			require.NotContains(t, string(said), "goroutine ")
		}
		require.NoError(t, lab.Down(context.Background()))
		require.NoDirExists(t, lab.Info().Dir)
	})
	return lab
}

func executable(t testing.TB) string {
	path, err := os.Executable()
	require.NoError(t, err)
	return path
}

// run starts a role of this binary inside a lab. It waits for the first line of output and
// returns the process and that line.
func run(t testing.TB, lab *Lab, at, what string, args ...string) (*Process, string) {
	t.Helper()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _ = r.Close() })
	p, err := lab.Exec(deadline(t), at, append([]string{executable(t), "inside", what}, args...), nil, "/", nil, w, w)
	require.NoError(t, err)
	_ = w.Close()
	line, _ := bufio.NewReader(r).ReadString('\n')
	return p, line
}

// output runs a role to completion and returns its exit status and output.
func output(t testing.TB, lab *Lab, at, what string, args ...string) (int, string) {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	defer file.Close()
	p, err := lab.Exec(deadline(t), at, append([]string{executable(t), "inside", what}, args...), nil, "/", nil, file, file)
	require.NoError(t, err)
	status, err := p.Wait()
	require.NoError(t, err)
	said, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	return status, string(said)
}

// untilKilled blocks forever. An empty select would not: without cgo, the runtime aborts the
// process with "all goroutines are asleep".
func untilKilled() int {
	for {
		_ = syscall.Pause()
	}
}
