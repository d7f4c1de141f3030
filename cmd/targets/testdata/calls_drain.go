//go:build mage

package main

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/cmd/targets"
)

// Version has the name of an etcdrill target that is not imported.
func Version() { fmt.Println("my own version") }

// Drain stops a member.
func Drain(ctx context.Context, host string) error { return targets.Run(ctx, "drain", host) }
