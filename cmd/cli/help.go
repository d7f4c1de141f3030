package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/cmd/internal/manual"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/target"
)

func (p Program) help(_ context.Context, c command.Call) (err error) {
	text := manual.Overview(target.All(), p.called())
	if c.Has("topic") {
		if text, err = manual.Topic(c.Text("topic"), target.All(), p.called()); err != nil {
			return exit(output.ExitUsage, err)
		}
	}
	_, err = fmt.Fprint(p.Stdout, text)
	return failed(err)
}

func (p Program) completion(_ context.Context, c command.Call) error {
	err := manual.Script(p.Stdout, c.Args[0])
	if errors.Is(err, command.ErrUsage) {
		return exit(output.ExitUsage, err)
	}
	return failed(err)
}
