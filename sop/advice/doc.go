// Package advice holds what etcdrill recommends, as values: a Command is a call of a target or a
// shell command, and a Finding is a failure with the commands that repair it. A Text is prose
// with commands in it. A Note is a warning or a remark with its subjects, and GroupNotes prints those.
//
// Code inspects a Command by its target and flags. This package does not decide what to
// recommend, and runs nothing.
package advice
