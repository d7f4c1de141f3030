package guard

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// TLSFilesHaveOneUse requires that replacing some TLS files on a host breaks nothing else that
// the member uses. A file with two uses is usually a mistyped path, which a new file does not repair.
func TLSFilesHaveOneUse(name string, files ...string) plan.Safeguard {
	return plan.Check(safeguard.TLSPaths, func(v view.View) error {
		values, dir := settings.Values{}, v.SettingsReaderOn(name).Start().Dir
		for _, use := range tlsUses() {
			values[use.setting] = member.Absolute(dir, view.InstallationOn(v, name).Next.Values[use.setting])
		}
		for _, file := range files {
			if conflict := conflictingUses(values, file); conflict != "" {
				return &plan.Refusal{
					Host:   name,
					Found:  conflict,
					Needed: "TLS files that can be replaced without breaking another setting",
					Hint:   advice.Say("compare these paths with another member's, and correct the wrong one by hand"),
				}
			}
		}
		return nil
	})
}

// A tlsUse is a setting that names a TLS file, with the setting for the other half of its pair.
type tlsUse struct{ kind, setting, partner string }

func tlsUses() []tlsUse {
	uses := []tlsUse{{kind: "CA", setting: "trusted-ca-file"}, {kind: "CA", setting: "peer-trusted-ca-file"}}
	for _, role := range append(slices.Clip(view.SeparateRoles), view.ServerRole) {
		cert, key := role.SettingNames()
		uses = append(uses, tlsUse{"certificate", cert, key}, tlsUse{"key", key, cert})
	}
	return uses
}

// conflictingUses describes two settings that need different contents in a file, or returns "".
func conflictingUses(values settings.Values, file string) string {
	uses := slices.DeleteFunc(tlsUses(), func(u tlsUse) bool { return values[u.setting] != file })
	for i, a := range uses {
		for _, b := range uses[:i] {
			switch {
			case a.kind != b.kind:
				return fmt.Sprintf("%s is the %s in %s, and also the %s in %s",
					file, b.kind, b.setting, a.kind, a.setting)
			case values[a.partner] != values[b.partner]:
				return fmt.Sprintf("%s is paired with %s in %s, and also with %s in %s",
					file, values[b.partner], b.partner, values[a.partner], a.partner)
			}
		}
	}
	return ""
}
