// Package auth has the procedures enableAuth and clientEnv.
package auth
