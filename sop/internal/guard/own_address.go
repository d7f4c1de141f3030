package guard

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

const reusePort = "socket-reuse-port"

// plannedListeners returns the addresses in a new member's configuration, and whether they may share a port.
func plannedListeners(v view.View, a plan.Install) (all []view.ListenAddress, sharePorts bool) {
	values := settings.Values{}
	if a.State == config.StateExisting { // of a YAML file, RenderedSettings has only the basic settings
		maps.Copy(values, plan.JoiningSettings(v, a.Host).Values)
	}
	maps.Copy(values, plan.RenderedSettings(plan.ConfigToInstall(v, a)))
	sharePorts = values[reusePort] == "true"
	delete(values, reusePort) // with it, ListenAddresses returns none
	return view.ListenAddresses(settings.Config{Values: values}), sharePorts
}

// CanListen refuses a host that lacks an address on which its new member would listen. BindTrial does not
// replace it: that needs etcd, and passes with ip_nonlocal_bind, although no packet for the address arrives.
func CanListen(v view.View, a plan.Install) []plan.Safeguard {
	listeners, _ := plannedListeners(v, a)
	for _, listener := range listeners {
		if !view.LacksAddress(v, a.Host, listener.URL) {
			continue
		}
		address := view.HostOfURL(listener.URL)
		refusal := plan.Refusal{
			Host: a.Host,
			Found: fmt.Sprintf("etcd would listen on %s, but no interface of the host has that address "+
				"(cannot assign requested address); the host has %s",
				address, strings.Join(v.HostOrZero(a.Host).Facts.Addrs, ", ")),
			Needed: "an address of the host itself in " + listener.Key,
			Hint: advice.Say("behind NAT, name the host by its private address, and set ansible_host: " + address +
				" for SSH; if this machine cannot reach the private address, add -tunnel"),
		}
		return []plan.Safeguard{refuseAddress(refusal)}
	}
	return nil
}

func refuseAddress(refusal plan.Refusal) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.OwnAddress, func(view.View) error { return &refusal }))
}

// BindTrial has etcd bind all addresses of a member that is to join, as peer URLs. etcd then exits at a
// client URL without a certificate, before it serves or writes anything.
func BindTrial(v view.View, name string) host.Trial {
	const withoutCert = "https://127.0.0.1:0"
	listeners, sharePorts := plannedListeners(v, plan.Install{Host: name, State: config.StateExisting})
	var urls []string
	for _, l := range listeners {
		urls = append(urls, "http://"+l.String())
	}
	slices.Sort(urls)
	args := []string{
		"--listen-peer-urls=" + strings.Join(slices.Compact(urls), ","),
		"--listen-client-urls=" + withoutCert,
		"--advertise-client-urls=" + withoutCert,
		"--data-dir=/proc/etcdrill", // at config.Nowhere, etcd exits before it binds
	}
	if sharePorts {
		args = append(args, "--"+reusePort+"=true")
	}
	return host.Trial{Program: v.LayoutOn(name).Binary, Args: args}
}

var listenError = regexp.MustCompile(`listen tcp[^"\n]*`)

// BindResult judges a BindTrial.
func BindResult(t host.Tried) TrialResult {
	switch {
	case strings.Contains(t.Said, "must be provided for client url"):
		return TrialResult{}
	case listenError.MatchString(t.Said):
		return TrialResult{Fault: view.FaultServing, Found: listenError.FindString(t.Said)}
	case exitedByItself(t):
		return TrialResult{Unchecked: fmt.Sprintf("the trial start ended with %q", exitReason(t).Line)}
	}
	return unfinished(t)
}

// FailedBind returns the safeguard that refuses a host whose BindTrial has failed.
func FailedBind(name string, failed TrialResult) plan.Safeguard {
	return refuseAddress(plan.Refusal{
		Host:   name,
		Found:  fmt.Sprintf("in a trial start, etcd cannot bind an address of the new member: %q", failed.Found),
		Needed: "a host on which etcd can listen as the other members do",
		Hint:   advice.Say("give the host that address, or free the port; then run the same command again"),
	})
}
