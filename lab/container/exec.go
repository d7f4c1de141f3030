package container

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"
)

// Exec is like Run, but streams the command's input and output. stdin may be nil. A non-zero
// exit status is returned as an error that includes the command's stderr.
//
// If ctx ends, Exec returns, and the command continues until it notices that its streams are
// closed. A command that would not notice must be written to exit at the end of its standard
// input.
func (m *Machine) Exec(ctx context.Context, stdin io.Reader, stdout io.Writer, argv ...string) error {
	return m.wrong(strings.Join(argv, " "), m.exec(ctx, stdin, stdout, argv))
}

func (m *Machine) exec(ctx context.Context, stdin io.Reader, stdout io.Writer, argv []string) error {
	x, err := m.docker().ExecCreate(ctx, m.info.Container,
		client.ExecCreateOptions{Cmd: argv, AttachStdin: stdin != nil, AttachStdout: true, AttachStderr: true})
	if err != nil {
		return err
	}
	a, err := m.docker().ExecAttach(ctx, x.ID, client.ExecAttachOptions{})
	if err != nil {
		return err
	}
	defer a.Close()
	// The connection does not observe ctx.
	stop := context.AfterFunc(ctx, func() { _ = a.Conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if stdin != nil {
		go func() {
			// The copy fails if the command exits early. The command then reports the reason
			// itself.
			_, _ = io.Copy(a.Conn, stdin)
			_ = a.CloseWrite()
		}()
	}
	var errs bytes.Buffer
	if _, err := stdcopy.StdCopy(stdout, &errs, a.Reader); err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return err
	}
	end, err := m.docker().ExecInspect(ctx, x.ID, client.ExecInspectOptions{})
	if err != nil {
		return err
	}
	if end.ExitCode != 0 {
		return fmt.Errorf("status %d: %s", end.ExitCode, strings.TrimSpace(errs.String()))
	}
	return nil
}
