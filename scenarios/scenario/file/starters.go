package file

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"text/template"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

//go:embed starters/*.tmpl
var starters embed.FS

// schemaFile is the JSON Schema of scenario files.
const schemaFile = "scenario.schema.json"

// WriteStarters is scenario:init. It writes scenario files for a group of an inventory, the script
// of one of them, and their JSON Schema, into a directory, and returns their paths. If one of the
// scenario files or the script exists, it writes nothing, and the error is an ErrScenario.
func WriteStarters(ctx context.Context, dir string, inv *inventory.Inventory, group string, schema []byte) (written []string, err error) {
	files, err := renderStarters(ctx, dir, scenario.Start{Inventory: inv, Group: group})
	if err != nil {
		return nil, scenario.UsageError(err)
	}
	for _, f := range files {
		if _, err := os.Lstat(f.path); err == nil {
			return nil, scenario.UsageError(fmt.Errorf("%s exists, so nothing was written; name another directory: scenario:init DIR", f.path))
		}
	}
	for _, f := range append(files, starter{filepath.Join(dir, schemaFile), schema}) {
		if err := f.write(); err != nil {
			return written, err
		}
		written = append(written, f.path)
	}
	return written, nil
}

type starter struct {
	path    string
	content []byte
}

func (s starter) isScript() bool { return filepath.Ext(s.path) == ".sh" }

func (s starter) write() error {
	if err := result.WriteFile(s.path, s.content); err != nil || !s.isScript() {
		return err
	}
	return os.Chmod(s.path, 0o755)
}

// renderStarters leaves out the templates that are empty for the inventory.
func renderStarters(ctx context.Context, dir string, start scenario.Start) (files []starter, err error) {
	g, err := start.Inventory.Group(start.Group)
	if err != nil {
		return nil, err
	}
	spares, err := scenario.FreeHosts(ctx, start, 1)
	if err != nil {
		return nil, err
	}
	path, err := relativeTo(dir, start.Inventory.Path)
	if err != nil {
		return nil, err
	}
	election := max(time.Duration(g.ElectionMs)*time.Millisecond, time.Second)
	data := map[string]any{
		"Inventory": strconv.Quote(path), "Group": strconv.Quote(g.Name), "Spare": spares[0],
		"Hosts":   command.Quoted(scenario.MembersOf(start)...),
		"Members": len(g.Hosts), "Grown": len(g.Hosts) + 1, "Outage": 3 * election, "Gap": 10 * election,
	}
	all, err := template.ParseFS(starters, "starters/*.tmpl")
	if err == nil {
		_, err = all.New("inventory").Parse("inventory: {{.Inventory}}\ngroup: {{.Group}}")
	}
	entries, listErr := starters.ReadDir("starters")
	if err := errors.Join(err, listErr); err != nil {
		return nil, err
	}
	for _, e := range entries {
		var b bytes.Buffer
		if err := all.ExecuteTemplate(&b, e.Name(), data); err != nil {
			return nil, err
		}
		if b.Len() == 0 {
			continue
		}
		f := starter{filepath.Join(dir, strings.TrimSuffix(e.Name(), ".tmpl")), b.Bytes()}
		if !f.isScript() {
			f.content = append([]byte("# yaml-language-server: $schema="+schemaFile+"\n"), f.content...)
		}
		files = append(files, f)
	}
	return files, nil
}

func relativeTo(dir, path string) (string, error) {
	dir, dirErr := filepath.Abs(dir)
	path, err := filepath.Abs(path)
	if err := errors.Join(dirErr, err); err != nil {
		return "", err
	}
	return filepath.Rel(dir, path)
}
