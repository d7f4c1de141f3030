package rig

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
)

// The kinds of lab, as -lab= names them.
const (
	EmbeddedLab  = backend.EmbeddedKind
	LoopbackLab  = backend.LoopbackKind
	ContainerLab = backend.ContainerKind
)

// ChooseLab returns the kind of lab to use: embedded, loopback or container. An empty
// kind is embedded where this user may create namespaces, loopback elsewhere on Linux,
// and container on other systems. For a loopback lab it prints one line with its limits
// to report, which may be nil. The executable is the etcdrill binary. Errors wrap ErrLab.
func ChooseLab(ctx context.Context, kind, executable string, report io.Writer) (string, error) {
	switch linux := runtime.GOOS == "linux"; {
	case kind == ContainerLab, kind == "" && !linux:
		return ContainerLab, nil
	case kind != "" && kind != EmbeddedLab && kind != LoopbackLab:
		return "", fmt.Errorf("%w: unknown kind %q; use embedded, loopback or container", ErrLab, kind)
	case !linux:
		return "", fmt.Errorf("%w: kind %s needs Linux; leave the kind out to use Docker", ErrLab, kind)
	case kind == EmbeddedLab, kind == "" && !errors.Is(embedded.Namespaces(ctx, executable), embedded.ErrNoUserNamespaces):
		return EmbeddedLab, nil
	}
	if report != nil {
		fmt.Fprintln(report, embedded.LoopbackLimits)
	}
	return LoopbackLab, nil
}

// ErrLab means that the requested kind of lab is unknown, or not available on this system.
var ErrLab = errors.New("cannot use this lab")
