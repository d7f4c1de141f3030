//go:build mage

package main

import (
	"context"
	"fmt"

	// mage:import etcd
	"github.com/etcdrill/etcdrill/cmd/targets"
)

var Aliases = map[string]any{"create": targets.CreateCluster}

// Status has the name of an etcdrill target.
func Status() { fmt.Println("my own status") }

// Backup calls etcdrill, and goes on afterwards.
func Backup(ctx context.Context, file string) error {
	if err := targets.Run(ctx, "snapshot", "--reason", "nightly backup", file); err != nil {
		return err
	}
	fmt.Println("saved", file)
	return nil
}
