// Package targetinfo carries the declaration of a target from sop/target to the packages in cmd,
// which cannot import that package. It travels inside command.Target, and is not part of the public API.
// It also holds the targets that a user's program has registered.
package targetinfo
