// Package manual describes the command line: help in the terminal, docs/reference/commands.md, and
// shell completion.
//
// All three are derived from target.All, so a new target or flag appears in them
// without a change here. Code in its texts is marked as in Markdown.
package manual
