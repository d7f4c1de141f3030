package main

import (
	"fmt"
	"io/fs"
	"log"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
)

// sopDir is package sop, as seen from this directory, in which go generate and the test both run.
const sopDir = "../../../sop"

var (
	stringConstant = regexp.MustCompile(`(?m)^(?:const |\t)(\w+)(?: +\w+)? += "([a-z0-9_-]+)"`)
	safeguardCheck = regexp.MustCompile(`(?:Check\(|Name: +|Safeguard: +)safeguard\.(\w+)`)
	diagnosisRule  = regexp.MustCompile(`\bID: +("[a-z0-9-]+"|\w+)|\bhealth\.(\w+)`)
)

// safeguardSources lists the files that check each safeguard.
func safeguardSources() string {
	sources := readSources()
	names := constantsIn(sources, "plan/safeguard")
	files := map[string][]string{}
	for file, text := range sources {
		for _, match := range safeguardCheck.FindAllStringSubmatch(text, -1) {
			files[names[match[1]]] = append(files[names[match[1]]], file)
		}
	}
	var all []string
	for _, s := range safeguard.All() {
		all = append(all, s.Name)
	}
	return sourceTable("safeguard", all, files)
}

// diagnosisSources lists the files with the rule of each diagnosis. Package health has the IDs of those that it finds.
func diagnosisSources() string {
	sources := readSources()
	own, ofHealth := constantsIn(sources, "status/diagnose"), constantsIn(sources, "internal/health")
	files := map[string][]string{}
	for file, text := range sources {
		if path.Dir(file) != "status/diagnose" {
			continue
		}
		for _, match := range diagnosisRule.FindAllStringSubmatch(text, -1) {
			id := strings.Trim(match[1], `"`)
			switch {
			case match[2] != "" && strings.HasPrefix(path.Base(file), "rules_"):
				id = ofHealth[match[2]]
			case id == match[1]:
				id = own[id]
			}
			files[id] = append(files[id], file)
		}
	}
	return sourceTable("diagnosis", diagnose.DiagnosisIDs(), files)
}

// readSources returns the Go files of the product below sopDir, by their path there.
func readSources() map[string]string {
	sources, dir := map[string]string{}, os.DirFS(sopDir)
	err := fs.WalkDir(dir, ".", func(name string, _ fs.DirEntry, err error) error {
		isProduct := !strings.HasSuffix(name, "_test.go") && !strings.HasPrefix(name, "internal/fake/")
		if err != nil || path.Ext(name) != ".go" || !isProduct {
			return err
		}
		text, err := fs.ReadFile(dir, name)
		sources[name] = string(text)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
	return sources
}

// constantsIn returns the constants of a package whose values look like IDs.
func constantsIn(sources map[string]string, dir string) map[string]string {
	values := map[string]string{}
	for _, file := range slices.Sorted(maps.Keys(sources)) {
		if path.Dir(file) != dir {
			continue
		}
		for _, match := range stringConstant.FindAllStringSubmatch(sources[file], -1) {
			values[match[1]] = match[2]
		}
	}
	return values
}

func sourceTable(subject string, ids []string, files map[string][]string) string {
	var b strings.Builder
	var missing []string
	fmt.Fprintf(&b, "| %s | source |\n|---|---|\n", subject)
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		var links []string
		for _, file := range slices.Compact(slices.Sorted(slices.Values(files[id]))) {
			links = append(links, fmt.Sprintf("[`%s`](../../sop/%s)", path.Base(file), file))
		}
		if len(links) == 0 {
			missing = append(missing, id)
		}
		fmt.Fprintf(&b, "| `%s` | %s |\n", id, strings.Join(links, ", "))
	}
	if len(missing) > 0 {
		log.Fatalf("no source file was found for the %s %s", subject, strings.Join(missing, ", "))
	}
	return b.String()
}
