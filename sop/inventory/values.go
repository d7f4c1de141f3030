package inventory

import (
	"strconv"

	"go.yaml.in/yaml/v3"
)

// scalar returns a usable value: one that is set, not encrypted, and resolved.
func (x values) scalar(name string) (scalar, bool) {
	y, ok := x.get(x.strongest(name))
	if !ok || y.unresolved != nil {
		return scalar{}, false
	}
	s := readScalar(y.value)
	return s, s.kind != null && s.kind != other
}

// value returns a resolved value as in Host.Vars, or nil if there is none.
func (x values) value(name string) any {
	if y, ok := x.get(x.strongest(name)); ok && y.unresolved == nil {
		return x.v.plain(y.value)
	}
	return nil
}

func (x values) text(name, otherwise string) string {
	if s, ok := x.scalar(name); ok && s.text != "" {
		return s.text
	}
	return otherwise
}

// dir returns a directory variable, or otherwise if that directory must not be modified.
func (x values) dir(name, otherwise string) string {
	p := x.text(name, otherwise)
	if pathFault(p) != "" {
		return otherwise
	}
	return p
}

// boolean returns a boolean variable. It returns otherwise if the variable is unset, and
// unclear if it is set but is not a boolean.
func (x values) boolean(name string, otherwise, unclear bool) bool {
	if _, ok := x.raw(name); !ok {
		return otherwise
	}
	s, _ := x.scalar(name)
	if b, ok := looseBool(s.text); s.kind == boolean || s.loose && ok {
		return b
	}
	return unclear
}

// flag returns a boolean that may be written in any form that Ansible accepts.
func (x values) flag(name string, otherwise bool) bool {
	if b, ok := looseBool(x.text(name, "")); ok {
		return b
	}
	return otherwise
}

func (x values) seq() (int, bool) {
	y, _ := x.get("etcd_seq")
	return seqOf(y.value)
}

func (x values) port(name string, otherwise int) int {
	return int(x.positive(name, int64(otherwise), 65535))
}

// positive returns the variable if it is a number from 1 to most, and the fallback otherwise.
// Quoted digits are accepted, because templates render them like a number.
func (x values) positive(name string, otherwise, most int64) int64 {
	if s, ok := x.scalar(name); ok {
		if n, ok := number(s); ok && n >= 1 && n <= most {
			return n
		}
	}
	return otherwise
}

// number parses an integer, quoted or not.
func number(s scalar) (int64, bool) {
	if s.kind == integer {
		return s.int, true
	}
	if s.kind == text && s.quoted {
		n, err := strconv.ParseInt(s.text, 10, 64)
		return n, err == nil
	}
	return 0, false
}

// seqOf parses an etcd_seq.
func seqOf(n *yaml.Node) (int, bool) {
	if n == nil {
		return 0, false
	}
	i, ok := number(readScalar(n))
	if !ok || i < 0 || i > maxSeq {
		return 0, false
	}
	return int(i), true
}
