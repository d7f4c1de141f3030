package ssh

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Fetch implements host.Host. The file is transferred as lines of base64. It is compressed,
// because a recently created WAL segment is mostly zeros.
func (m *Machine) Fetch(ctx context.Context, path string, w io.Writer) error {
	failed := func(err error) error { return fmt.Errorf("fetch %s from %s: %w", path, m.Name(), err) }
	if err := absolute(path); err != nil {
		return failed(err)
	}
	s, err := m.link.acquire(ctx)
	if err != nil {
		return err
	}
	in, out := io.Pipe()
	unpacked := make(chan error, 1)
	go func() {
		err := unpack(w, in)
		_ = in.CloseWithError(err) // a pending write fails with this error
		unpacked <- err
	}()
	r, err := s.runInto(ctx, "exec </dev/null\n"+preludeScript+lookScript+quoteAll("fetch", path), nil, &packed{to: out})
	m.link.release(s)
	switch {
	case err == nil && r.status != 0:
		err = fmt.Errorf("the script exited with status %d: %s", r.status, r.said)
	case err != nil && ctx.Err() != nil:
		err = &Unreachable{Host: m.Name(), Said: "the transfer timed out (" + ctx.Err().Error() + ")"}
	case err != nil:
		err = unreachable(m.link.spec, err.Error())
	}
	_ = out.CloseWithError(err) // nil means EOF
	why := <-unpacked
	switch {
	case err == nil && why != nil:
		return failed(why)
	case err == nil || errors.Is(err, host.ErrUnreachable):
		return err
	}
	return failed(err)
}

// packed decodes the base64 lines that fetch prints and forwards the bytes.
type packed struct {
	to     io.Writer
	failed bool
}

// Write decodes one line. Data that cannot be forwarded is discarded, so that the script runs
// to its end. The reader reports the error.
func (p *packed) Write(line []byte) (int, error) {
	b, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(line)))
	if err == nil && len(b) > 0 && !p.failed {
		_, err = p.to.Write(b)
	}
	p.failed = p.failed || err != nil
	return len(line), nil
}

// unpack decompresses the output of fetch into w.
func unpack(w io.Writer, r io.Reader) error {
	z, err := gzip.NewReader(r)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, z)
	return err
}
