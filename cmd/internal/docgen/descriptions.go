package main

import (
	"fmt"
	"log"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"
)

// root is the repository, from the directory in which go generate and go test run this package.
const root = "../../../"

// A described entry is a property of the scenario schema, or an input or output of the action.
type described struct {
	Description string
	Default     string
	Properties  yaml.Node
}

// scenarioKeys is the table of the keys of a scenario file, from its JSON Schema.
func scenarioKeys() string {
	var schema described
	decode(readYAML("scenarios/scenario.schema.json"), &schema)
	table := "| key | meaning |\n|---|---|\n"
	eachEntry(schema.Properties, func(key string, entry described) {
		table += row(key, entry)
		if key == "load" || key == "expect" || key == "workload" {
			eachEntry(entry.Properties, func(name string, entry described) { table += row(key+"."+name, entry) })
		}
	})
	return table
}

// actionTable is the table of the inputs and outputs of the GitHub action.
func actionTable() string {
	var action struct{ Inputs, Outputs yaml.Node }
	decode(readYAML(".github/actions/scenarios/action.yml"), &action)
	table := "| input | meaning |\n|---|---|\n"
	add := func(name string, entry described) { table += row(name, entry) }
	eachEntry(action.Inputs, add)
	table += "\n| output | meaning |\n|---|---|\n"
	eachEntry(action.Outputs, add)
	return table
}

func row(name string, entry described) string {
	text := strings.NewReplacer("|", `\|`, "*", `\*`, "[", `\[`).Replace(entry.Description)
	if entry.Default != "" {
		text += " The default is `" + entry.Default + "`."
	}
	return fmt.Sprintf("| `%s` | %s |\n", name, text)
}

// eachEntry visits a mapping in the order of its file.
func eachEntry(mapping yaml.Node, visit func(name string, entry described)) {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		var entry described
		decode(mapping.Content[i+1], &entry)
		visit(mapping.Content[i].Value, entry)
	}
}

func readFile(name string) string {
	content, err := os.ReadFile(root + name)
	if err != nil {
		log.Fatal(err)
	}
	return string(content)
}

func readYAML(name string) *yaml.Node {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(readFile(name)), &document); err != nil {
		log.Fatal(err)
	}
	return &document
}

func decode[T described | struct{ Inputs, Outputs yaml.Node }](n *yaml.Node, into *T) {
	if err := n.Decode(into); err != nil {
		log.Fatal(err)
	}
}
