package command

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/target"
)

// Quoted quotes words so that they can be pasted into a shell. In an option it quotes only
// the value.
func Quoted(words ...string) string {
	quoted := make([]string, len(words))
	for i, w := range words {
		if name, value, ok := strings.Cut(w, "="); ok && strings.HasPrefix(name, "-") && value != "" && ssh.Quote(name) == name {
			quoted[i] = name + "=" + ssh.Quote(value)
			continue
		}
		quoted[i] = ssh.Quote(w)
	}
	return strings.Join(quoted, " ")
}

// Lasting returns a command line in canonical form, without the flags that apply to one
// run only: -confirm, -expect, -notAfter, and -plan with its -sudo. Advice repeats that line and
// appends flags.
func Lasting(args []string) []string {
	words := ForMage(args, target.All())
	dryRun := Set(words, "plan")
	return slices.DeleteFunc(words, func(a string) bool {
		name, _, _ := strings.Cut(strings.ToLower(a), "=")
		return name == "-confirm" || name == "-expect" || name == "-notafter" || name == "-plan" || name == "-sudo" && dryRun
	})
}
