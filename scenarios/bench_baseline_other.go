//go:build !linux

package scenarios

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/lab/workload"
)

type plain struct {
	endpoints []string
	dial      workload.Dial
}

func startPlain(context.Context, string, string) (*plain, error) {
	return nil, fmt.Errorf("this benchmark needs Linux: %w", errors.ErrUnsupported)
}

func (*plain) close() {}
