package ssh

import (
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Fetch implements host.Host. The file is compressed, and zeros at its end are only counted,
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
		err := unpack(w, bufio.NewReader(in))
		_, _ = io.Copy(io.Discard, in) // so that the script runs to its end
		unpacked <- err
	}()
	r, err := s.runInto(ctx, "exec </dev/null\n"+quoteAll("fetch", path), nil, out)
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

// unpack decompresses the output of fetch into w.
func unpack(w io.Writer, r *bufio.Reader) error {
	var length, size int64 // if size is not zero, all bytes after the first length are zeros
	if _, err := fmt.Fscanln(r, &length, &size); err != nil {
		return err
	}
	z, err := gzip.NewReader(r)
	if err != nil {
		return err
	}
	n, err := io.Copy(w, z)
	if err != nil || size == 0 {
		return err
	}
	if n != length {
		return io.ErrUnexpectedEOF
	}
	zeros := make([]byte, 1<<20)
	for ; n < size && err == nil; n += int64(len(zeros)) {
		_, err = w.Write(zeros[:min(int64(len(zeros)), size-n)])
	}
	return err
}
