//go:build !linux

package bench

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/lab/workload"
)

type baselineCluster struct {
	endpoints []string
	dial      workload.Dial
}

func startBaseline(context.Context, string, string) (*baselineCluster, error) {
	return nil, fmt.Errorf("this benchmark needs Linux: %w", errors.ErrUnsupported)
}

func (*baselineCluster) close() {}
