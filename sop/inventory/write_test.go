package inventory

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

func TestWrite(t *testing.T) {
	dir := t.TempDir()
	real, link := filepath.Join(dir, "real", "pigsty.yml"), filepath.Join(dir, "pigsty.yml")
	require.NoError(t, os.Mkdir(filepath.Dir(real), 0o700))
	require.NoError(t, os.WriteFile(real, []byte("before"), 0o600))
	require.NoError(t, os.Chmod(real, 0o640))
	require.NoError(t, os.Symlink("real/pigsty.yml", link))
	attributes := unix.Setxattr(real, "user.note", []byte("kept"), 0) == nil
	if os.Geteuid() == 0 {
		require.NoError(t, os.Chown(real, 12, 34))
	}
	was := stat(t, real)

	require.NoError(t, CheckWritable(link))
	require.Equal(t, []string{"pigsty.yml"}, names(t, filepath.Dir(real)))
	require.Equal(t, was.Ino, stat(t, real).Ino)

	require.ErrorIs(t, Write(link, []byte("other"), []byte("after")), ErrChanged)
	require.Equal(t, "before", read(t, real))

	require.NoError(t, Write(link, []byte("before"), []byte("after")))
	require.Equal(t, "after", read(t, real))
	require.NoError(t, Write(link, []byte("before"), []byte("after")), "done already")
	require.Equal(t, []string{"pigsty.yml"}, names(t, filepath.Dir(real)))

	target, err := os.Readlink(link)
	require.NoError(t, err)
	require.Equal(t, "real/pigsty.yml", target)
	now := stat(t, real)
	require.Equal(t, was.Mode, now.Mode)
	require.Equal(t, was.Uid, now.Uid)
	require.Equal(t, was.Gid, now.Gid)
	if attributes {
		value := make([]byte, 16)
		n, err := unix.Getxattr(real, "user.note", value)
		require.NoError(t, err)
		require.Equal(t, "kept", string(value[:n]))
	}
}

func TestNotWritable(t *testing.T) {
	dir := t.TempDir()
	require.Error(t, CheckWritable(filepath.Join(dir, "none.yml")))
	require.Error(t, CheckWritable(dir))
	require.Error(t, Write(filepath.Join(dir, "none.yml"), nil, []byte("x")))
	if os.Geteuid() == 0 {
		t.Skip("modes do not bind root")
	}
	path := filepath.Join(dir, "x.yml")
	require.NoError(t, os.WriteFile(path, nil, 0o400))
	require.ErrorIs(t, CheckWritable(path), os.ErrPermission)
	require.NoError(t, os.Chmod(path, 0o600))
	require.NoError(t, CheckWritable(path))
	require.NoError(t, os.Chmod(dir, 0o500))
	t.Cleanup(func() { require.NoError(t, os.Chmod(dir, 0o700)) })
	require.ErrorIs(t, CheckWritable(path), os.ErrPermission)
}

func stat(t *testing.T, path string) *syscall.Stat_t {
	info, err := os.Stat(path)
	require.NoError(t, err)
	return info.Sys().(*syscall.Stat_t)
}

func read(t *testing.T, path string) string {
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(b)
}

func names(t *testing.T, dir string) []string {
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	var all []string
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

// The patch program can apply the output of Diff.
func TestDiff(t *testing.T) {
	testenv.NeedPrograms(t, "patch")
	for _, c := range []struct{ before, after string }{
		{"a\nb\nc\nd\ne\nf\ng\n", "a\nb\nc\nd\nnew\ne\nf\ng\n"},
		{"a\nb", "a\nb\nc"},
		{"a\nb\n", "a\nb"},
		{"", "a\n"},
		{"a\nb\n", "b\n"},
		{"a\r\nb\r\n", "a\r\nc\r\nb\r\n"},
		{"a\na\na\na\na\n", "a\na\na\na\n"},
		// Next to secrets, the diff has fewer context lines.
		{"a\nb\nc\nd\npassword: s3cret\ne\nf\n", "a\nb\nc\nd\nnew\npassword: s3cret\ne\nf\n"},
		{"a\nb\nc\nd\ne\nmy_secret_key: |\n  s3cret\n\nf\n", "a\nb\nc\nd\nnew\ne\nmy_secret_key: |\n  s3cret\n\nf\n"},
		{"a\n{ pass: s3cret }\nb\nc\nd\ne\n", "a\n{ pass: s3cret }\nb\nnew\nc\nd\ne\n"},
		{"a\nurl: http://me:s3cret@x/\nb\ntoken:\n  s3cret\n", "a\nurl: http://me:s3cret@x/\nb\nnew\ntoken:\n  s3cret\n"},
	} {
		path := filepath.Join(t.TempDir(), "x.yml")
		require.NoError(t, os.WriteFile(path, []byte(c.before), 0o600))
		cmd := exec.Command("patch", "--binary", path)
		diff, err := Diff(path, []byte(c.before), []byte(c.after))
		require.NoError(t, err)
		require.NotContains(t, diff, "s3cret")
		cmd.Stdin = strings.NewReader(diff)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Equal(t, c.after, read(t, path))
	}
	diff, err := Diff("x", []byte("a\n"), []byte("a\n"))
	require.NoError(t, err)
	require.Empty(t, diff)
}
