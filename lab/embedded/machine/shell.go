//go:build linux

package machine

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

var (
	anAssignment = regexp.MustCompile(`^[A-Za-z_]\w*=`)
	anExpansion  = regexp.MustCompile(`^\$(?:(\w+)|\{(\w+)\}|\(([^)]*)\))`)
)

// throughShell returns the arguments and the environment of the program that a command line
// ends up running. A lab host has no shell, so it emulates bash -c and sh -c for one simple
// command, which bash executes in place of itself. Other command lines are returned unchanged.
func (m *Machine) throughShell(args, env []string) (_, _ []string, err error) {
	if shell := path.Base(args[0]); shell != "bash" && shell != "sh" || len(args) != 3 || args[1] != "-c" {
		return args, env, nil
	}
	if args, err = m.shellWords(args[2], env); err != nil {
		return nil, nil, err
	}
	for len(args) > 0 && anAssignment.MatchString(args[0]) {
		env, args = assign(env, args[0]), args[1:]
	}
	if len(args) > 0 && args[0] == "exec" {
		args = args[1:]
	}
	if len(args) == 0 || !path.IsAbs(args[0]) {
		return nil, nil, errors.New("the shell of a lab host needs the absolute path of a program")
	}
	return args, env, nil
}

// shellWords expands the variables and command substitutions of a simple command, and splits it.
func (m *Machine) shellWords(script string, env []string) ([]string, error) {
	outputs := map[string]string{"nproc": strconv.Itoa(runtime.NumCPU()), "hostname": m.hostname(), "hostname -s": m.shortHostname()}
	literal := strings.NewReplacer(`\`, `\\`, `"`, `\"`, `'`, `\'`)
	var expanded strings.Builder
	var quote byte
	for i := 0; i < len(script); i++ {
		c := script[i]
		switch match := anExpansion.FindStringSubmatch(script[i:]); {
		case c == quote:
			quote = 0
		case quote == '\'':
		case c == '\\' && i+1 < len(script):
			expanded.WriteByte(c)
			i++
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case match != nil && (match[3] == "" || outputs[match[3]] != ""):
			expanded.WriteString(literal.Replace(outputs[match[3]] + valueOf(env, match[1]+match[2])))
			i += len(match[0]) - 1
			continue
		case c == '$' || c == '`' || quote == 0 && slices.Contains([]byte(";&|<>()"), c):
			return nil, fmt.Errorf("the shell of a lab host runs one simple command, and does not support %.20q", script[i:])
		}
		expanded.WriteByte(script[i])
	}
	return words(expanded.String())
}
