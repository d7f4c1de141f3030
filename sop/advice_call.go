package sop

import (
	"slices"
	"strings"
)

// A targetName is a target of etcdrill that advice can call.
type targetName string

const (
	targetAddMember      targetName = "addMember"
	targetAlarmDisarm    targetName = "alarm:disarm"
	targetCompact        targetName = "compact"
	targetCreateCluster  targetName = "createCluster"
	targetDefrag         targetName = "defrag"
	targetDestroyCluster targetName = "destroyCluster"
	targetEnableAuth     targetName = "enableAuth"
	targetForgetHost     targetName = "forgetHost"
	targetInventoryCheck targetName = "inventory:check"
	targetMigrate        targetName = "migrate"
	targetPurgeCluster   targetName = "purgeCluster"
	targetReloadConfig   targetName = "reloadConfig"
	targetRemoveMember   targetName = "removeMember"
	targetRepairMember   targetName = "repairMember"
	targetRestart        targetName = "restart"
	targetRestore        targetName = "restore"
	targetRotateCerts    targetName = "rotateCerts"
	targetSnapshot       targetName = "snapshot"
	targetStartMember    targetName = "startMember"
	targetStatus         targetName = "status"
	targetStopMember     targetName = "stopMember"
	targetUpgrade        targetName = "upgrade"
)

// A flagName is a flag of a target, without its dash.
type flagName string

const (
	flagAskBecomePass flagName = "askBecomePass"

	flagCA        flagName = "ca"
	flagClean     flagName = "clean"
	flagDowngrade flagName = "downgrade"
	flagFrom      flagName = "from"
	flagInventory flagName = "inventory"
	flagKeep      flagName = "keep"
	flagLeast     flagName = "least"
	flagOnly      flagName = "only"
	flagReason    flagName = "reason"
	flagRestart   flagName = "restart"
	flagSettings  flagName = "settings"
	flagSudo      flagName = "sudo"
	flagSurvivors flagName = "survivors"
	flagTunnel    flagName = "tunnel"
	flagVIPs      flagName = "vips"
	flagWaive     flagName = "waive"
)

// String returns the flag as it is typed.
func (f flagName) String() string { return "-" + string(f) }

// A callFlag is a flag as it is given in a call.
type callFlag struct {
	name     flagName // empty for a further word after a flag, which only parseCall makes
	value    string
	hasValue bool
}

// runTarget advises a call of etcdrill. Add flags with advice.with and advice.withValue.
func runTarget(target targetName, operands ...string) advice {
	return advice{target: target, operands: operands}
}

// checkAgain advises to run status once more.
func checkAgain() advice { return runTarget(targetStatus) }

// parseCall reads a call that the public API has as text: Plan.GiveUp.
func parseCall(words []string) (a advice) {
	for i, word := range words {
		text, isFlag := strings.CutPrefix(word, "-")
		name, value, hasValue := strings.Cut(text, "=")
		switch name := flagName(name); {
		case i == 0:
			a.target = targetName(word)
		case !isFlag && len(a.flags) == 0:
			a.operands = append(a.operands, word)
		case !isFlag:
			a.flags = append(a.flags, callFlag{value: word})
		case name == flagWaive && hasValue:
			a.waived = append(a.waived, strings.Split(value, ",")...)
		case name == flagReason && hasValue && len(a.waived) > 0 && i == len(words)-1:
			a.reason = value
		default:
			a.flags = append(a.flags, callFlag{name, value, hasValue})
		}
	}
	return a
}

// with adds a flag that has no value to a call.
func (a advice) with(name flagName) advice {
	a.flags = append(slices.Clip(a.flags), callFlag{name: name})
	return a
}

// withValue adds a flag and its value to a call.
func (a advice) withValue(name flagName, value string) advice {
	a.flags = append(slices.Clip(a.flags), callFlag{name, value, true})
	return a
}

// waiving adds waivers to a call, with the reason that they require.
func (a advice) waiving(reason string, names ...string) advice {
	if len(names) > 0 {
		a.waived, a.reason = slices.Concat(a.waived, names), reason
	}
	return a
}

func (a advice) isCall() bool { return a.target != "" }

// calls reports whether the advice is a call of one of these targets.
func (a advice) calls(targets ...targetName) bool { return slices.Contains(targets, a.target) }

// operand returns the first operand of a call, or "" if it has none.
func (a advice) operand() string {
	if len(a.operands) == 0 {
		return ""
	}
	return a.operands[0]
}

// hasArguments reports whether a call is more than its target.
func (a advice) hasArguments() bool { return len(a.operands)+len(a.flags)+len(a.waived) > 0 }

// flag returns the value of a flag of a call.
func (a advice) flag(name flagName) (value string, given bool) {
	for _, f := range a.flags {
		if f.name == name {
			return f.value, true
		}
	}
	return "", false
}

func (a advice) has(name flagName) bool {
	_, given := a.flag(name)
	return given
}

// title names a call in a sentence: its target and operands.
func (a advice) title() string {
	return strings.Join(append([]string{string(a.target)}, a.operands...), " ")
}

// words returns the command line of a call, without quotes.
func (a advice) words() []string {
	if len(a.waived) > 0 {
		a = a.withValue(flagWaive, strings.Join(a.waived, ","))
	}
	if a.reason != "" {
		a = a.withValue(flagReason, a.reason)
	}
	words := append([]string{string(a.target)}, a.operands...)
	for _, f := range a.flags {
		switch {
		case f.name == "":
			words = append(words, f.value)
		case f.hasValue:
			words = append(words, f.name.String()+"="+f.value)
		default:
			words = append(words, f.name.String())
		}
	}
	return words
}
