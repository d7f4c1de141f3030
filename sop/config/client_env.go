package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// ClientEnv is the environment of etcdctl for a login shell,
// /etc/profile.d/etcdctl.sh.
type ClientEnv struct {
	Endpoints []string // client URLs
	CAFile    string
	CertFile  string
	KeyFile   string

	// API3 sets ETCDCTL_API=3, which an etcdctl older than 3.6 may need and a
	// newer one warns about on every call.
	API3 bool

	// UserFile is the file with the password of etcd's root user, for a cluster with
	// authentication. The password itself is never written to the environment file.
	UserFile string
	// Admins are the users other than root that may use that password: "dba" in Pigsty.
	Admins []string
}

// etcdctl's environment variables.
const (
	envEndpoints = "ETCDCTL_ENDPOINTS"
	envCA        = "ETCDCTL_CACERT"
	envCert      = "ETCDCTL_CERT"
	envKey       = "ETCDCTL_KEY"
	envAPI       = "ETCDCTL_API"
	envUser      = "ETCDCTL_USER"
)

// Render returns the file, which sh, bash and zsh can source or eval. Every value is quoted so
// that a shell takes it literally. Check validates the values.
func (c ClientEnv) Render() []byte {
	var b strings.Builder
	b.WriteString("#!/bin/bash\nalias e=\"etcdctl\"\nalias em=\"etcdctl member\"\n")
	if c.API3 {
		b.WriteString("export " + envAPI + "=3\n")
	}
	fmt.Fprintf(&b, "export %s=\"%s\"\n", envEndpoints, escapeShell(strings.Join(c.Endpoints, ",")))
	for _, v := range []struct{ name, value string }{{envCA, c.CAFile}, {envCert, c.CertFile}, {envKey, c.KeyFile}} {
		if v.value != "" {
			fmt.Fprintf(&b, "export %s=%s\n", v.name, shellWord(v.value))
		}
	}
	if c.UserFile != "" {
		b.WriteString(loginBlock(c.UserFile, c.Admins))
	}
	return []byte(b.String())
}

var (
	harmless     = regexp.MustCompile(`^[A-Za-z0-9_/.:@%+,=-]+$`)
	plainPath    = regexp.MustCompile(`^/[A-Za-z0-9_/.@+-]+$`)
	quotablePath = regexp.MustCompile(`^/\P{Cc}+$`)
	userName     = regexp.MustCompile(`^[a-z_][a-z0-9_-]*$`)
)

// shellWord quotes a value as one shell word.
func shellWord(v string) string {
	if harmless.MatchString(v) {
		return v
	}
	return `"` + escapeShell(v) + `"`
}

// escapeShell escapes a value for use between double quotes.
func escapeShell(v string) string {
	return strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`, "`", "\\`").Replace(v)
}

// Check rejects endpoints, paths and user names that are invalid or unsafe in a shell file.
func (c ClientEnv) Check() error {
	if err := checkEndpoints(c.Endpoints); err != nil {
		return fmt.Errorf("client environment: %w", err)
	}
	for _, s := range c.Endpoints {
		if splitEndpoint(s).scheme == "" && c.CAFile != "" {
			return fmt.Errorf("client environment: endpoint %q needs https://, or etcdctl would not use TLS", s)
		}
	}
	for _, v := range []struct{ name, path string }{{envCA, c.CAFile}, {envCert, c.CertFile}, {envKey, c.KeyFile}} {
		if v.path != "" && !quotablePath.MatchString(v.path) {
			return fmt.Errorf("client environment: %s: %q is not an absolute path without control characters", v.name, v.path)
		}
	}
	if c.UserFile != "" && !plainPath.MatchString(c.UserFile) { // ParseClientEnv could not read any other
		return fmt.Errorf("client environment: %s: %q is not an absolute path of letters, digits and ._-+@", envUser, c.UserFile)
	}
	for _, name := range c.Admins {
		if !userName.MatchString(name) {
			return fmt.Errorf("client environment: %q is not a valid user name", name)
		}
	}
	return nil
}

// An assignment is one NAME=value in a shell file.
type assignment struct {
	name       string
	value      string
	start, end int  // byte range of the value, without its quotes
	quote      byte // '"', '\'' or 0
	line       int
	computed   bool // the shell computes the value, so it cannot be read here
}

var (
	exporting = regexp.MustCompile(`^((then|else|do|\{)[ \t]+)*((export|declare|typeset|readonly)[ \t]+(-[a-z]+[ \t]+)*)?`)
	naming    = regexp.MustCompile(`^([A-Za-z_][A-Za-z0-9_]*)=`)
)

// assignments returns the assignments in a shell file, including those that follow a test on
// the same line. It is not a full shell parser, and skips syntax that it does not recognize.
func assignments(content []byte) []assignment {
	var found []assignment
	at, number := 0, 0
	for line := range strings.Lines(string(content)) {
		start := at
		at += len(line)
		number++
		text := strings.TrimRight(line, "\r\n")
		for i := 0; i < len(text); i = nextCommand(text, i) {
			i = skipBlanks(text, i)
			i += len(exporting.FindString(text[i:]))
			for {
				m := naming.FindStringSubmatch(text[i:])
				if m == nil {
					break
				}
				a := assignment{name: m[1], line: number}
				i = a.read(text, i+len(m[0]))
				a.start += start
				a.end += start
				found = append(found, a)
				i = skipBlanks(text, i)
			}
		}
	}
	return found
}

func skipBlanks(text string, i int) int {
	return len(text) - len(strings.TrimLeft(text[i:], " \t"))
}

// nextCommand returns the start of the command after the one at text[i]. It returns the end of
// text if there is none, or if a comment follows.
func nextCommand(text string, i int) int {
	var quote byte
	for ; i < len(text); i++ {
		c := text[i]
		switch {
		case quote != 0:
			if c == quote {
				quote = 0
			} else if c == '\\' && quote == '"' {
				i++
			}
		case c == '\\':
			i++
		case c == '"' || c == '\'':
			quote = c
		case c == '#' && (i == 0 || strings.ContainsRune(" \t;&|", rune(text[i-1]))):
			return len(text)
		case strings.ContainsRune(";&|", rune(c)):
			return i + 1
		}
	}
	return len(text)
}

// read parses the value that begins at text[i], and returns its end, including quotes. It sets
// start and end as offsets in text.
func (a *assignment) read(text string, i int) int {
	if i < len(text) && (text[i] == '"' || text[i] == '\'') {
		a.quote = text[i]
		i++
	}
	a.start = i
	var value strings.Builder
	for ; i < len(text); i++ {
		c := text[i]
		switch {
		case a.quote != 0 && c == a.quote:
			a.end = i
			i++
			a.value = value.String()
			if i < len(text) && !strings.ContainsRune(" \t;#&|", rune(text[i])) {
				a.computed = true // concatenated with more text
			}
			return i
		case a.quote != '\'' && (c == '$' || c == '`'):
			a.computed = true
		case a.quote == '"' && c == '\\' && i+1 < len(text) && strings.ContainsRune("\\\"$`", rune(text[i+1])):
			i++
			c = text[i]
		case a.quote == 0 && strings.ContainsRune(" \t;&|", rune(c)):
			a.end = i
			a.value = value.String()
			return i
		case a.quote == 0 && strings.ContainsRune("\\\"'()<>", rune(c)):
			a.computed = true
		}
		value.WriteByte(c)
	}
	a.end = i
	a.value = value.String()
	if a.quote != 0 {
		a.computed = true // the quote is closed on a later line
	}
	return i
}

// passwordFile matches the file in ETCDCTL_USER="root:$(cat FILE)".
var passwordFile = regexp.MustCompile(`\$\((?:cat[ \t]+|<[ \t]*)["']?([^ "'()]+)["']?\)`)

// adminCase matches the users in the case statement that guards ETCDCTL_USER.
var adminCase = regexp.MustCompile(`(?m)^[ \t]*(?:case .* in[ \t]+)?\(?root\|([a-z0-9_|-]+)\)`)

// ParseClientEnv parses an etcdctl environment file that was written by any version of Pigsty
// or by Render. It returns ErrNoEndpoints for a file without endpoints.
func ParseClientEnv(content []byte) (ClientEnv, error) {
	var c ClientEnv
	endpoints := false
	for _, a := range assignments(content) {
		switch a.name {
		case envUser:
			line, _, _ := strings.Cut(string(content[a.start:]), "\n")
			if m := passwordFile.FindStringSubmatch(line); m != nil {
				c.UserFile = m[1]
			}
			continue
		case envEndpoints, envCA, envCert, envKey, envAPI:
			if a.computed {
				return ClientEnv{}, fmt.Errorf("read client environment: line %d: the shell computes %s, so it cannot be read", a.line, a.name)
			}
		}
		switch a.name {
		case envEndpoints:
			c.Endpoints, endpoints = textfmt.Items(a.value), true
		case envCA:
			c.CAFile = a.value
		case envCert:
			c.CertFile = a.value
		case envKey:
			c.KeyFile = a.value
		case envAPI:
			c.API3 = a.value == "3"
		}
	}
	if !endpoints || len(c.Endpoints) == 0 {
		return ClientEnv{}, fmt.Errorf("read client environment: %w", ErrNoEndpoints)
	}
	if c.UserFile != "" {
		if m := adminCase.FindSubmatch(content); m != nil {
			c.Admins = strings.Split(string(m[1]), "|")
		}
	}
	return c, nil
}

// EditClientEnv returns an environment file with ETCDCTL_ENDPOINTS replaced. Every other byte
// is preserved, including the quoting. A file that already has the same endpoints is returned
// unchanged.
func EditClientEnv(content []byte, endpoints []string) ([]byte, error) {
	edited, err := editClientEnv(content, endpoints)
	if err != nil {
		return nil, fmt.Errorf("edit client environment: %w", err)
	}
	return edited, nil
}

func editClientEnv(content []byte, endpoints []string) ([]byte, error) {
	if err := checkEndpoints(endpoints); err != nil {
		return nil, err
	}
	var at assignment
	for _, a := range assignments(content) {
		if a.name != envEndpoints {
			continue
		}
		if at.name != "" {
			return nil, fmt.Errorf("line %d: %s is set a second time, first in line %d; remove one of them", a.line, envEndpoints, at.line)
		}
		at = a
	}
	switch {
	case at.name == "":
		return nil, ErrNoEndpoints
	case at.computed:
		return nil, fmt.Errorf("line %d: the shell computes %s; it is not edited automatically", at.line, envEndpoints)
	case SameEndpoints(textfmt.Items(at.value), endpoints):
		return content, nil
	}
	text := strings.Join(endpoints, ",")
	if at.quote == 0 && strings.ContainsAny(text, "[]") {
		text = `"` + text + `"` // a shell treats unquoted brackets as a glob pattern
	}
	edited := splice(content, at.start, at.end, text)
	if again, err := ParseClientEnv(edited); err != nil || !slices.Equal(again.Endpoints, endpoints) {
		return nil, fmt.Errorf("line %d: %s cannot be edited automatically: the edit would not give the intended value", at.line, envEndpoints)
	}
	return edited, nil
}
