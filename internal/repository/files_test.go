package repository

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// The names are concatenated from pieces so that this file does not break its own rule.
func TestNoRegistryHostIsNamed(t *testing.T) {
	testenv.Slow(t)
	const why = "the machine that builds decides where modules, packages and images come from"
	banned := []string{
		"proxy.gol" + "ang.org", "sum.gol" + "ang.org", "deb.deb" + "ian.org", "security.deb" + "ian.org",
		"archive.ubu" + "ntu.com", "docker" + ".io/", "gh" + "cr.io", "quay" + ".io", "registry.k" + "8s.io",
	}
	v := violations{}
	for _, name := range Files(t) {
		b, err := os.ReadFile(filepath.Join(Root(t), name))
		require.NoError(t, err)
		for i, line := range strings.Split(string(b), "\n") {
			for _, word := range banned {
				if strings.Contains(line, word) {
					v = append(v, fmt.Sprintf("%s:%d: %q: %s", name, i+1, word, why))
				}
			}
		}
	}
	v.report(t)
}

func TestTopLevel(t *testing.T) {
	known := []string{
		".ci", ".gitattributes", ".github", ".gitignore", "CHANGELOG.md", "LICENSE", "README.md", "README.zh.md",
		"cmd", "docs", "go.mod", "go.sum", "internal", "lab", "magefile.go", "scenarios", "sop",
	}
	for _, name := range Files(t) {
		top, _, _ := strings.Cut(name, "/")
		require.Contains(t, known, top, "%s: the top level is the first page that a newcomer reads", name)
	}
}
