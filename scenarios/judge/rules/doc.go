// Package rules decides the verdicts. Each rule is a function of a record of facts, and of nothing else: it
// has no context, reads no lab and no clock, and does not change its record. Package judge collects the records.
//
// A rule returns nil if it passes, an error that wraps check.ErrUnknown if the facts do not decide, and
// any other error for a violation. The rules for the clients' history and the journals are in lab/check.
package rules
