// Package sitekept has only tests. They generate sites that other people might have built, run each procedure
// that writes files on them, and require that it has changed nothing but what it is for.
//
// A failure names its seed. To try more sites:
//
//	go test ./sop/internal/fake/sitekept -sites=30
package sitekept
