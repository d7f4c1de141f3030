package file

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// The functions here make the nodes of a document. Most return nil for an empty value, which add leaves out.

func (d *Document) add(key string, value *yaml.Node) {
	if value != nil {
		*d = append(*d, textNode(key), value)
	}
}

func collection(kind yaml.Kind, style yaml.Style, items []*yaml.Node) *yaml.Node {
	if len(items) == 0 {
		return nil
	}
	return &yaml.Node{Kind: kind, Style: style, Content: items}
}

func (d Document) block() *yaml.Node     { return collection(yaml.MappingNode, 0, d) }
func (d Document) inline() *yaml.Node    { return collection(yaml.MappingNode, yaml.FlowStyle, d) }
func list(items []*yaml.Node) *yaml.Node { return collection(yaml.SequenceNode, 0, items) }

func word(text string) *yaml.Node {
	if text == "" {
		return nil
	}
	return textNode(text)
}

func words(texts []string) *yaml.Node {
	var items []*yaml.Node
	for _, text := range texts {
		items = append(items, textNode(text))
	}
	return collection(yaml.SequenceNode, yaml.FlowStyle, items)
}

func count(n int) *yaml.Node {
	if n == 0 {
		return nil
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: strconv.Itoa(n)}
}

func period(d time.Duration) *yaml.Node {
	if d == 0 {
		return nil
	}
	return textNode(d.String())
}

func boolean(on bool) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: strconv.FormatBool(on)}
}

func paragraph(text string) *yaml.Node {
	n := word(text)
	if n != nil {
		n.Style = yaml.FoldedStyle
	}
	return n
}

// lineWidth is the width of a file that is written, where its values allow that.
const lineWidth = 100

var foldedDescription = regexp.MustCompile(`(?m)^description: >-\n  (\S+(?: \S+)*)\n(?:\n)?(\S)`)

// wrapDescription breaks a description into lines, which the YAML encoder does not do.
func wrapDescription(content []byte) []byte {
	return foldedDescription.ReplaceAllFunc(content, func(found []byte) []byte {
		m := foldedDescription.FindSubmatch(found)
		lines := []string{"description: >-", " "}
		for w := range strings.SplitSeq(string(m[1]), " ") {
			if last := lines[len(lines)-1]; len(last)+1+len(w) > lineWidth && last != " " {
				lines = append(lines, " ")
			}
			lines[len(lines)-1] += " " + w
		}
		return append([]byte(strings.Join(lines, "\n")+"\n"), m[2]...)
	})
}
