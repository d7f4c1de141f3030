package view

import (
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
)

// Caller says for whose shell the commands in warnings and errors are written.
func (v View) Caller() advice.Caller { return v.caller }

// WithCaller returns v with another result of CallerOf.
func WithCaller(v View, c advice.Caller) View {
	v.caller = c
	return v
}

// callLine is plan.CommandLine for the texts of this package, which advise only calls of etcdrill.
func callLine(v View, call advice.Command) string {
	return textfmt.OwnLine(advice.FormatCall(v.caller, call))
}
