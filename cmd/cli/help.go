package cli

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"

	"github.com/etcdrill/etcdrill/cmd/internal/manual"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
)

func (p Program) help(_ context.Context, c command.Call) (err error) {
	text := manual.Overview(command.Targets(), p.called())
	if c.Has("topic") {
		if text, err = manual.Topic(c.Text("topic"), command.Targets(), p.called()); err != nil {
			return exit(sop.ExitUsage, err)
		}
	}
	_, err = fmt.Fprint(p.Stdout, text)
	return failed(err)
}

func (p Program) completion(_ context.Context, c command.Call) error {
	err := manual.Script(p.Stdout, c.Args[0])
	if errors.Is(err, command.ErrUsage) {
		return exit(sop.ExitUsage, err)
	}
	return failed(err)
}

func (p Program) version(context.Context, command.Call) error {
	build, _ := debug.ReadBuildInfo()
	_, err := fmt.Fprintf(p.Stdout, "etcdrill %s (%s, %s/%s, etcd %s in labs)\n",
		versionOf(build), runtime.Version(), runtime.GOOS, runtime.GOARCH, machine.EmbeddedVersion())
	return failed(err)
}

// versionOf is the version that the go command recorded for etcdrill's module: a tag, or a
// pseudo-version with the commit. Mage's builds of the source tree have none.
func versionOf(build *debug.BuildInfo) string {
	if build != nil {
		for _, m := range slices.Concat([]*debug.Module{&build.Main}, build.Deps) {
			if m.Path == "github.com/etcdrill/etcdrill" && m.Version != "" && m.Version != "(devel)" {
				return m.Version
			}
		}
	}
	return "devel"
}
