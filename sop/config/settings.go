package config

import (
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Settings are the names of all settings in a member's configuration, as etcd's
// own options are called: "quota-backend-bytes". Those of YAML's sections are
// left out.
func Settings(form Form, content []byte) ([]string, error) {
	if form == Env {
		var names []string
		for _, a := range assignments(content) {
			if name, is := settingOf(a.name); is {
				names = append(names, name)
			}
		}
		return names, nil
	}
	var all map[string]any
	if err := yaml.Unmarshal(content, &all); err != nil {
		return nil, fmt.Errorf("read etcd.conf: %w", err)
	}
	return slices.Sorted(maps.Keys(all)), nil
}

// Nowhere is a data directory that there cannot be. An etcd that is started with
// it reads all of its configuration, and ends before it touches anything.
const Nowhere = "/dev/null/etcdrill"

// keyRotation is the one of etcd's options that a rehearsal leaves out which needs no
// value.
const keyRotation = "enable-log-rotation"

// leftOut reports whether a setting is not a member's own in a rehearsal: it has no data
// directory but Nowhere, and writes no log.
func leftOut(name string) bool {
	return name == keyDataDir || name == "log-outputs" || name == keyRotation
}

// RehearsedOptions are a member's options on the command line for an etcd that is only
// to say whether it takes them: without those that Rehearsed settles, for etcd ends at
// once where it finds an option and its variable.
func RehearsedOptions(options []string) []string {
	var all []string
	for i := 0; i < len(options); i++ {
		name, _, given := Option(options[i])
		switch {
		case !leftOut(name):
			all = append(all, options[i])
		case !given && name != keyRotation:
			i++ // its value is the next word
		}
	}
	return all
}

// Rehearsed makes a configuration of a member's own for an etcd that is only to
// say whether it takes it: without a data directory, and without a log of its
// own. In the form of variables they are given one by one.
func Rehearsed(form Form, content []byte) (file []byte, env []string, err error) {
	if form == Env {
		for _, a := range assignments(content) {
			if name, is := settingOf(a.name); !is || !leftOut(name) {
				env = append(env, a.name+"="+a.value)
			}
		}
		return nil, append(env, variable(keyDataDir)+"="+Nowhere), nil
	}
	all := map[string]any{}
	if err := yaml.Unmarshal(content, &all); err != nil {
		return nil, nil, fmt.Errorf("read etcd.conf: %w", err)
	}
	maps.DeleteFunc(all, func(name string, _ any) bool { return leftOut(name) })
	all[keyDataDir] = Nowhere
	file, err = yaml.Marshal(all)
	return file, nil, err
}

// Gone are the settings that an etcd of a minor version knows no more, of those
// that the one before it knew, each with what takes its place; empty for
// nothing. As an option on the command line each ends the process at once; in a
// file or in the environment it is passed over without a word.
func Gone(minor string) map[string]string {
	switch minor {
	case "3.6":
		return map[string]string{
			"enable-v2": "", "experimental-enable-v2v3": "",
			"proxy": "", "proxy-dial-timeout": "", "proxy-failure-wait": "", "proxy-read-timeout": "", "proxy-refresh-interval": "", "proxy-write-timeout": "",
		}
	case "3.7":
		gone := map[string]string{
			"discovery":       "discovery-endpoints, or nothing once the member has started",
			"discovery-proxy": "",
			"experimental-peer-skip-client-san-verification": "skip-client-san-verification under peer-transport-security; as a flag, --peer-skip-client-san-verification",
			"experimental-snapshot-catch-up-entries":         "snapshot-catchup-entries",
			"experimental-compact-hash-check-enabled":        "feature-gates: CompactHashCheck=true",
			"experimental-enable-lease-checkpoint":           "feature-gates: LeaseCheckpoint=true",
			"experimental-enable-lease-checkpoint-persist":   "feature-gates: LeaseCheckpointPersist=true",
			"experimental-initial-corrupt-check":             "feature-gates: InitialCorruptCheck=true",
			"experimental-stop-grpc-service-on-defrag":       "feature-gates: StopGRPCServiceOnDefrag=true",
			"experimental-txn-mode-write-with-shared-buffer": "feature-gates: TxnModeWriteWithSharedBuffer=true",
		}
		for _, name := range []string{
			"bootstrap-defrag-threshold-megabytes", "compact-hash-check-time", "compaction-batch-limit", "compaction-sleep-interval", "corrupt-check-time",
			"distributed-tracing-address", "distributed-tracing-instance-id", "distributed-tracing-sampling-rate", "distributed-tracing-service-name",
			"downgrade-check-time", "enable-distributed-tracing", "memory-mlock", "snapshot-catchup-entries",
			"warning-apply-duration", "warning-unary-request-duration", "watch-progress-notify-interval",
		} {
			gone["experimental-"+name] = name
		}
		return gone
	}
	return nil
}
