// Package guard has the checks that procedures share. A safeguard is a preflight check that
// must hold before a change. A condition says whether a step is done.
//
// A check reads a View and returns nil, or an error that says what it found. It does not
// observe, wait or change anything: package engine decides when to check and whether to
// retry. This package knows no concrete procedure.
package guard
