package ssh

import (
	"context"
	"os/exec"
	"regexp"
)

// forgetsKeys matches the option with which ssh keeps no host keys.
var forgetsKeys = regexp.MustCompile(`(?im)^(-o)?\s*UserKnownHostsFile[\s=]+"?(/dev/null|none)"?\s*$`)

// keepingHostKeys removes that option. It goes with StrictHostKeyChecking=no, which is ignored, so
// no host could be reached. The file that ssh is configured with applies instead.
func keepingHostKeys(args []string) (kept []string) {
	for _, arg := range args {
		switch {
		case !forgetsKeys.MatchString(arg):
			kept = append(kept, arg)
		case len(kept) > 0 && kept[len(kept)-1] == "-o":
			kept = kept[:len(kept)-1]
		}
	}
	return kept
}

// explainHostKey corrects the hint for an unknown host key if ssh's own configuration keeps no keys.
func (l *link) explainHostKey(ctx context.Context, u *Unreachable) *Unreachable {
	if !u.hasUnknownKey {
		return u
	}
	settings, err := exec.CommandContext(ctx, l.client.config.Program, append([]string{"-G"}, l.spec.target()...)...).Output()
	if err == nil && forgetsKeys.Match(settings) {
		u.advise("ssh's configuration sets UserKnownHostsFile to /dev/null, and etcdrill always checks host keys: remove that setting for this host, "+
			"or put -o UserKnownHostsFile=FILE into ansible_ssh_common_args; then compare the fingerprint and connect once by hand", l.spec.typed())
	}
	return u
}
