// Magegen writes magefile.go from command.Targets.
//
// Mage takes a target's flags from the parameters of its function, so a flag that
// every procedure has must stand in every signature. Generating the signatures keeps
// each flag declared once. Run it with `go generate ./cmd/...`.
package main

import (
	"bytes"
	"fmt"
	"go/format"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/command"
)

const header = `//go:build mage

// Code generated from sop/command by "go generate ./cmd/..."; DO NOT EDIT.

// Administration procedures for etcd clusters: rehearsed, and safe to run again.
//
// INVENTORY names the inventory (pigsty.yml, else ~/pigsty/pigsty.yml), CLUSTER
// its group (etcd). Flags come after the arguments; -h TARGET lists them.
package main

import (
	"context"
	"time"

	"github.com/magefile/mage/mg"

	"github.com/etcdrill/etcdrill/cmd/cli"
)

//mage:multiline

func init() { cli.Init() }
`

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: magegen FILE")
	}
	source, err := magefile(command.Targets())
	if err == nil {
		err = os.WriteFile(os.Args[1], source, 0o644)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// magefile gives the source of a magefile with these targets.
func magefile(targets []command.Target) ([]byte, error) {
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
		fmt.Fprintf(b, "\n// %s %s.\nfunc %s%[1]s(\nctx context.Context,\n", exported(name), t.Help, receiver)
		call := []string{"ctx", strconv.Quote(t.Name)}
		// Mage shows a parameter's comment only if it has a line of its own.
		for i, arg := range t.Args {
			fmt.Fprintf(b, "%s string, // %s\n", strings.ToLower(arg), t.ArgHelp[i])
			call = append(call, strings.ToLower(arg))
		}
		for _, f := range t.Flags {
			fmt.Fprintf(b, "%s *%s, // %s\n", f.Name, f.Type, f.Help)
			call = append(call, f.Name)
		}
		fmt.Fprintf(b, ") error {\nreturn cli.Mage(%s)\n}\n", strings.Join(call, ", "))
	}
	return format.Source(b.Bytes())
}

func exported(name string) string { return strings.ToUpper(name[:1]) + name[1:] }
