package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/output/describe"
)

// capture writes a description of the cluster. It replaces only an earlier capture.
func (p Program) capture(ctx context.Context, c command.Call) error {
	file := c.Args[0]
	if _, err := capture.Read(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return exitf(output.ExitUsage, "%s exists and is not a valid capture, so it is not replaced: remove it, or choose another name", file)
	}
	if info, err := os.Stat(filepath.Dir(file)); err != nil || !info.IsDir() {
		return exitf(output.ExitUsage, "the directory %s does not exist: create it, or choose another file", filepath.Dir(file))
	}
	s, err := p.open(ctx, c, access{readOnly: true, root: !c.Has("sudo") || c.Bool("sudo")})
	if err != nil {
		return failed(err)
	}
	defer s.close()
	taken, err := describe.Capture(ctx, s.site.Observer(), c.List("hosts")...)
	if errors.Is(err, describe.ErrNothingToCapture) {
		return infrastructure(err)
	} else if err != nil {
		return failed(err)
	}
	text, err := taken.Marshal()
	if err == nil {
		err = atomicfile.Write(file, text, 0o644)
	}
	if err != nil {
		return failed(fmt.Errorf("write the capture: %w", err))
	}
	for _, text := range taken.Unknown {
		fmt.Fprintln(p.Stderr, "not captured: "+text)
	}
	fmt.Fprintf(p.Stderr, "wrote %s; build a lab from it with: %slab:up %s\n", file, p.called(), command.Quoted("-from="+file))
	return nil
}
