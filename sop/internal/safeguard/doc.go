// Package safeguard describes each safeguard once, for refusals, -waive, help and the manual.
//
// The checks themselves are in package sop. A safeguard can be waived only if its row in
// table.go has a risk.
package safeguard
