package compat

import (
	"encoding"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

var record = flag.String("record", "", "write the current interface to this file, for a new release")

// Everything in the interface of a release is still there. Additions are allowed.
func TestInterfaceOfReleases(t *testing.T) {
	current := slices.Concat(commandLines(), jsonOutputs(), safeguardNames())
	if *record != "" {
		require.NoError(t, os.WriteFile(*record, []byte(strings.Join(current, "\n")+"\n"), 0o644))
	}
	files, err := filepath.Glob("testdata/*/interface.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		released, err := os.ReadFile(file)
		require.NoError(t, err)
		for line := range strings.Lines(string(released)) {
			if line = strings.TrimSpace(line); !slices.Contains(current, line) {
				t.Errorf("%s: removed or changed: %s", file, line)
			}
		}
	}
}

// commandLines describes the targets, and the flag values that they accept.
func commandLines() (lines []string) {
	// Every value that some flag has taken from a fixed list.
	choices := strings.Fields("embedded loopback container edit patch none wait refuse ignore trust sign retire abandon")
	for _, t := range target.All() {
		lines = append(lines, fmt.Sprintf("target %s takes %d arguments", t.Name, len(t.Args)))
		for _, f := range t.Flags {
			line := fmt.Sprintf("flag %s -%s %s", t.Name, f.Name, f.Type)
			if f.Beside != "" {
				line += " with -" + f.Beside
			}
			lines = append(lines, line)
			if f.Check == nil || f.Check("anything") == nil {
				continue
			}
			for _, value := range choices {
				if f.Check(value) == nil {
					lines = append(lines, fmt.Sprintf("value %s -%s=%s", t.Name, f.Name, value))
				}
			}
		}
	}
	for _, name := range target.Waivable() {
		lines = append(lines, "waiver "+name)
	}
	return lines
}

// jsonOutputs describes the JSON that commands print or store.
func jsonOutputs() []string {
	return slices.Concat(
		jsonKeys("status", reflect.TypeFor[report.Report]()),
		jsonKeys("alarms", reflect.TypeFor[maintenance.AlarmReport]()),
		jsonKeys("plan", reflect.TypeFor[plan.PlanRecord]()),
		jsonKeys("journal", reflect.TypeFor[journal.Record]()),
		jsonKeys("snapshot", reflect.TypeFor[view.Saved]()),
		jsonKeys("restore", reflect.TypeFor[view.Restoring]()),
		jsonKeys("clients", reflect.TypeFor[view.ClientRecord]()),
		jsonKeys("inventory", reflect.TypeFor[inventory.Report]()),
		jsonKeys("summary", reflect.TypeFor[result.Summary]()),
		jsonKeys("evidence", reflect.TypeFor[check.Evidence]()),
	)
}

// jsonKeys gives the path and the kind of each value in the JSON form of a type.
func jsonKeys(path string, t reflect.Type) (lines []string) {
	switch {
	case t == reflect.TypeFor[advice.Note]():
		return jsonKeys(path, reflect.TypeFor[string]())
	case t.Implements(reflect.TypeFor[json.Marshaler]()), t.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return []string{"json " + path + " " + t.Name()}
	case t.Kind() == reflect.Pointer:
		return jsonKeys(path, t.Elem())
	case t.Kind() == reflect.Slice:
		return jsonKeys(path+"[]", t.Elem())
	case t.Kind() == reflect.Map:
		return jsonKeys(path+"{}", t.Elem())
	case t.Kind() != reflect.Struct:
		return []string{"json " + path + " " + t.Kind().String()}
	}
	for f := range t.Fields() {
		switch key, _, _ := strings.Cut(f.Tag.Get("json"), ","); {
		case key == "" && f.Anonymous:
			lines = append(lines, jsonKeys(path, f.Type)...)
		case key == "-" || !f.IsExported():
		case key == "":
			lines = append(lines, jsonKeys(path+"."+f.Name, f.Type)...)
		default:
			lines = append(lines, jsonKeys(path+"."+key, f.Type)...)
		}
	}
	return lines
}

// safeguardNames lists the declared safeguards, which another test compares with the procedures.
func safeguardNames() (lines []string) {
	for _, s := range target.Safeguards() {
		lines = append(lines, "safeguard "+s.Name)
	}
	return lines
}
