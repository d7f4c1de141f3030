package inventory

import (
	"context"
	"maps"
	neturl "net/url"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// twinOf is the variable in which a twin for scripts names its original.
const twinOf = "lab_twin_of"

// extraConfig is the one variable of etcdrill's that can hold any text.
const extraConfig = "etcd_extra_config"

// TwinForScripts is Twin for a lab in which users' scripts and playbooks run. It also has
// the variables that etcdrill does not know, with their templates as they are written.
// A value is replaced if it comes from Ansible Vault, is looked up, or looks like
// a secret by its name or its content.
func (v *Inventory) TwinForScripts(ctx context.Context, group string, spares ...string) ([]byte, error) {
	return v.twin(ctx, group, spares, true)
}

// Original returns the absolute path of the inventory of which this one is a twin for
// scripts. It is empty for any other.
func (v *Inventory) Original() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	path, _ := neturl.QueryUnescape(v.groupVars("all").text(twinOf, "")) // empty if it was damaged
	return path
}

// escapedPath is the value of twinOf. Labs replace addresses in an inventory, so it has no dots.
func (v *Inventory) escapedPath() string {
	return strings.ReplaceAll(neturl.QueryEscape(absolute(v.Path)), ".", "%2E")
}

// A template is text that Ansible is to evaluate.
type template string

var (
	secretName  = regexp.MustCompile(`(?i)pass|pwd|secret|token|credential|private|licen[cs]e|cipher|salt|webhook|apikey|^vault_|(^|[_.-])(keys?|pw|pin|psk|auth|dsn)$`)
	secretValue = regexp.MustCompile(`(?i)://[^/@\s]*:[^/@\s]*@|PRIVATE KEY|\b(lookup|query|q)\(|(pass(word|wd)?|secret|token|key)["']?\s*[=:]\s*\S|password\s+'`)
)

// others returns the variables that etcdrill does not know, without secrets.
func (x values) others() map[string]any {
	vars := map[string]any{}
	for _, l := range x.layers {
		for name := range l {
			if _, ours := known(name); ours || name == twinOf || strings.HasPrefix(name, "ansible_") || slices.Contains(addressVariables, name) {
				continue
			}
			if y, _ := x.raw(name); x.decrypted(name) {
				vars[name] = twinPassword
			} else {
				vars[name] = redacted(x.v.plain(y.value), secretName.MatchString(name))
			}
		}
	}
	return vars
}

// decrypted reports whether any part of a variable may come from a file that is encrypted as a whole.
func (x values) decrypted(name string) bool {
	y, _ := x.raw(name)
	if x.mayBeFromVault(y) {
		return true
	}
	merged := y.value.Kind == yaml.MappingNode && x.v.config.mergesMaps()
	return merged && slices.ContainsFunc(x.layers, func(l layer) bool { part, set := l[name]; return set && x.mayBeFromVault(part) })
}

// mayBeFromVault is inVault that includes what Ansible has computed, possibly from the vault.
func (x values) mayBeFromVault(y variable) bool {
	h := x.v.hosts[x.host]
	listed := h != nil && h.listed[y.name].value != nil
	dynamic := slices.ContainsFunc(x.v.sources, func(s *source) bool { return s.format == formatDynamic && s.file == y.file })
	return x.inVault(y) || (listed || dynamic) && len(x.v.encrypted) > 0
}

// dropDecryptedSettings removes the texts that come from the vault from the resolved extraConfig.
// etcd would reject a replacement for most of them.
func (x values) dropDecryptedSettings(settings map[string]any) {
	y, _ := x.raw(extraConfig)
	for key, value := range settings {
		written := y
		for _, p := range x.v.pairsOf(y.value) {
			if p.name == key {
				written.value = p.value
			}
		}
		switch value.(type) {
		case bool, int64, float64:
		default:
			if x.decrypted(extraConfig) || x.usesSecret(written, map[string]bool{}) {
				delete(settings, key)
			}
		}
	}
}

// redacted replaces the secrets in a value. It keeps the structure, so that templates which
// refer to a secret still work.
func redacted(value any, secret bool) any {
	switch value := value.(type) {
	case map[string]any:
		kept := map[string]any{}
		for key, item := range value {
			kept[key] = redacted(item, secret || secretName.MatchString(key))
		}
		return kept
	case []any:
		kept := make([]any, len(value))
		for i, item := range value {
			kept[i] = redacted(item, secret)
		}
		return kept
	case nil, bool:
		return value
	case Vault:
		secret = true
	case string:
		if secret = value != "" && (secret || secretValue.MatchString(value)); !secret && isTemplate(value) {
			return template(value)
		}
	}
	if secret {
		return twinPassword
	}
	return value
}

// variables returns the values that the twin may have.
func (t *twin) variables(x values) map[string]any {
	vars := x.forTwin()
	if t.forScripts {
		maps.Copy(vars, x.others())
		if settings, ok := vars[extraConfig].(map[string]any); ok {
			x.dropDecryptedSettings(settings)
		}
	}
	return vars
}

// inOrder returns the names of variables: first those that etcdrill knows, then the others.
func inOrder(vars map[string]any) (names []string) {
	for _, k := range Variables {
		if _, ok := vars[k.Name]; ok {
			names = append(names, k.Name)
		}
	}
	return append(names, slices.DeleteFunc(slices.Sorted(maps.Keys(vars)), func(name string) bool { _, ours := known(name); return ours })...)
}
