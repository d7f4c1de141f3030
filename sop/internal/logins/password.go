package logins

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
)

// maxPassword is the limit of bcrypt, in bytes. etcd rejects a longer password.
const maxPassword = 72

// CheckPassword refuses a password that etcd does not take, or that a client would read differently from its file.
// name says where it is.
func CheckPassword(name, password string) *plan.Refusal {
	var found string
	hint := "choose another one"
	switch {
	case strings.ContainsAny(password, "\r\n"): // the shell drops a final one when it reads etcd.pass
		found = "has a line break"
		hint = "a YAML block (|) and echo end a value with one: use quotes, or printf with ansible-vault"
	case len(password) > maxPassword:
		found = fmt.Sprintf("is longer than the %d bytes that etcd takes", maxPassword)
	case !utf8.ValidString(password):
		found = "is not UTF-8"
	case strings.ContainsFunc(password, unicode.IsControl):
		found = "has a control character"
	default:
		return nil
	}
	return &plan.Refusal{
		Safeguard: safeguard.PasswordUsable,
		Found:     name + " " + found,
		Needed:    fmt.Sprintf("one line of text, of at most %d bytes", maxPassword),
		Hint:      advice.Say(hint),
	}
}
