package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/cmd/internal/manual"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
)

func (p Program) help(_ context.Context, c command.Call) (err error) {
	text := manual.Overview(command.Targets(), p.called())
	if c.Has("topic") {
		if text, err = manual.Topic(c.Text("topic"), command.Targets(), p.called()); err != nil {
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
