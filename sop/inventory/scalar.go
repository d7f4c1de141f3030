package inventory

import (
	"math"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// kind is the type of a scalar under YAML 1.1 with Ansible's tags.
type kind int

const (
	text kind = iota
	null
	boolean
	integer
	float
	vault // !vault: encrypted
	other // not a scalar, or an unknown tag
)

// scalar is the value of one scalar node.
type scalar struct {
	kind   kind
	text   string // as written, without quotes
	bool   bool
	int    int64
	quoted bool   // a string because of quotes or a tag, not by its form
	loose  bool   // a string from a source without lower-case booleans, so "true" means the boolean
	final  bool   // a string that is never evaluated as a template
	note   string // explains a surprising interpretation; "" if none
}

// Tags of the string nodes that this package creates.
const (
	iniTag   = "!etcdrill/ini"   // from an INI file
	finalTag = "!etcdrill/final" // from a template or from ansible.cfg
)

func plainNode(value string, line int) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: value, Line: line}
}

func taggedNode(tag, value string, line int) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.TaggedStyle, Tag: tag, Value: value, Line: line}
}

// Vault is the placeholder in Host.Vars for a value that is encrypted with Ansible Vault.
type Vault struct{}

// YAML 1.1 patterns as defined by PyYAML, the parser that Ansible uses.
var (
	intPattern   = regexp.MustCompile(`^(?:[-+]?0b[01_]+|[-+]?0[0-7_]+|[-+]?(?:0|[1-9][0-9_]*)|[-+]?0x[0-9a-fA-F_]+|[-+]?[1-9][0-9_]*(?::[0-5]?[0-9])+)$`)
	floatPattern = regexp.MustCompile(`^(?:[-+]?[0-9][0-9_]*\.[0-9_]*(?:[eE][-+][0-9]+)?|\.[0-9][0-9_]*(?:[eE][-+][0-9]+)?|[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+\.[0-9_]*|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))$`)
)

// readScalar interprets a node, which must not be an alias.
func readScalar(n *yaml.Node) scalar {
	if n == nil {
		return scalar{kind: null}
	}
	if n.Kind != yaml.ScalarNode {
		return scalar{kind: other}
	}
	if n.Style&yaml.TaggedStyle != 0 {
		switch n.Tag {
		case "!vault", "!vault-encrypted":
			return scalar{kind: vault}
		case "!!str", "!unsafe", iniTag, finalTag:
			return scalar{kind: text, text: n.Value, quoted: true, loose: n.Tag == iniTag || n.Tag == finalTag, final: n.Tag == "!unsafe" || n.Tag == finalTag}
		case "!!float":
			return scalar{kind: float, text: n.Value}
		case "!!bool", "!!int", "!!null":
			return readPlain(n.Value)
		}
		return scalar{kind: other, text: n.Value}
	}
	if n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle|yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
		return scalar{kind: text, text: n.Value, quoted: true}
	}
	return readPlain(n.Value)
}

func readPlain(s string) scalar {
	switch s {
	case "", "~", "null", "Null", "NULL":
		return scalar{kind: null, text: s}
	}
	if b, ok := readBool(s); ok {
		return scalar{kind: boolean, text: s, bool: b}
	}
	if c := s[0]; (c < '0' || c > '9') && c != '-' && c != '+' && c != '.' {
		return scalar{kind: text, text: s} // the common case; avoids the slow patterns
	}
	if intPattern.MatchString(s) {
		if i, note, ok := readInt(s); ok {
			return scalar{kind: integer, text: s, int: i, note: note}
		}
		return scalar{kind: other, text: s, note: "the number is out of range"}
	}
	if floatPattern.MatchString(s) {
		return scalar{kind: float, text: s}
	}
	if strings.HasPrefix(s, "0o") {
		return scalar{kind: text, text: s, note: "0o is octal only in YAML 1.2; Ansible reads it as text"}
	}
	return scalar{kind: text, text: s}
}

// readBool parses PyYAML's booleans, which do not include a single y or n.
func readBool(s string) (value, ok bool) {
	switch s {
	case "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON":
		return true, true
	case "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF":
		return false, true
	}
	return false, false
}

// looseBool parses a string as Ansible does where it expects a boolean.
func looseBool(s string) (value, ok bool) {
	switch strings.ToLower(strings.TrimSpace(s)) {
	case "y", "yes", "on", "1", "true", "t":
		return true, true
	case "n", "no", "off", "0", "false", "f":
		return false, true
	}
	return false, false
}

// readInt parses a string that matches intPattern. ok is false if the value does not fit in 64
// bits.
func readInt(s string) (i int64, note string, ok bool) {
	digits := strings.ReplaceAll(s, "_", "")
	sign := ""
	if rest := strings.TrimLeft(digits, "+-"); rest != digits {
		sign = strings.TrimPrefix(digits[:len(digits)-len(rest)], "+")
		digits = rest
	}
	var err error
	switch {
	case strings.Contains(digits, ":"):
		var total int64
		for part := range strings.SplitSeq(digits, ":") {
			n, err := strconv.ParseInt(part, 10, 64)
			if err != nil || total > (math.MaxInt64-n)/60 {
				return 0, "", false
			}
			total = total*60 + n
		}
		if sign == "-" {
			total = -total
		}
		return total, s + " is base 60 in YAML 1.1 and is " + strconv.FormatInt(total, 10), true
	case strings.HasPrefix(digits, "0b"):
		i, err = strconv.ParseInt(sign+digits[2:], 2, 64)
	case strings.HasPrefix(digits, "0x"):
		i, err = strconv.ParseInt(sign+digits[2:], 16, 64)
	case len(digits) > 1 && digits[0] == '0':
		i, err = strconv.ParseInt(sign+digits, 8, 64)
		note = s + " is octal in YAML 1.1 and is " + strconv.FormatInt(i, 10)
	default:
		i, err = strconv.ParseInt(sign+digits, 10, 64)
	}
	return i, note, err == nil
}

// template reports whether Ansible would evaluate the text.
func (s scalar) template() bool { return s.kind == text && !s.final && isTemplate(s.text) }

// plain turns a node into a value of Host.Vars. A node that aliases or hosts
// share is converted once.
func (v *Inventory) plain(n *yaml.Node) any {
	if n = ResolveAlias(n); n == nil {
		return nil
	}
	value, ok := v.plains[n]
	if ok {
		return value
	}
	v.plains[n] = nil // for an alias that leads back to it
	switch s := readScalar(n); {
	case n.Kind == yaml.SequenceNode:
		list := []any{}
		for _, c := range n.Content {
			list = append(list, v.plain(c))
		}
		value = list
	case n.Kind == yaml.MappingNode:
		m := map[string]any{}
		for _, p := range v.pairsOf(n) {
			m[p.name] = v.plain(p.value)
		}
		value = m
	case s.kind == null:
	case s.kind == boolean:
		value = s.bool
	case s.kind == integer:
		value = s.int
	case s.kind == vault:
		value = Vault{}
	default:
		value = s.text
		if f, err := strconv.ParseFloat(strings.ReplaceAll(s.text, "_", ""), 64); s.kind == float && err == nil {
			value = f
		}
	}
	v.plains[n] = value
	return value
}

// isTemplate reports whether a value is a Jinja template.
func isTemplate(s string) bool {
	return strings.Contains(s, "{{") || strings.Contains(s, "{%")
}
