package dcs

import (
	"encoding/json"
	"strings"
)

// In each loop, Patroni rewrites its member key if that differs from its own state. So a field that it does not know
// disappears as soon as it can write to etcd. Its report of when it has last seen etcd proves less: a Patroni that is
// locked out still reads from the cache of a watch that is open.

const markField = "etcdrill_check"

// MarkMemberKey returns the value of a member key with such a field. It is false for a value that is no JSON object.
func MarkMemberKey(value []byte) (string, bool) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(value, &fields) != nil || fields == nil {
		return "", false
	}
	fields[markField] = json.RawMessage("true")
	marked, err := json.Marshal(fields)
	return string(marked), err == nil
}

// IsMarked reports whether the value of a member key still has that field.
func IsMarked(value string) bool { return strings.Contains(value, `"`+markField+`"`) }
