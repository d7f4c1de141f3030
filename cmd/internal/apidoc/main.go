package main

import (
	"fmt"
	"go/format"
	"log"
	"os"
	"slices"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: apidoc REPOSITORY")
	}
	files, err := generate(os.Args[1], publicPackages...)
	if err != nil {
		log.Fatal(err)
	}
	for name, content := range files {
		if err := os.WriteFile(name, content, 0o644); err != nil {
			log.Fatal(err)
		}
	}
}

var publicPackages = []string{"sop", "sop/patroni", "scenarios"}

// generate returns the new content of each file that has an alias, by its path.
func generate(root string, packages ...string) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, dir := range packages {
		a, err := readAPI(root, dir)
		if err != nil {
			return nil, err
		}
		// From the last to the first, so that the offsets of the others stay valid.
		for _, alias := range slices.Backward(a.aliases) {
			name := alias.file.path
			if files[name] == nil {
				files[name] = alias.file.source
			}
			from, to := alias.commentRange()
			files[name] = slices.Concat(files[name][:from], []byte(a.comment(alias)), files[name][to:])
		}
	}
	for name, content := range files {
		formatted, err := format.Source(content)
		if err != nil {
			return nil, fmt.Errorf("format %s: %w", name, err)
		}
		files[name] = formatted
	}
	return files, nil
}
