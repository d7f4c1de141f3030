// Package goapi tests that Go programs which were written for a release still compile.
// It has no code of its own.
//
// testdata/COMMIT.txt is a generated client that uses everything that the release exported.
// These files are never edited. The tests type-check them against the current code, so a type
// may move to another package if an alias stays behind.
//
// testdata/additions.txt lists what has been exported on purpose since the last release.
// Any other new name, field or method that a client can reach fails the tests.
package goapi
