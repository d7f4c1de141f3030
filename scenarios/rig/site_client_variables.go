package rig

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/host"
)

// withVariables returns a service as it starts: the variables of its unit override its file.
func (r *Rig) withVariables(ctx context.Context, name string, c SiteClient, content []byte) (SiteClient, error) {
	if c.Unit == "" {
		return c, nil
	}
	env, err := unitVariables(ctx, r.Backend.Host(name), c.Unit)
	if err != nil {
		return c, fmt.Errorf("%w: read %s on %s: %w", ErrInfrastructure, c.Unit, name, err)
	}
	section, settings := "", settingsIn(env, "VIP_", "-")
	if c.isPatroni {
		section, settings = "etcd3", patroniSettingsIn(env)
	}
	if len(settings) == 0 {
		return c, nil
	}
	merged, err := mergeSettings(content, section, settings)
	if err != nil {
		c.Unparsed = fmt.Errorf("the lab cannot apply the variables of %s to its file: %w", c.Unit, err)
		return c, nil
	}
	return parseSiteClient(merged, false), nil
}

// unitVariables returns the assignments of a unit, followed by the lines of its environment files.
func unitVariables(ctx context.Context, on host.Host, name string) ([]string, error) {
	facts, err := on.Look(ctx, host.Question{Units: []string{name}})
	unit := facts.Units[name]
	if err != nil || len(unit.EnvFiles) == 0 {
		return unit.Env, err
	}
	facts, err = on.Look(ctx, host.Question{Files: unit.EnvFiles})
	env := unit.Env
	for _, file := range unit.EnvFiles {
		for line := range strings.Lines(string(facts.Files[file].Content)) {
			variable, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			env = append(env, variable+"="+strings.Trim(value, `"'`))
		}
	}
	return env, err
}

type yamlMapping map[string]yaml.Node

// settingsIn turns the variables with a prefix into settings. separator is between the words of a key.
func settingsIn(env []string, prefix, separator string) yamlMapping {
	settings := yamlMapping{}
	for _, assignment := range env {
		variable, value, _ := strings.Cut(assignment, "=")
		if key, isSetting := strings.CutPrefix(variable, prefix); isSetting && value != "" {
			key = strings.ReplaceAll(strings.ToLower(key), "_", separator)
			if key == "hosts" { // Patroni reads it as a list of YAML
				value = strings.NewReplacer("[", "", "]", "", "'", "", `"`, "").Replace(value)
			}
			settings[key] = yaml.Node{Kind: yaml.ScalarNode, Value: value}
		}
	}
	return settings
}

// patroniSettingsIn returns nothing for a login alone, which Patroni ignores.
func patroniSettingsIn(env []string) yamlMapping {
	settings := settingsIn(env, "PATRONI_ETCD3_", "_")
	for key := range settings {
		if key != "username" && key != "password" {
			return settings
		}
	}
	return nil
}

// mergeSettings puts settings into a section of a file, or into its top level if section is empty.
func mergeSettings(content []byte, section string, settings yamlMapping) ([]byte, error) {
	file := yamlMapping{}
	if err := yaml.Unmarshal(content, &file); err != nil {
		return nil, err
	}
	if section != "" {
		node, merged := file[section], yamlMapping{}
		if err := node.Decode(&merged); err != nil {
			return nil, err
		}
		maps.Copy(merged, settings)
		if err := node.Encode(merged); err != nil {
			return nil, err
		}
		settings = yamlMapping{section: node}
	}
	maps.Copy(file, settings)
	return yaml.Marshal(file)
}
