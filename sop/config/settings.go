package config

import (
	"fmt"
	"maps"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/internal/version"
)

// Nowhere is a data directory that cannot exist. An etcd that is started with it reads its
// whole configuration and exits before it changes anything.
const Nowhere = "/dev/null/etcdrill"

// keyRotation is the only option omitted from a trial start that takes no value.
const keyRotation = "enable-log-rotation"

// leftOut reports whether a member's setting is omitted from a trial start, which uses Nowhere
// as its data directory and writes no log file.
func leftOut(name string) bool {
	return name == keyDataDir || name == "log-outputs" || name == keyRotation
}

// RehearsedOptions returns a member's command-line options for a trial start, which only
// checks that etcd accepts them. The options that Rehearsed controls are removed, because etcd
// exits immediately if both an option and its variable are set.
func RehearsedOptions(options []string) []string {
	var all []string
	for i := 0; i < len(options); i++ {
		name, _, given := Option(options[i])
		switch {
		case !leftOut(name):
			all = append(all, options[i])
		case !given && name != keyRotation:
			i++ // skip the option's value
		}
	}
	return all
}

// Rehearsed converts a member's configuration for a trial start, which only checks that etcd
// accepts it. The result has no usable data directory and no log file. A configuration in the
// Env form is returned as separate variables in env.
func Rehearsed(form Form, content []byte) (file []byte, env []string, err error) {
	if form == Env {
		for _, a := range envEntries(content) {
			if name, is := settingOf(a.name); !is || !leftOut(name) {
				env = append(env, a.name+"="+a.value)
			}
		}
		return nil, append(env, variable(keyDataDir)+"="+Nowhere), nil
	}
	all := map[string]any{}
	if err := yaml.Unmarshal(content, &all); err != nil {
		return nil, nil, fmt.Errorf("read etcd.conf: %w", servicelog.MaskYAMLError(content, err))
	}
	maps.DeleteFunc(all, func(name string, _ any) bool { return leftOut(name) })
	all[keyDataDir] = Nowhere
	file, err = yaml.Marshal(all)
	return file, nil, err
}

// Gone returns the settings that a minor version of etcd removed since the previous one. Each
// maps to its replacement, or to "" if there is none. On the command line, such a setting
// makes etcd exit immediately. In a file or in the environment, it is silently ignored.
func Gone(minor string) map[string]string {
	row, ok := version.Etcd(minor).EtcdMinor()
	if !ok || row.Tested.Line() != minor {
		return nil
	}
	return maps.Clone(row.Removed)
}
