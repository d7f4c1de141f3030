package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/format"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/cmd/internal/manual"
	"github.com/etcdrill/etcdrill/sop/target"
)

//go:generate go run . ../../..

const notice = "// Code generated from sop/target by \"go generate ./cmd/...\"; DO NOT EDIT.\n\n"

const magefileHeader = "//go:build mage\n\n" + notice + `// Administration procedures for etcd clusters, and labs that test them.
//
// "go tool mage help" lists the targets by purpose, and
// "go tool mage help TARGET" shows the options of one, with examples.
package main

import (
	"context"
	"os"
	"time"

	"github.com/magefile/mage/mg"

	"github.com/etcdrill/etcdrill/cmd/cli"
)

//mage:multiline

// Each target is declared in sop/target. The procedures are in sop/procedure, in files
// such as membership/add_member.go. The code of the other targets is listed in cmd/cli/program.go.

func init() {
	if len(os.Args) == 1 {
		os.Args = append(os.Args, "help")
	}
	cli.Init()
}
`

const importableHeader = notice + `package targets

import (
	"context"
	"time"

	"github.com/magefile/mage/mg"

	"github.com/etcdrill/etcdrill/cmd/cli"
)

func init() { cli.InitImported() }
`

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: magegen REPOSITORY")
	}
	files, err := generate()
	if err != nil {
		log.Fatal(err)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(os.Args[1], name), content, 0o644); err != nil {
			log.Fatal(err)
		}
	}
}

// generate returns the content of each file, by its path in the repository.
func generate() (map[string][]byte, error) {
	all := target.All()
	magefile, err1 := functions(magefileHeader, "Mage", all)
	some := slices.DeleteFunc(slices.Clone(all), func(t target.Target) bool { return !t.IsImportable() })
	importable, err2 := functions(importableHeader, "MageImported", some)
	names, err3 := adviceNames(all)
	return map[string][]byte{
		"sop/advice/target_names.go": names,
		"magefile.go":                magefile,
		"cmd/targets/targets.go":     importable,
		"docs/reference/commands.md": []byte(manual.Reference(all)),
	}, errors.Join(err1, err2, err3)
}

// functions returns Go source with a Mage function for each target, which calls run of package cli.
func functions(header, run string, targets []target.Target) ([]byte, error) {
	b := bytes.NewBufferString(header)
	declared := map[string]bool{}
	for _, t := range targets {
		name, receiver := t.Name, ""
		if namespace, rest, ok := strings.Cut(t.Name, ":"); ok {
			name, receiver = rest, "("+exported(namespace)+") "
			if !declared[namespace] {
				declared[namespace] = true
				fmt.Fprintf(b, "\n// %s has the targets %s:...\ntype %[1]s mg.Namespace\n", exported(namespace), namespace)
			}
		}
		fmt.Fprintf(b, "\n// %s %s.\nfunc %s%[1]s(\nctx context.Context,\n", exported(name), t.Summary, receiver)
		call := []string{"ctx", strconv.Quote(t.Name)}
		// Mage shows a parameter's comment only if it has a line of its own.
		for _, arg := range t.Args {
			fmt.Fprintf(b, "%s string, // %s\n", strings.ToLower(arg.Name), arg.Help)
			call = append(call, strings.ToLower(arg.Name))
		}
		for _, f := range t.Flags {
			fmt.Fprintf(b, "%s *%s, // %s\n", f.Name, f.Type, f.Help)
			call = append(call, f.Name)
		}
		fmt.Fprintf(b, ") error {\nreturn cli.%s(%s)\n}\n", run, strings.Join(call, ", "))
	}
	return format.Source(b.Bytes())
}

// adviceNames returns Go source with a constant for each target that advice can call.
func adviceNames(targets []target.Target) ([]byte, error) {
	b := bytes.NewBufferString(notice + "package advice\n\n// The targets that read the inventory or the cluster.\nconst (\n")
	for _, t := range targets {
		namespace, rest, _ := strings.Cut(t.Name, ":")
		if t.Site || namespace == "inventory" {
			fmt.Fprintf(b, "Target%s%s TargetName = %q\n", exported(namespace), exported(rest), t.Name)
		}
	}
	b.WriteString(")\n")
	return format.Source(b.Bytes())
}

func exported(name string) string {
	first := min(1, len(name))
	return strings.ToUpper(name[:first]) + name[first:]
}
