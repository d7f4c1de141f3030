package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Edit replaces text in a file of a role's hosts by hand. It affects only programs that
// read the file again.
func Edit(who Role, path, old, replacement string) Fault { return edit{who, path, old, replacement} }

type edit struct {
	who            Role
	path, old, new string
}

func (e edit) String() string {
	return fmt.Sprintf("in %s on %s, replace %q with %q", e.path, e.who, e.old, e.new)
}
func (e edit) Kind() string        { return "edited file" }
func (e edit) Band() Band          { return Harmless }
func (e edit) Roles() []Role       { return []Role{e.who} }
func (e edit) Probe(*Ground) error { return e.who.Check() }

func (e edit) Plan(ctx context.Context, g *Ground) (Harm, error) {
	hosts, err := g.Cast.Hosts(ctx, g, e.who)
	if err != nil {
		return Harm{}, err
	}
	bit := errors.New("the text was not found")
	return Harm{Hosts: hosts, Passing: true,
		Do: func(ctx context.Context) error {
			for _, name := range hosts {
				if err := editFile(ctx, g, name, e.path, func(text string) string {
					if strings.Contains(text, g.here(e.old)) {
						bit = nil
					}
					return strings.ReplaceAll(text, g.here(e.old), g.here(e.new))
				}); err != nil {
					return err
				}
			}
			return nil
		},
		Bit: func(context.Context) error { return bit }}, nil
}

// editKey sets a top-level key of a YAML file, or adds it.
func editKey(text, key, value string) string {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	for i, line := range lines {
		if k, _, ok := strings.Cut(line, ":"); ok && k == key {
			lines[i] = key + ": " + value
			return strings.Join(lines, "\n") + "\n"
		}
	}
	return strings.Join(append(lines, key+": "+value), "\n") + "\n"
}

// editFile edits a file on a host, as an administrator with a shell would. It preserves the
// owner and mode.
func editFile(ctx context.Context, g *Ground, name, path string, edit func(string) string) error {
	f, err := fileOf(ctx, g.Lab, name, path)
	if err != nil {
		return err
	}
	return hostIn(g.Lab, name).Do(ctx, host.WriteFile{Path: path, Content: []byte(edit(string(f.Content))), Owner: f.Owner, Group: f.Group, Mode: f.Mode})
}
