package inventory

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// unresolved is why a value or a file is not known.
type unresolved struct {
	why string // continues "NAME ..."
	fix string
	// ask is set where Ansible may know, and was not asked.
	ask bool
	// public is set where why has nothing of the value in it.
	public bool
	// undefined is set where a reference names no variable.
	undefined bool
}

func (u *unresolved) Error() string {
	if u.fix == "" {
		return "it " + u.why
	}
	return "it " + u.why + " (" + u.fix + ")"
}

const (
	isJinja = "is a Jinja template that only Ansible can evaluate"
	isVault = "is encrypted with Ansible Vault"
)

func needsJinja() *unresolved {
	return &unresolved{why: isJinja, fix: "write the value itself", ask: true, public: true}
}

func needsVault() *unresolved {
	return &unresolved{why: isVault, fix: "write the value itself", ask: true, public: true}
}

// A question is a value that Ansible is asked for. An encrypted value is the
// same for all hosts, so it has no host and is known by its node.
type question struct {
	host, name string
	encrypted  *yaml.Node
}

type answer struct {
	value *yaml.Node
	err   *unresolved
}

func (x values) question(y variable) question {
	if readScalar(y.value).kind == vault {
		return question{name: y.name, encrypted: y.value}
	}
	return question{host: x.host, name: y.name}
}

// get gives a variable with its templates evaluated. Where that fails, the
// value stays as it is written and variable.unresolved says why.
func (x values) get(name string) (variable, bool) {
	y, ok := x.raw(name)
	if !ok || y.unresolved != nil {
		return y, ok
	}
	e := evaluation{values: x, budget: 100_000}
	value, err := e.node(y.value, 0)
	if err != nil && err.ask {
		if a, asked := x.v.answers[x.question(y)]; asked {
			value, err = a.value, a.err
		}
	}
	switch {
	case err == nil:
		y.value, y.secrets = value, x.secretsIn(name, value.Value)
	case isSecret(name) && !err.public:
		y.unresolved = &unresolved{why: "is a template that cannot be resolved", fix: err.fix, ask: err.ask}
	default:
		y.unresolved = err
	}
	return y, true
}

// An evaluation resolves the templates of one value. It knows references to
// variables, lookups of the environment and the filter default. The rest of Jinja
// is Ansible's to evaluate.
type evaluation struct {
	values
	budget int // how many more nodes and bytes/100 it may produce
}

func (e *evaluation) node(n *yaml.Node, depth int) (*yaml.Node, *unresolved) {
	n = ResolveAlias(n)
	if e.budget--; n == nil || depth > depthLimit {
		return nil, &unresolved{why: fmt.Sprintf("refers to itself, or is nested more than %d levels deep", depthLimit), fix: "write the value itself", public: true}
	}
	if e.budget <= 0 {
		return nil, &unresolved{why: "grows too large when its references are resolved", fix: "write the value itself", public: true}
	}
	items := n.Content
	switch s := readScalar(n); {
	case s.kind == vault:
		return nil, needsVault()
	case s.template():
		return e.text(s.text, n.Line, depth)
	case n.Kind == yaml.ScalarNode:
		return n, nil
	case n.Kind == yaml.MappingNode:
		items = nil
		for _, p := range e.v.pairsOf(n) {
			items = append(items, taggedNode(finalTag, p.name, p.key.Line), p.value)
		}
	}
	out := &yaml.Node{Kind: n.Kind, Line: n.Line}
	for _, item := range items {
		value, err := e.node(item, depth+1)
		if err != nil {
			return nil, err
		}
		out.Content = append(out.Content, value)
	}
	return out, nil
}

const (
	jinjaName    = `[A-Za-z_]\w*`
	jinjaString  = `(?:'[^'\\]*'|"[^"\\]*")`
	jinjaStep    = `\.` + jinjaName + `|\[(?:\d+|` + jinjaString + `)\]`
	jinjaOperand = `lookup\(\s*['"](?:ansible\.builtin\.)?env['"]\s*,\s*` + jinjaString + `\s*\)|` + jinjaString + `|0|[1-9]\d*|` + jinjaName + `(?:` + jinjaStep + `)*`
)

var (
	jinjaExpression = regexp.MustCompile(`^\{\{\s*(` + jinjaOperand + `)\s*(?:\|\s*(?:default|d)\(\s*(` + jinjaOperand + `)\s*(,\s*[Tt]rue\s*)?\)\s*)?\}\}`)
	jinjaSteps      = regexp.MustCompile(`^` + jinjaName + `|` + jinjaStep)
	jinjaStrings    = regexp.MustCompile(jinjaString)
)

// text evaluates a template. One that is a single expression keeps the type of
// its value.
func (e *evaluation) text(template string, line, depth int) (*yaml.Node, *unresolved) {
	if strings.Contains(template, "{%") || strings.Contains(template, "{#") {
		return nil, needsJinja()
	}
	var b strings.Builder
	for rest := template; ; {
		i := strings.Index(rest, "{{")
		if i < 0 {
			return taggedNode(finalTag, b.String()+rest, line), nil
		}
		m := jinjaExpression.FindStringSubmatch(rest[i:])
		if m == nil {
			return nil, needsJinja()
		}
		value, err := e.operand(m[1], depth)
		if m[2] != "" && (err != nil && err.undefined || err == nil && m[3] != "" && isFalsy(value)) {
			value, err = e.operand(m[2], depth)
		}
		if err != nil {
			return nil, err
		}
		s := readScalar(value)
		if m[0] == template && s.kind != text {
			return value, nil
		}
		b.WriteString(rest[:i])
		switch s.kind {
		case text:
			b.WriteString(s.text)
		case integer:
			b.WriteString(strconv.FormatInt(s.int, 10))
		default:
			return nil, needsJinja()
		}
		e.budget -= len(s.text) / 100
		rest = rest[i+len(m[0]):]
	}
}

func isFalsy(n *yaml.Node) bool {
	switch s := readScalar(n); s.kind {
	case text, null:
		return s.kind == null || s.text == ""
	case boolean, integer:
		return !s.bool && s.int == 0
	case float:
		return strings.Trim(s.text, "+-0.") == ""
	}
	return len(n.Content) == 0
}

func (e *evaluation) operand(operand string, depth int) (*yaml.Node, *unresolved) {
	switch {
	case strings.HasPrefix(operand, "lookup("):
		if e.v.config.env == nil {
			return nil, needsJinja()
		}
		name := jinjaStrings.FindAllString(operand, 2)[1]
		return taggedNode(finalTag, e.v.config.env[name[1:len(name)-1]], 0), nil
	case operand[0] == '"' || operand[0] == '\'':
		return taggedNode(finalTag, operand[1:len(operand)-1], 0), nil
	case operand[0] <= '9' || slices.Contains([]string{"true", "True", "false", "False"}, operand):
		return plainNode(operand, 0), nil
	}
	steps := jinjaSteps.FindAllString(operand, -1)
	n, err := e.reference(steps[0])
	for _, step := range steps[1:] {
		if err == nil && n.Kind == yaml.ScalarNode {
			n, err = e.node(n, depth+1)
		}
		if err != nil {
			return nil, err
		}
		if n.Kind == yaml.ScalarNode {
			return nil, needsJinja()
		}
		if n = e.item(n, step); n == nil {
			err = undefined(operand)
		}
	}
	if err != nil {
		return nil, err
	}
	return e.node(n, depth+1)
}

// item gives what .key, ['key'] or [index] selects; nil where there is nothing.
func (e *evaluation) item(n *yaml.Node, step string) *yaml.Node {
	key := step[1:]
	if step[0] == '[' {
		key = strings.Trim(key[:len(key)-1], `'"`)
	}
	if i, err := strconv.Atoi(key); err == nil && n.Kind == yaml.SequenceNode && i >= 0 && i < len(n.Content) {
		return ResolveAlias(n.Content[i])
	}
	for _, p := range e.v.pairsOf(n) {
		if p.name == key {
			return p.value
		}
	}
	return nil
}

func undefined(name string) *unresolved {
	return &unresolved{why: "refers to " + name + ", which is not defined", fix: "define it in the inventory, or write the value itself", undefined: true}
}

// reference gives the value of a name in a template, not yet evaluated.
func (e *evaluation) reference(name string) (*yaml.Node, *unresolved) {
	file := e.v.Path
	if h, ok := e.v.hosts[e.host]; ok {
		file = h.entries[0].source.path
	}
	switch name {
	case "inventory_hostname", "inventory_hostname_short":
		if e.host == "" {
			return nil, needsJinja()
		}
		if name == "inventory_hostname" {
			return taggedNode(finalTag, e.host, 0), nil
		}
		if short, _, _ := strings.Cut(e.host, "."); strings.Trim(short, "0123456789") != "" {
			return taggedNode(finalTag, short, 0), nil
		}
		return nil, needsJinja() // for an IP it depends on Ansible's version
	case "inventory_file":
		return taggedNode(finalTag, absolute(file), 0), nil
	case "inventory_dir":
		if file = absolute(file); !isDir(file) {
			file = filepath.Dir(file)
		}
		return taggedNode(finalTag, file, 0), nil
	case "playbook_dir":
		if dir := e.v.config.playbookDir(); dir != "" {
			return taggedNode(finalTag, dir, 0), nil
		}
		return nil, &unresolved{why: "refers to playbook_dir, which is not known", fix: "set playbook_dir in ansible.cfg, or use inventory_dir", public: true}
	case "groups", "group_names", "hostvars", "vars", "omit", "none", "None":
		return nil, needsJinja()
	}
	if y, ok := e.raw(name); ok {
		return y.value, y.unresolved
	}
	if strings.HasPrefix(name, "ansible_") { // a fact, or something else that Ansible sets
		return nil, needsJinja()
	}
	if k, ok := known(name); ok && k.Name == name && k.Default != "" { // as in Pigsty's role
		return plainNode(k.Default, 0), nil
	}
	return nil, undefined(name)
}
