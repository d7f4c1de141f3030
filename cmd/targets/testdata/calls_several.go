//go:build mage

package main

import (
	"context"

	"github.com/etcdrill/etcdrill/cmd/targets"
)

// Backup saves a snapshot, and adds a member. It has no option, and a name that etcdrill has a hint for.
func Backup(ctx context.Context, host string) error {
	for _, words := range [][]string{{"status"}, {"snapshot", "before.db"}, {"addMember", host}} {
		if err := targets.Run(ctx, words...); err != nil {
			return err
		}
	}
	return nil
}
