package cli

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/command"
)

const (
	modulePath = "github.com/etcdrill/etcdrill"
	noVersion  = "devel"
)

func (p Program) version(ctx context.Context, _ command.Call) error {
	build, _ := debug.ReadBuildInfo()
	name := versionOf(build)
	if name == noVersion && isBuiltByMage(build) {
		name += commitOfClone(ctx)
	}
	_, err := fmt.Fprintf(p.Stdout, "etcdrill %s (%s, %s/%s, etcd %s in labs)\n",
		name, runtime.Version(), runtime.GOOS, runtime.GOARCH, machine.EmbeddedVersion())
	return failed(err)
}

// versionOf is the version that the go command recorded for etcdrill's module: a tag, or a
// pseudo-version with the commit. Mage's builds of the source tree have none.
func versionOf(build *debug.BuildInfo) string {
	if build != nil {
		for _, m := range slices.Concat([]*debug.Module{&build.Main}, build.Deps) {
			if m.Path == modulePath && m.Version != "" && m.Version != "(devel)" {
				return m.Version
			}
		}
	}
	return noVersion
}

// isBuiltByMage reports whether the program was compiled from a list of files. Mage does that each time,
// in the directory in which it then runs the program.
func isBuiltByMage(build *debug.BuildInfo) bool {
	return build != nil && build.Path == "command-line-arguments"
}

// commitOfClone returns a suffix with the commit of the working directory, if that is a clone of etcdrill.
func commitOfClone(ctx context.Context) string {
	module, err := os.ReadFile("go.mod")
	if err != nil || !slices.Contains(strings.Split(string(module), "\n"), "module "+modulePath) {
		return ""
	}
	if _, err := os.Stat(".git"); err != nil { // git would describe a repository further up
		return ""
	}
	git := exec.CommandContext(ctx, "git", "describe", "--always", "--exclude=*", "--abbrev=12", "--dirty=+dirty")
	commit, err := git.Output()
	if err != nil {
		return ""
	}
	return "-" + strings.TrimSpace(string(commit))
}
