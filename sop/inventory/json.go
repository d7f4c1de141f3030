package inventory

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// jsonNodes reads JSON into the nodes that YAML is read into. The objects that
// ansible-inventory prints for encrypted and unsafe text become tagged scalars.
func jsonNodes(content []byte) (*yaml.Node, error) {
	d := json.NewDecoder(bytes.NewReader(content))
	d.UseNumber()
	line, counted := 1, int64(0)
	var value func(depth int) (*yaml.Node, error)
	value = func(depth int) (*yaml.Node, error) {
		token, err := d.Token()
		if err != nil {
			return nil, err
		}
		line += bytes.Count(content[counted:d.InputOffset()], []byte("\n"))
		counted = d.InputOffset()
		switch t := token.(type) {
		case string:
			return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: t, Line: line}, nil
		case json.Number:
			return plainNode(t.String(), line), nil
		case bool:
			return plainNode(strconv.FormatBool(t), line), nil
		case nil:
			return plainNode("null", line), nil
		}
		if depth > 4*depthLimit {
			return nil, fmt.Errorf("line %d: %w: values are nested more than %d levels deep", line, errLimit, 4*depthLimit)
		}
		n := &yaml.Node{Kind: yaml.SequenceNode, Line: line}
		if token == json.Delim('{') {
			n.Kind = yaml.MappingNode
		}
		for d.More() {
			c, err := value(depth + 1)
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, c)
		}
		if n.Kind == yaml.MappingNode && len(n.Content) == 2 {
			switch n.Content[0].Value {
			case "__ansible_vault":
				n = taggedNode("!vault", n.Content[1].Value, line)
			case "__ansible_unsafe":
				n = taggedNode("!unsafe", n.Content[1].Value, line)
			}
		}
		_, err = d.Token() // the closing bracket
		return n, err
	}
	return value(0)
}
