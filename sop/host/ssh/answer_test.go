package ssh

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
)

func asked1() host.Question {
	return host.Question{
		Units: []string{"a.service"}, Files: []string{"/a", "/b"}, Sums: []string{"/a"}, Dirs: []string{"/d"}, Ports: []int{22}, Callers: []int{22}, Users: []string{"etcd"}, Etcd: "/etcd",
		Dial: []string{"h:1"}, Programs: []string{"/p"}, Globs: []string{"/*"}, Addrs: true, HTTP: []string{"http://h/"}, TLS: []host.Handshake{{Address: "h:1"}},
	}
}

func b64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

const mark = "7c9e"

// raw formats a section of an answer that may contain any byte.
func raw(what, content string) string { return "+" + what + "\n" + content + "\n" + mark }

// anAnswer returns a complete answer.
func anAnswer() string {
	stat := func(name, kind string, length int) string {
		return fmt.Sprintf("%s\x00640\x00u=root\x000\x00UNKNOWN\x0077\x00%d\x00%s\x00990.500000000\x001:2\x00", name, length, kind)
	}
	return strings.Join([]string{
		raw("units 0 are", "LoadState=loaded\nMainPID=5\nExecMainStartTimestampMonotonic=2000000\nEnvironment=A=1\n"),
		raw("stats 0 are", stat("/a", "regular file", 3)+stat("/b", "regular empty file", 0)+stat("/d", "directory", 0)),
		"file 0 read", "file 1 read", "file 1 real /c", raw("heads 0 are", "==>"), raw("lengths 0 are", "3 0 "),
		"sum 0 exists\n", raw("sums 0 are", "00ff  /a\n"),
		raw("dir 0 wal", "w"), raw("found 0 are", "/d\x00\x00d\x000\x001.5\x00/d\x00.removed-x\x00d\x000\x007.5\x00/d\x00.removed-x/y\x00f\x002\x001\x00/d\x00z\x00f\x003\x001\x00/d\x00cut"),
		raw("mounts 0 are", "1 2 0:1 / /d rw - ext4 x rw\n"), "dir 0 at /", raw("spaces 0 are", "/\x0010\x004096\x00"),
		"user 0 there", raw("listeners 0 are", "0: 00000000:0016 00000000:0000 0A 0:0 0:0 0 0 0 77 1"), "holder 0 of 77 sshd", "holder 0 of 77 (activate)", raw("callers 0 are", "   1: 0A0A0A0A:0016 0D0A0A0A:C350 01 00000000:00000000\n"), raw("glob 0 has", "/b"), raw("glob 0 has", "/a"), raw("addrs 0 ip", "2: eth0 inet 10.10.10.11/24 brd 10.10.10.255"),
		"program 0 exited 0 etcd Version: 3.7.3", "program 1 problem Permission denied",
		raw("dials 0 are", "=0 0\n"), "dial 0 exited 1 " + b64("bash: connect: Connection refused\nbash: line 1: /dev/tcp/h/1: Connection refused"), "handshake 0 exited 0 ",
		"http 0 part " + b64("HTTP/1.1 100 Continue\r\n\r\nHTTP/2 200 \r\nA: b\r\n\r\nbody\netcdrill:0\n"),
		"boot 0 is abc", "clock 0 is 1000 1000.5", "",
	}, "\n")
}

// answered parses text as an answer to asked1.
func answered(text string) (host.Facts, error) {
	return answer(asked1(), []byte(text), mark, newCache())
}

func TestAnswer(t *testing.T) {
	f, err := answered(anAnswer())
	require.NoError(t, err)
	require.Equal(t, "==>", string(f.Files["/a"].Content))
	require.Equal(t, host.File{Exists: true, Real: "/c", Owner: "root", Group: "77", Mode: 0o640, Changed: time.Unix(990, 5e8)}, f.Files["/b"])
	require.Equal(t, map[string]string{"/a": "00ff"}, f.Sums)
	require.Equal(t, int64(992), f.Units["a.service"].Since.Unix(), "2 s after a start 10 s before the clock's 1000.5")
	d := f.Dirs["/d"]
	require.Equal(t, []string{"z"}, d.Entries)
	require.Equal(t, int64(5*512), d.UsedBytes)
	require.Equal(t, int64(40960), d.FreeBytes)
	require.Len(t, d.Aside, 1)
	require.Equal(t, int64(1024), d.Aside[0].Bytes)
	require.True(t, d.Mount)
	require.Equal(t, map[int]string{22: "sshd"}, f.Ports)
	require.Equal(t, map[int][]string{22: {"10.10.10.13:50000"}}, f.Callers)
	require.Equal(t, []string{"/a", "/b"}, f.Globs["/*"])
	require.Equal(t, []string{"10.10.10.11"}, f.Addrs)
	require.Equal(t, "Connection refused", f.Dials["h:1"])
	require.Equal(t, host.Reply{Status: 200, Body: []byte("body")}, f.HTTP["http://h/"])
	require.Equal(t, []string{""}, f.Handshakes)

	// A file that changes between stat and head yields errChanged, so that it is read again
	// instead of being misparsed.
	for _, change := range [][2]string{{"==>", "==>x"}, {"==>", "=="}, {"3 0 ", "2 1 "}, {"3 0 ", "3 "}} {
		_, err = answered(strings.Replace(anAnswer(), "\n"+change[0]+"\n", "\n"+change[1]+"\n", 1))
		require.ErrorIs(t, err, errChanged, "%q", change)
	}
	for i, line := range strings.Split(anAnswer(), "\n") {
		if strings.HasPrefix(line, "clock") {
			_, err := answered(strings.Join(strings.Split(anAnswer(), "\n")[:i], "\n"))
			require.ErrorContains(t, err, "truncated")
		}
	}
	for _, bad := range []string{"nonsense", "file x read", "file 9 real /x", raw("dir 9 wal", "x"), "clock 0 is soon 1", "program 9 exited 0 ", "program 0 same", "file 0 same", "sum 0 same", raw("units 0 are", "MainPID=x"), raw("units 0 problem", "no bus")} {
		_, err := answered(bad + "\n" + anAnswer())
		require.Error(t, err, bad)
	}
	_, err = answered(anAnswer() + "+dir 0 wal\nx")
	require.ErrorIs(t, err, errShort)
}

func TestOnlyTheEndOfATrialsOutputIsKept(t *testing.T) {
	q := host.Question{Trials: []host.Trial{{Program: "/bin/sh", Args: []string{"-c", "echo start; head -c 9000 /dev/zero | tr '\\0' x; exit 3"}}}}
	facts, _ := askLocally(t, q, newCache(), "0")
	require.Equal(t, []host.Tried{{Status: 3, Said: strings.Repeat("x", 4096)}}, facts.Trials)
}

// FuzzAnswer checks that any output from a host is parsed or rejected without a panic.
func FuzzAnswer(f *testing.F) {
	f.Add(anAnswer())
	for _, line := range strings.Split(anAnswer(), "\n") {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = answered(text)
	})
}

func TestOutputOfAFailedActIsMasked(t *testing.T) {
	m := &Machine{link: &link{spec: Spec{Name: "db1", Addr: "db1"}}}
	failed := reply{status: 1, said: "cannot start with AWS_SECRET_ACCESS_KEY=hush"}
	_, err := m.verdict(host.Systemctl{Verb: host.Start, Unit: "etcd.service"}, failed, 0, nil)
	require.ErrorContains(t, err, "cannot start with")
	require.NotContains(t, err.Error(), "hush")
}
