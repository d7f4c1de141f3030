package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/cmd/internal/manual"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/target"
)

func (p Program) help(_ context.Context, c command.Call) (err error) {
	targets := target.All()
	if !target.Named(c.Text("topic")).IsForDevelopers() {
		targets = offeredTargets()
	}
	text := manual.Overview(targets, p.called())
	if c.Has("topic") {
		if text, err = manual.Topic(c.Text("topic"), targets, p.called()); err != nil {
			return exit(output.ExitUsage, err)
		}
	}
	_, err = fmt.Fprint(p.Stdout, text)
	return failed(err)
}

// offeredTargets are those that the help and the completion list. Those for developers work only in a clone.
func offeredTargets() []target.Target {
	if isInClone() {
		return target.All()
	}
	return slices.DeleteFunc(target.All(), target.Target.IsForDevelopers)
}

// isInClone reports whether the working directory is the root of etcdrill's repository.
func isInClone() bool {
	goMod, err := os.ReadFile("go.mod")
	return err == nil && strings.HasPrefix(string(goMod), "module github.com/etcdrill/etcdrill\n")
}

func (p Program) completion(_ context.Context, c command.Call) error {
	err := manual.Script(p.Stdout, c.Args[0])
	if errors.Is(err, command.ErrUsage) {
		return exit(output.ExitUsage, err)
	}
	return failed(err)
}
