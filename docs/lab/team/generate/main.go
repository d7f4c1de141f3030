// Command generate writes the functions that mage -l lists. Run go generate ./... after you have added a runbook.
package main

import (
	"log"
	"os"

	"example.com/team/ops"
	"github.com/etcdrill/etcdrill/cmd/cli"
)

//go:generate go run .

func main() {
	if err := os.WriteFile("../magefile_list.go", cli.Magefile(ops.All...), 0o644); err != nil {
		log.Fatal(err)
	}
}
