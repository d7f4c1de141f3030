package backend

import (
	"context"
	"fmt"
	"io"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Unreachable returns a host on which every request fails for the given reason.
func Unreachable(name string, reason error) host.Host { return unreachable{name, reason} }

type unreachable struct {
	name string
	err  error
}

func (l unreachable) Name() string { return l.name }
func (l unreachable) Look(context.Context, host.Question) (host.Facts, error) {
	return host.Facts{}, fmt.Errorf("%w: %w", host.ErrUnreachable, l.err)
}
func (l unreachable) Do(context.Context, host.Act) error {
	return fmt.Errorf("%w: %w", host.ErrUnreachable, l.err)
}

func (l unreachable) Fetch(context.Context, string, io.Writer) error {
	return fmt.Errorf("%w: %w", host.ErrUnreachable, l.err)
}
