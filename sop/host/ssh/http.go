package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Post sends a POST from the host, and waits for the response. The server's certificate is not
// verified. The error wraps errors.ErrUnsupported if the host has no curl, and host.ErrUnknown if the connection
// to the host was lost.
func (m *Machine) Post(ctx context.Context, url, body string, c host.HTTPCredentials) (host.Reply, error) {
	const statusNoCurl = 127
	if m.link.client.config.ReadOnly {
		return host.Reply{}, fmt.Errorf("POST %s on %s: %w", url, m.Name(), errReadOnly)
	}
	s, err := m.link.acquire(ctx)
	if err != nil {
		return host.Reply{}, err
	}
	config := curlConfig(c)
	if body != "" {
		config += curlOption("data", body) // it is JSON, so it does not begin with @
	}
	script := quoteAll("post", url, config, c.Cert, cmp.Or(c.Key, c.Cert))
	r, err := m.runAfterNote(ctx, s, m.withTokenCheck(ctx, script))
	m.link.release(s)
	switch {
	case err != nil:
		return host.Reply{}, fmt.Errorf("%w: POST %s on %s: %w", host.ErrUnknown, url, m.Name(), err)
	case lockError(r) != nil:
		return host.Reply{}, &host.Failure{Host: m.Name(), Act: "POST " + url, Err: lockError(r)}
	case r.status == statusNoCurl:
		return host.Reply{}, fmt.Errorf("%s has no curl: %w", m.Name(), errors.ErrUnsupported)
	}
	return replyOf(r.out), nil
}

// getArguments returns the arguments of the function http in look.sh, after the number.
func getArguments(url string, c host.HTTPCredentials) []string {
	if c.Cert == "" {
		return []string{url}
	}
	c.User = ""
	return []string{url, curlConfig(c), c.Cert, cmp.Or(c.Key, c.Cert), keyPassword(c)}
}

// keyPassword is never empty, because OpenSSL would then ask at the terminal. A script cannot hold a NUL byte.
func keyPassword(c host.HTTPCredentials) string {
	return cmp.Or(strings.ReplaceAll(c.KeyPassword, "\x00", ""), "none")
}

// curlConfig returns the options that curl reads from its standard input, where other users cannot see them.
func curlConfig(c host.HTTPCredentials) (config string) {
	curlCertPath := strings.NewReplacer(`\`, `\\`, `:`, `\:`) // a colon would begin a password
	add := func(option, value string) { config += curlOption(option, value) }
	if c.Cert != "" {
		add("cert", curlCertPath.Replace(c.Cert))
		add("key", cmp.Or(c.Key, c.Cert))
		add("pass", keyPassword(c))
	}
	if c.User != "" {
		add("user", c.User+":"+c.Password)
	}
	return config
}

func curlOption(name, value string) string {
	escaped := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`, "\x00", "").Replace(value)
	return name + ` = "` + escaped + "\"\n"
}
