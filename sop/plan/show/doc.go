// Package show builds the shell commands with which an administrator checks a safeguard by hand. A
// safeguard is declared before any host is observed, so its command is a Line with Values, such as the
// unit or the data directory. Line.On fills them in from the host's real installation.
//
// It reads only a View, and runs nothing.
package show
