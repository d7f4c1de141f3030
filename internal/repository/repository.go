// Package repository reads the files of etcdrill's source tree. Only tests import it.
//
// Its own tests are the rules of the repository, each with its reason. An exception has a reason of
// its own, and must be removed when nothing needs it.
package repository

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Root returns the absolute path of the directory with go.mod.
func Root(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	require.NoError(t, err)
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		require.NotEqual(t, dir, filepath.Dir(dir), "no parent of the working directory has go.mod")
		dir = filepath.Dir(dir)
	}
}

// ReadFile returns the content of a file. The name is relative to Root.
func ReadFile(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(Root(t), name))
	require.NoError(t, err)
	return string(b)
}

// Pages returns the Markdown files among Files, without test data.
func Pages(t *testing.T) []string {
	return slices.DeleteFunc(Files(t), func(name string) bool { return path.Ext(name) != ".md" || strings.Contains(name, "testdata/") })
}

// LayerSources returns the ProductSources of the packages that plan and run procedures.
func LayerSources(t *testing.T) (paths []string) {
	t.Helper()
	for _, dir := range []string{
		"advice", "engine", "facts", "internal", "observe", "output", "plan", "procedure", "rules", "state", "status", "target", "view",
	} {
		paths = append(paths, ProductSources(t, "sop/"+dir)...)
	}
	return paths
}

// ProductSources returns the absolute paths of the Go files below a directory, which is relative to Root.
// It leaves out tests and their fakes.
func ProductSources(t *testing.T, dir string) (paths []string) {
	t.Helper()
	root := Root(t)
	for _, name := range Files(t) {
		isForTests := strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/fake/")
		if strings.HasPrefix(name, dir+"/") && path.Ext(name) == ".go" && !isForTests {
			paths = append(paths, filepath.Join(root, name))
		}
	}
	require.NotEmpty(t, paths, dir)
	return paths
}

// Files returns the files that are in git, and the new Go files and pages of the manual that are
// not in it yet. Any other new file may be a user's, such as those of scenario:init. Outside a
// clone, it returns all files.
func Files(t *testing.T) []string {
	t.Helper()
	root := Root(t)
	list := func(options ...string) []string {
		args := append([]string{"-c", "safe.directory=*", "ls-files", "-z"}, options...)
		cmd := exec.CommandContext(t.Context(), "git", args...)
		cmd.Dir = root
		out, _ := cmd.Output() // it fails outside a clone
		return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 })
	}
	names := list("--cached", "--deduplicate")
	if len(names) > 0 {
		sources := []string{"cmd/*.go", "internal/*.go", "lab/*.go", "scenarios/*.go", "sop/*.go", "docs/*.md"}
		names = append(names, list(append([]string{"--others", "--exclude-standard"}, sources...)...)...)
	} else {
		err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.IsDir() && slices.Contains([]string{".git", ".etcdrill"}, d.Name()):
				return fs.SkipDir
			case d.Type().IsRegular():
				rel, err := filepath.Rel(root, p)
				names = append(names, filepath.ToSlash(rel))
				return err
			}
			return nil
		})
		require.NoError(t, err)
	}
	return slices.DeleteFunc(names, func(name string) bool {
		fi, err := os.Lstat(filepath.Join(root, name))
		return err != nil || !fi.Mode().IsRegular() // deleted, but still in git's index
	})
}
