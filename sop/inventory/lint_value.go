package inventory

import (
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

var (
	namePattern    = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
	unitPattern    = regexp.MustCompile(`^[A-Za-z0-9:_.@-]+\.service$`)
	sumPattern     = regexp.MustCompile(`^[0-9A-Fa-f]{64}$`)
	versionPattern = regexp.MustCompile(`^v?[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$`)
)

// checkValue checks one value against the requirements of its variable.
func (l *linter) checkValue(x variable, k Variable) {
	at, s := x.at(), readScalar(x.value)
	said := func(level Level, what, fix string) {
		l.add(at, level, fmt.Sprintf("%s on %s %s", x.name, x.on, what), fix)
	}
	switch {
	case k.check == anotherBool:
		if b, ok := readBool(s.text); s.kind == text && ok && !s.loose {
			said(Warning, fmt.Sprintf("is text, %q", s.text), fmt.Sprintf("remove the quotes: %t", b))
		}
		return
	case k.check == aFileList:
		if _, ok := pathList(l.v.plain(x.value)); !ok && s.kind != null {
			said(Fault, "is not a list of absolute paths", "write it like [/etc/confd/confd.toml]")
		}
		return
	case k.check == aScopeList:
		if _, ok := scopePatterns(l.v.plain(x.value)); !ok && s.kind != null {
			said(Fault, "is not a list of names or patterns", "write it like [billing, \"test-*\"]")
		}
		return
	case k.check == aMap:
		if x.value.Kind != yaml.MappingNode && s.kind != null {
			said(Fault, "is not a map", "write one `key: value` for each setting")
		}
		return
	case k.Name == "pg_etcd_password", k.Name == "patroni_etcd_password", k.Name == "etcd_member_name" && s.kind == text && s.text == "":
		return
	case s.kind == other && s.note != "" && k.check == aSecret:
		said(Fault, "is too large a number", "put it in quotes")
		return
	case s.kind == other && s.note != "":
		said(Fault, fmt.Sprintf("is %s: %s", s.text, s.note), "write a smaller one")
		return
	case s.kind == other:
		said(Fault, "is not a single value", "write one value")
		return
	case s.kind == null:
		if k.check == aSeq {
			said(Fault, "is empty", "set it to a whole number")
		} else if k.check == aBool {
			said(Fault, "is empty", "write true or false")
		} else if k.Default != "" {
			said(Warning, "is empty, so "+k.Default+" is used", "write a value or remove the line")
		}
		return
	}
	if s.note != "" && k.check != aSecret && k.check != aText {
		said(Note, "is written in an unusual way: "+s.note, "write it as a plain decimal")
	}
	switch k.check {
	case aBool:
		if _, ok := looseBool(s.text); !ok || k.Name != "ansible_become" {
			l.checkBoolean(said, s)
		}
	case aSeq:
		n, ok := number(s)
		switch {
		case !ok:
			said(Fault, fmt.Sprintf("is %s, not a whole number", s.text), "set it to a whole number")
		case n < 0:
			said(Fault, fmt.Sprintf("is %d, which is negative", n), "set it to a whole number from 0")
		case n > maxSeq:
			said(Fault, fmt.Sprintf("is %d, too large", n), "set it to a small number")
		case s.kind == text && !s.loose:
			said(Warning, fmt.Sprintf("is text, %q", s.text), "remove the quotes")
		}
	case aPort:
		if n, ok := number(s); !ok || n < 1 || n > 65535 {
			said(Fault, fmt.Sprintf("is %s, not a port", s.text), "set it to a number from 1 to 65535")
		}
	case aMillis:
		if n, ok := number(s); !ok || n < 1 || n > maxElection {
			said(Fault, fmt.Sprintf("is %s, not a time in ms", s.text), fmt.Sprintf("set it to a number from 1 to %d", maxElection))
		}
	case aFactor:
		if n, ok := number(s); !ok || n < 1 || n > maxTimeoutFactor {
			said(Fault, fmt.Sprintf("is %s, not a valid factor", s.text), fmt.Sprintf("set it to a whole number from 1 to %d", maxTimeoutFactor))
		}
	case aSize:
		switch n, ok := number(s); {
		case !ok || n < 1:
			said(Fault, fmt.Sprintf("is %s, not a size in bytes", s.text), "set it to a whole number, such as 8589934592")
		case n > defaultQuota:
			said(Note, fmt.Sprintf("is %d, more than etcd's suggested maximum of 8 GiB", n), "")
		}
	case aPath:
		isDefault := s.text == "" && k.Default == ""
		if fault := pathFault(s.text); fault != "" && !isDefault {
			said(Fault, fmt.Sprintf("is %q: %s", s.text, fault), "use a directory that only etcd uses, such as "+defaultDataDir)
		}
	case aName:
		if !namePattern.MatchString(s.text) {
			said(Fault, fmt.Sprintf("is %q, which cannot be part of a file name", s.text), "use letters, digits, dot, dash, underscore")
		}
	case aVersion:
		if !versionPattern.MatchString(s.text) {
			said(Fault, fmt.Sprintf("is %s, not a full version", s.text), "write all three numbers, such as 3.6.4")
		}
	case aValidity:
		if _, err := parseValidity(s.text); err != nil {
			said(Fault, "is not a duration: "+err.Error(), "write one such as "+defaultValidity)
		}
	case aState:
		if s.text != "new" && s.text != "existing" {
			said(Warning, fmt.Sprintf("is %q, neither new nor existing", s.text), "remove the line")
		}
	case aSecret:
		if k.Name == "etcd_root_password" {
			l.checkRootPassword(said, x, s)
		}
	case anAddress:
		if _, err := netip.ParseAddr(s.text); err != nil {
			said(Warning, fmt.Sprintf("is %q, not an IP", s.text), "Pigsty requires the IP")
		}
	case aUnit:
		if !unitPattern.MatchString(s.text) {
			said(Fault, fmt.Sprintf("is %q, not the name of a service", s.text), "write a name such as etcd.service")
		}
	case aForm:
		if s.text != "yaml" && s.text != "env" && s.text != "flags" {
			said(Fault, fmt.Sprintf("is %q", s.text), "write yaml, env or flags")
		}
	case aScheme:
		switch s.text {
		case "https":
		case "http":
			said(Warning, "is http: anyone who can reach the ports can read and write all keys, and join the cluster", "use TLS")
		default:
			said(Fault, fmt.Sprintf("is %q", s.text), "write https or http")
		}
	case aSum:
		if !sumPattern.MatchString(s.text) {
			said(Fault, "is not a sha256 checksum", "write the 64 hexadecimal digits that sha256sum prints")
		}
	case anyFile:
		if !path.IsAbs(s.text) || path.Clean(s.text) != s.text || strings.ContainsAny(s.text, "\x00\n\r") {
			said(Fault, fmt.Sprintf("is %q, not a plain absolute path", s.text), "write a path such as "+k.Default)
		}
	case anAccess:
		if !slices.Contains([]string{"ssh", "smart", "ansible.builtin.ssh", "local", "ansible.builtin.local"}, s.text) {
			said(Fault, fmt.Sprintf("is %q, which is not supported", s.text), "use ssh or local")
		}
	case aMethod:
		if !isSudo(s.text) {
			said(Fault, fmt.Sprintf("is %q, which is not supported", s.text), "use sudo")
		}
	}
}

func (l *linter) checkBoolean(said func(Level, string, string), s scalar) {
	if s.kind == boolean {
		return
	}
	if b, ok := looseBool(s.text); ok && s.loose {
		if !b {
			said(Warning, fmt.Sprintf("is text, %q: etcdrill reads it as false, and older Pigsty playbooks as true", s.text), "write False")
		}
		return
	}
	if b, ok := readBool(s.text); ok && s.kind == text {
		said(Fault, fmt.Sprintf("is text, %q, and Pigsty's playbooks treat any text as true", s.text),
			fmt.Sprintf("remove the quotes: %t", b))
		return
	}
	said(Fault, fmt.Sprintf("is %s, not a boolean", s.text), "write true or false")
}

func (l *linter) checkRootPassword(said func(Level, string, string), x variable, s scalar) {
	if s.text == "Etcd.Root" {
		said(Warning, "is the default that Pigsty publishes", "choose one of your own")
	}
	if x.on != "all.vars" && !l.isSetOnAll(x) {
		said(Warning, "is not in all.vars, where Pigsty's PostgreSQL roles read it", "set it in all.vars")
	}
}

// isSetOnAll reports whether all.vars holds the same value under the same name.
func (l *linter) isSetOnAll(x variable) bool {
	return l.v.groupVars("all").text(x.name, "") == readScalar(x.value).text
}
