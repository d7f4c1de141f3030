package capture

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
)

var (
	aName      = regexp.MustCompile(`^[A-Za-z0-9_][\w.@-]*$`)
	aPath      = regexp.MustCompile(`^(/[\w.@+-]+)+$`)
	aVersion   = regexp.MustCompile(`^3\.\d{1,2}\.\d{1,3}(-(alpha|beta|rc)\.\d{1,2})?$`)
	aProcedure = regexp.MustCompile(`^[a-z][A-Za-z]*( [\w.:,=-]+)*$`)
	aWordList  = regexp.MustCompile(`^[A-Za-z0-9][\w.,=-]*$`)
	aListenURL = regexp.MustCompile(`^https?://(localhost|[\d.]+|\[[\da-fA-F:.]+\]|<(client-)?address>):\d{1,5}$`)
	kernelPath = regexp.MustCompile(`^/(proc|sys|dev)(/|$)`)
)

// checkText applies a rule to a text. A rule with "|" lists the valid values.
func checkText(rule, text string) error {
	var valid bool
	var expected string
	switch rule {
	case "name":
		valid, expected = aName.MatchString(text) && len(text) <= 200, "a name of letters, digits and . _ - @"
	case "host":
		valid, expected = checkText("name", text) == nil || checkText("address", text) == nil, "a host name or an IP address"
	case "address":
		a, err := netip.ParseAddr(text)
		valid, expected = err == nil && a.Zone() == "" && (a.IsGlobalUnicast() || a.IsLoopback()), "the IP address of a host"
	case "path":
		valid = aPath.MatchString(text) && len(text) <= 255 && path.Clean(text) == text && !kernelPath.MatchString(text)
		expected = `an absolute path of letters, digits and . _ - + @, without "..", outside /proc, /sys and /dev`
	case "version":
		valid, expected = aVersion.MatchString(text), "a version of etcd such as 3.6.4"
	case "procedure":
		valid, expected = aProcedure.MatchString(text) && len(text) <= 500, "a procedure and its hosts"
	case "sentence":
		valid, expected = len(text) <= 500 && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), "one line of up to 500 bytes"
	case "url":
		expected = "a URL such as https://10.0.0.1:2379"
		if u, err := url.Parse(text); err == nil {
			port, err := strconv.ParseUint(u.Port(), 10, 16)
			valid = err == nil && port > 0 && (text == "http://"+u.Host || text == "https://"+u.Host) && checkText("host", u.Hostname()) == nil
		}
	default:
		values := strings.Split(rule, "|")
		valid, expected = slices.Contains(values, text), "one of "+strings.Join(values, ", ")
	}
	if !valid {
		return errors.New("expected " + expected)
	}
	return nil
}

// textSettings are the settings that are text, and name no file, address or secret.
var textSettings = []string{
	"auto-compaction-mode", "auto-compaction-retention", "backend-bbolt-freelist-type", "cipher-suites", "tls-min-version", "tls-max-version",
	"log-level", "log-format", "logger", "metrics", "feature-gates", "v2-deprecation",
}

// checkSetting accepts the settings that have no effect outside a member's own host.
func checkSetting(name, value string) error {
	k := settings.Lookup(name)
	if k.Type == settings.URLs && k.Class == settings.ClusterWide {
		return checkListenURLs(value)
	}
	plain := k.Type == settings.Bool || k.Type == settings.Int || k.Type == settings.Duration || slices.Contains(textSettings, name)
	outside := strings.Contains(name, "tracing") || strings.Contains(name, "mlock") || name == "enable-log-rotation"
	if !plain || outside || k.Class != settings.ClusterWide && k.Class != settings.Dangerous {
		return errors.New("a capture cannot have this setting")
	}
	if !aWordList.MatchString(strings.TrimPrefix(value, "-")) {
		return errors.New("expected a number, a duration or a list of words")
	}
	_, err := k.Parse(value)
	return err
}

// checkListenURLs accepts the URLs on which a member listens. The inventory may have a placeholder for the host.
func checkListenURLs(value string) error {
	for _, item := range textfmt.Items(value) {
		if !aListenURL.MatchString(item) {
			return errors.New("expected URLs such as http://127.0.0.1:2381")
		}
	}
	return nil
}

// Restrict leaves out each value that Read would refuse, and notes its key in Unknown.
func (c *Capture) Restrict() {
	var left []string
	restrict(reflect.ValueOf(c).Elem(), "", "", &left)
	slices.Sort(left)
	for _, key := range slices.Compact(left) {
		c.Unknown = append(c.Unknown, LeftOut(key))
	}
}

// LeftOut returns the entry of Unknown for something that Restrict has left out.
func LeftOut(what string) string { return what + ": it is left out of the capture" }

func restrict(v reflect.Value, key, rule string, left *[]string) {
	switch x := v.Addr().Interface().(type) {
	case *Settings:
		maps.DeleteFunc(*x, func(name, value string) bool {
			refused := checkSetting(name, value) != nil
			if refused && settings.Lookup(name).Class != settings.Unknown {
				*left = append(*left, "the setting "+name)
			}
			return refused
		})
		return
	case *Group:
		x.restrict(left)
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			restrict(v.Elem(), key, rule, left)
		}
	case reflect.Struct:
		for name, f := range fieldsOf(v.Type()) {
			restrict(v.FieldByIndex(f.Index), name, f.Tag.Get("rule"), left)
		}
	case reflect.Slice:
		for i := v.Len() - 1; i >= 0; i-- {
			if restrict(v.Index(i), key, rule, left); v.Index(i).IsZero() {
				v.Set(reflect.AppendSlice(v.Slice(0, i), v.Slice(i+1, v.Len())))
			}
		}
	case reflect.String:
		if v.String() != "" && checkText(rule, v.String()) != nil {
			*left = append(*left, fmt.Sprintf("an unusual value of %s", key))
			v.SetZero()
		}
	}
}

// fieldsOf returns the fields of a struct by their keys in the file.
func fieldsOf(t reflect.Type) map[string]reflect.StructField {
	fields := map[string]reflect.StructField{}
	for _, f := range reflect.VisibleFields(t) {
		if key, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); key != "" {
			fields[key] = f
		}
	}
	return fields
}
