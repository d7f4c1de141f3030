package settings

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/tlsutil"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A Class says how a setting relates to the cluster.
type Class int

// The classes of settings.
const (
	Unknown     Class = iota // not a setting of etcd 3.5 to 3.7, which ignore it
	PerMember                // differs between members by design
	ClusterWide              // equal on all members, apart from the member's own address
	FirstStart               // read only while the data directory is empty
	Dangerous                // can lose data if a member starts with it
)

// A Type is the type of a setting's value.
type Type int

// The types of values.
const (
	Text Type = iota
	Bool
	Int
	Duration // nanoseconds in a file, "5s" in a flag
	List     // a sequence in a file, comma-separated in a flag
	URLs     // comma-separated in both
	File     // a path on the member's host
	raw      // JSON: the value of an unknown key in a file
)

// A Key describes one setting.
type Key struct {
	Name    string // of the flag, without dashes
	Class   Class
	Type    Type
	Default string

	path            string // in a file, with dots between levels; empty if equal to Name
	mayDiffer       bool
	flagOnly        bool
	fileOnly        bool
	wasExperimental bool // also known with the prefix "experimental-", until 3.6
}

// unknownInFile begins the name of an unknown key in a file. Such a key must not be
// mistaken for the flag of that name: client-cert-auth has no effect at the top level.
const unknownInFile = "."

// Keys returns all known settings.
func Keys() []Key {
	all := slices.Clone(table)
	for _, k := range table {
		if k.wasExperimental {
			k.Name, k.wasExperimental = "experimental-"+k.Name, false
			all = append(all, k)
		}
	}
	return all
}

// Lookup returns the setting with a name. Its class is Unknown if etcd has none.
func Lookup(name string) Key {
	if path, ok := strings.CutPrefix(name, unknownInFile); ok {
		return Key{Name: name, Type: raw, path: path, fileOnly: true}
	}
	plain, experimental := strings.CutPrefix(name, "experimental-")
	for _, k := range table {
		if k.Name == name || experimental && k.wasExperimental && k.Name == plain {
			k.Name = name
			return k
		}
	}
	return Key{Name: name, flagOnly: true}
}

// atPath returns the setting at a path in a file. Like etcd, it ignores case.
func atPath(path string) Key {
	for _, k := range table {
		if !k.flagOnly && strings.EqualFold(cmp.Or(k.path, k.Name), path) {
			return k
		}
	}
	if k := Lookup(strings.ToLower(path)); k.wasExperimental {
		return k
	}
	return Lookup(unknownInFile + path)
}

// MayDiffer reports whether members can differ in the setting without harm to each other or to clients.
// Such a setting affects only logs, metrics, traces, or how a member uses its own resources.
func (k Key) MayDiffer() bool { return k.mayDiffer }

// MayBeSetPerHost reports whether the inventory can give one member its own value. A longer election timeout
// only makes a member less likely to lead. Unless the inventory asks for it, it is probably a mistake.
func (k Key) MayBeSetPerHost() bool { return k.mayDiffer || k.Name == "election-timeout" }

// Path returns the keys that lead to the setting in a file; nil if it is only a flag.
func (k Key) Path() []string {
	if k.flagOnly {
		return nil
	}
	return strings.Split(cmp.Or(k.path, k.Name), ".")
}

// Variable returns the setting's environment variable; empty if it exists only in files.
func (k Key) Variable() string {
	if k.fileOnly {
		return ""
	}
	return "ETCD_" + strings.ToUpper(strings.ReplaceAll(k.Name, "-", "_"))
}

// String returns the name for messages, with the key in a file if that reads differently.
func (k Key) String() string {
	switch {
	case k.Type == raw:
		return k.path
	case k.path != "" && !strings.HasSuffix(k.path, "."+k.Name):
		return k.Name + " (" + k.path + ")"
	}
	return k.Name
}

// enumerations has the settings with which etcd exits unless they have one of a few values.
var enumerations = map[string][]string{
	"auto-compaction-mode":  {"periodic", "revision"},
	"initial-cluster-state": {"new", "existing"},
	"tls-min-version":       {"TLS1.2", "TLS1.3"},
	"tls-max-version":       {"TLS1.2", "TLS1.3"},
}

// Parse checks a value in flag syntax and returns its canonical spelling.
func (k Key) Parse(text string) (string, error) {
	if k.Name == "auto-compaction-retention" && text != "" {
		_, notNumber := strconv.Atoi(text)
		if _, err := time.ParseDuration(text); err != nil && notNumber != nil {
			return "", fmt.Errorf("%s must be a number or a duration such as 24h, not %q", k, text)
		}
	}
	if allowed := enumerations[k.Name]; allowed != nil && text != "" && !slices.Contains(allowed, text) {
		return "", fmt.Errorf("%s must be one of %s, not %q", k, strings.Join(allowed, ", "), text)
	}
	// etcd checks these only after it has opened its data, which a trial start does not.
	if kind, _, _ := strings.Cut(text, ","); k.Name == "auth-token" && !slices.Contains([]string{"", "simple", "jwt"}, kind) {
		return "", fmt.Errorf("%s must begin with simple or jwt, not %q", k, kind)
	}
	if k.Name == "cipher-suites" {
		for _, name := range textfmt.Items(text) {
			if _, known := tlsutil.GetCipherSuite(name); !known {
				return "", fmt.Errorf("%s has the unknown cipher suite %q", k, name)
			}
		}
	}
	switch k.Type {
	case Bool:
		b, err := strconv.ParseBool(text)
		if err != nil {
			return "", fmt.Errorf("%s must be true or false, not %q", k, text)
		}
		return strconv.FormatBool(b), nil
	case Int:
		n, err := strconv.ParseInt(text, 0, 64)
		if err != nil {
			return "", fmt.Errorf("%s must be a whole number, not %q", k, text)
		}
		return strconv.FormatInt(n, 10), nil
	case Duration:
		d, err := time.ParseDuration(text)
		if err != nil {
			return "", fmt.Errorf("%s must be a duration such as 5s, not %q", k, text)
		}
		return d.String(), nil
	case URLs:
		for _, item := range textfmt.Items(text) {
			if u, err := url.Parse(item); err != nil || !slices.Contains([]string{"http", "https", "unix", "unixs"}, u.Scheme) {
				return "", fmt.Errorf("%s must be a comma-separated list of URLs, not %q", k, text)
			}
		}
		fallthrough
	case List:
		return strings.Join(textfmt.Items(text), ","), nil
	}
	return text, nil
}

// parseValue is Parse for a value that was decoded from YAML.
func (k Key) parseValue(value any) (string, error) {
	if k.Type == raw {
		b, err := json.Marshal(value)
		return string(b), err
	}
	switch value := value.(type) {
	case []any:
		if k.Type != List && k.Type != URLs {
			break
		}
		var items []string
		for _, item := range value {
			items = append(items, fmt.Sprint(item))
		}
		return k.Parse(strings.Join(items, ","))
	case json.Number, int64:
		if k.Type == Duration {
			return k.Parse(fmt.Sprint(value) + "ns")
		}
		return k.Parse(fmt.Sprint(value))
	case float64:
		return k.Parse(strconv.FormatFloat(value, 'f', -1, 64))
	case string, bool:
		return k.Parse(fmt.Sprint(value))
	}
	return "", fmt.Errorf("%s must be a single plain value", k)
}

// YAML returns a canonical value as one line of YAML, in the type that etcd expects.
func (k Key) YAML(text string) string {
	switch k.Type {
	case Bool, Int, raw:
		return text
	case Duration:
		d, _ := time.ParseDuration(text) // it is canonical
		return strconv.FormatInt(int64(d), 10)
	case List:
		items := textfmt.Items(text)
		for i := range items {
			items[i] = strconv.Quote(items[i])
		}
		return "[" + strings.Join(items, ", ") + "]"
	}
	return strconv.Quote(text)
}

// Equal reports whether two canonical values mean the same. An empty value stands for
// the default, and the order of a list does not count.
func (k Key) Equal(a, b string) bool {
	a, b = cmp.Or(a, k.Default), cmp.Or(b, k.Default)
	if k.Type == List || k.Type == URLs {
		return slices.Equal(slices.Sorted(slices.Values(textfmt.Items(a))), slices.Sorted(slices.Values(textfmt.Items(b))))
	}
	return a == b
}

// Files returns the files that etcd reads because of a value.
func (k Key) Files(text string) []string {
	if k.Type == File && text != "" {
		return []string{text}
	}
	var files []string
	if k.Name == "auth-token" { // jwt,pub-key=FILE,priv-key=FILE,sign-method=RS256
		for _, option := range textfmt.Items(text) {
			if name, file, _ := strings.Cut(option, "="); name == "pub-key" || name == "priv-key" {
				files = append(files, file)
			}
		}
	}
	return files
}
