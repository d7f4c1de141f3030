package inventory

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// HasHost reports whether any group has a host.
func (v *Inventory) HasHost(name string) bool { return v.hosts[name] != nil }

// HostsOf returns the hosts of any group and of its descendants, in the order of the inventory.
func (v *Inventory) HostsOf(group string) ([]string, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if group == "all" {
		return slices.Clone(v.names), nil
	}
	if v.groups[group] == nil {
		text := fmt.Sprintf("the inventory has no group %q", group)
		if near, exists := textfmt.Nearest(group, v.order); exists {
			text += "; did you mean " + near + "?"
		}
		return nil, errors.New(text)
	}
	var names []string
	for _, e := range v.hostsOf(group) {
		names = append(names, e.host)
	}
	return names, nil
}

// Variable returns a variable of a host as text, with its templates resolved. It returns an error instead of a value
// that is not known, is not a single one, or may be a secret.
func (v *Inventory) Variable(host, name string) (value string, isSet bool, _ error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.HasHost(host) {
		return "", false, fmt.Errorf("the inventory has no host %q", host)
	}
	x := v.hostVars(host)
	if i := slices.IndexFunc(x.findings(), func(f Finding) bool { return f.Unresolved }); i >= 0 {
		return "", false, fmt.Errorf("%s of %s is not known: %s", name, host, x.findings()[i])
	}
	written, isSet := x.raw(name)
	if !isSet {
		return "", false, nil
	}
	resolved, _ := x.get(name)
	s := readScalar(resolved.value)
	problem := ""
	switch {
	case x.isSecretVariable(written, s):
		problem = "may be a secret, by its name, its value or its source"
	case resolved.unresolved != nil:
		problem = resolved.unresolved.why
	case s.kind == other:
		problem = "is not a text, a number or a boolean"
	default:
		return s.asText(), s.kind != null, nil
	}
	return "", false, fmt.Errorf("%s of %s (%s) %s", name, host, v.located(written.at()), problem)
}

func (x values) isSecretVariable(written variable, resolved scalar) bool {
	if x.decrypted(written.name) || x.usesSecret(written, map[string]bool{}) {
		return true
	}
	isText := resolved.kind != boolean && resolved.kind != null
	return isText && (secretName.MatchString(written.name) || secretValue.MatchString(resolved.text))
}

// asText spells the booleans of YAML and of Python alike.
func (s scalar) asText() string {
	switch {
	case s.kind == boolean:
		return strconv.FormatBool(s.bool)
	case s.loose && s.text == "True":
		return "true"
	case s.loose && s.text == "False":
		return "false"
	}
	return s.text
}
