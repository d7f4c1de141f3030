// Package labcommand lets a host of the embedded lab run a host.Command. Such a host has no programs of its
// own, and the package that simulates them is above the lab.
package labcommand

import "context"

// Run runs a program as root on a host of the lab with a control socket. Package hosttools sets it.
var Run func(ctx context.Context, socket, host string, args []string) error
