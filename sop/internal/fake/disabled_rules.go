package fake

import (
	"reflect"
	"unsafe"

	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// DisableRules switches rules against data loss off, so that a test can show that each is needed. It
// writes a private field, because the product must have no function that does this.
func DisableRules(s *observe.Observer, rules view.DataRuleSet) {
	field := reflect.ValueOf(s).Elem().FieldByName("rulesOff")
	*(*view.DataRuleSet)(unsafe.Pointer(field.UnsafeAddr())) = rules
}
