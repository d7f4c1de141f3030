package reconcile

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Protections refuse the differences that apply never removes. None can be waived: each names its own command.
func Protections() []plan.Safeguard {
	return []plan.Safeguard{
		step.InventorySettingsValid(), schemeStays(), noDowngrade(), protectiveSettingsStay(), quotaFits(),
		passwordsAreKnown(), rootKeepsSecret(), auth.RootPasswordApplies(),
	}
}

func schemeStays() plan.Safeguard {
	return plan.Check(safeguard.InventorySettings, func(v view.View) error {
		for _, name := range stayingHosts(v) {
			if present, differs := view.OtherScheme(v, name); differs {
				return &plan.Refusal{
					Host:   name,
					Found:  "the member uses " + present + ", and the inventory does not; no command turns TLS on or off",
					Needed: "etcd_scheme: " + present,
					Hint:   advice.Say("correct etcd_scheme. To turn TLS on, follow docs/tasks/turn-on-tls.md"),
				}
			}
		}
		return nil
	})
}

func noDowngrade() plan.Safeguard {
	return plan.Check(safeguard.NotOlder, func(v view.View) error {
		if !isDowngrade(v) {
			return nil
		}
		_, newest := view.ReleaseRange(v)
		return &plan.Refusal{
			Found:  fmt.Sprintf("etcd_version is %s, and a member runs %s; apply never downgrades", v.Wanted.Version, newest),
			Needed: fmt.Sprintf("etcd_version %s or newer", newest),
			Hint:   advice.Say("the inventory may be old. To downgrade: %s", advice.Downgrade(v.Wanted.Version)),
		}
	})
}

func protectiveSettingsStay() plan.Safeguard {
	return plan.Check(safeguard.InventorySettings, func(v view.View) error {
		edits := settingEdits(v)
		at := slices.IndexFunc(edits, settingEdit.weakens)
		if at < 0 {
			return nil
		}
		e := edits[at]
		return &plan.Refusal{
			Host: e.host,
			Found: fmt.Sprintf("the inventory changes %s from %s to %s; apply never turns a protection off",
				e.key, cmp.Or(e.from, "unset"), cmp.Or(e.to, "unset")),
			Needed: "the member's value in " + plan.VariableOfSetting(v, e.key.Name),
			Hint:   advice.Say("the inventory may be old. To make that change: %s", advice.RollOut()),
		}
	})
}

// weakens reports whether an edit lets more clients or peers in, or ends a check of the data or of its size.
func (e settingEdit) weakens() bool {
	from, to := cmp.Or(e.from, e.key.Default), cmp.Or(e.to, e.key.Default)
	switch strings.TrimPrefix(strings.TrimPrefix(e.key.Name, "experimental-"), "peer-") {
	case "client-cert-auth", "strict-reconfig-check", "pre-vote", "initial-corrupt-check", "compact-hash-check-enabled":
		return e.key.Equal(to, "false")
	case "auto-tls", "skip-client-san-verification", "client-transport-security.skip-client-san-verification":
		return e.key.Equal(to, "true")
	case "trusted-ca-file", "crl-file", "client-crl-file", "cipher-suites", "cors", "host-whitelist", "corrupt-check-time",
		"cert-allowed-cn", "cert-allowed-hostname", "client-cert-allowed-hostname", "client-transport-security.allowed-cn":
		return e.key.Equal(to, e.key.Default)
	case "auto-compaction-retention":
		return strings.Trim(to, "0hms") == ""
	case "tls-min-version":
		return to < from
	case "bcrypt-cost":
		present, _ := strconv.Atoi(from) // InventorySettingsValid refuses any other text
		wanted, _ := strconv.Atoi(to)
		return wanted < present
	case "listen-client-http-urls":
		return strings.Contains(to, "http://") && !strings.Contains(from, "http://")
	case "feature-gates":
		isLostCheck := func(gate string) bool {
			return strings.HasSuffix(gate, "Check=true") && !slices.Contains(textfmt.Items(to), gate)
		}
		return slices.ContainsFunc(textfmt.Items(from), isLostCheck)
	}
	return false
}

// quotaFits refuses a smaller quota with which the cluster would soon reject all writes.
func quotaFits() plan.Safeguard {
	return plan.Check(safeguard.QuotaAfterRestart, func(v view.View) error {
		for _, e := range settingEdits(v) {
			quota, size := plan.QuotaIn(settings.Values{e.key.Name: e.to}), v.LookAt(e.host).DBSize
			if e.key.Name != plan.QuotaSetting || quota >= guard.QuotaOf(v, e.host) || !guard.IsNearQuota(size, quota) {
				continue
			}
			return &plan.Refusal{
				Host:   e.host,
				Found:  fmt.Sprintf("the inventory lowers the quota to %s, and the database has %s", textfmt.Bytes(quota), textfmt.Bytes(size)),
				Needed: "at most 80% of the quota in use",
				Hint: advice.Say("the inventory may be old. To free space first: %s, then %s",
					advice.Compact(), advice.Run(advice.TargetDefrag)),
			}
		}
		return nil
	})
}
