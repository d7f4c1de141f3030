package view

import (
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
)

// callLine is plan.CommandLine for the texts of this package, which advise only calls of etcdrill.
func callLine(v View, call advice.Command) string {
	return textfmt.OwnLine(advice.FormatCall(v.Caller, call))
}
