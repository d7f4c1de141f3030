package clients

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// patroniStores are the sections that select a store, in the order in which Patroni tries them.
var patroniStores = []string{"consul", "etcd", "etcd3", "exhibitor", "kubernetes", "raft", "zookeeper"}

var storeLogin = []string{"username", "password"}

// storeKeys returns the keys that PATRONI_STORE_KEY can set, apart from the login. Any of them creates the store's
// section, also one that only another store uses.
func storeKeys() []patroniKey {
	all := []patroniKey{
		{name: "verify", kind: booleanValue}, {name: "use_endpoints", kind: booleanValue},
		{name: "token"}, {name: "dc"}, {name: "context"}, {name: "labels"}, {name: "pod_ip"},
	}
	for _, k := range patroniKeys {
		if !k.isOfStore() {
			continue
		}
		k.name = strings.TrimPrefix(k.name, "etcd3.")
		if k.variable != "" && !slices.Contains(storeLogin, k.name) {
			all = append(all, k)
		}
	}
	return all
}

func (k patroniKey) isOfStore() bool { return strings.HasPrefix(k.name, "etcd") }

// mergeVariables applies the environment, as _build_environment_configuration in patroni/config.py does.
func (s patroniSettings) mergeVariables(env []string) {
	for _, k := range patroniKeys {
		if k.variable == "" || k.isOfStore() {
			continue
		}
		if value, isValid := k.parseVariable(lastValue(env, "PATRONI_"+k.variable)); isValid && value != "" {
			s.set(k.name, value)
		}
	}
	for _, store := range patroniStores {
		inEnv := storeSettingsIn(env, store)
		if len(inEnv) == 0 {
			continue // Patroni then ignores the store's USERNAME and PASSWORD too
		}
		for _, key := range storeLogin {
			if value := lastValue(env, storeVariable(store, key)); value != "" {
				inEnv[key] = value
			}
		}
		for key, value := range inEnv {
			s.set(store+"."+key, value)
		}
	}
}

func (s patroniSettings) set(key, value string) {
	s[key] = value
	if section, _, nested := strings.Cut(key, "."); nested {
		s[section+"."] = ""
	}
}

func storeVariable(store, key string) string {
	return strings.ToUpper(fmt.Sprintf("PATRONI_%s_%s", store, key))
}

// storeSettingsIn returns the valid settings of a store in the environment, without its login. An empty
// variable counts.
func storeSettingsIn(env []string, store string) map[string]string {
	found := map[string]string{}
	if !hasVariable(env, storeVariable(store, "")) {
		return found
	}
	for _, k := range storeKeys() {
		text, isSet := lookup(env, storeVariable(store, k.name))
		if !isSet {
			continue
		}
		if value, isValid := k.parseVariable(text); isValid {
			found[k.name] = value
		}
	}
	return found
}

func (k patroniKey) parseVariable(text string) (value string, isValid bool) {
	switch {
	case k.kind == booleanValue:
		return text, isTrue(text) || isFalse(text)
	case text == "":
	case k.kind == listValue:
		return listInVariable(text)
	case k.kind == numberValue:
		_, err := strconv.Atoi(text)
		return text, err == nil
	}
	return text, true
}

func isTrue(value string) bool {
	return slices.Contains([]string{"on", "true", "yes", "1"}, strings.ToLower(value))
}

func isFalse(value string) bool {
	return slices.Contains([]string{"off", "false", "no", "0"}, strings.ToLower(value))
}

// listInVariable parses a YAML list whose brackets are optional.
func listInVariable(value string) (items string, valid bool) {
	isYAML := strings.HasPrefix(strings.TrimSpace(value), "-") || strings.Contains(value, "[")
	if !isYAML {
		value = "[" + value + "]"
	}
	parsed := patroniSettings{}
	err := parsed.mergeFile([]byte("list:\n " + strings.ReplaceAll(value, "\n", "\n ")))
	return parsed["list"], err == nil
}

// hasCtlVariable reports whether a variable has a setting that patronictl uses.
func hasCtlVariable(env []string) bool {
	isSet := func(k patroniKey) bool { return k.byCtl && lastValue(env, "PATRONI_"+k.variable) != "" }
	return hasVariable(env, "PATRONI_ETCD") || hasVariable(env, wholeConfiguration) || slices.ContainsFunc(patroniKeys, isSet)
}

func hasVariable(env []string, prefix string) bool {
	return slices.ContainsFunc(env, func(variable string) bool { return strings.HasPrefix(variable, prefix) })
}
