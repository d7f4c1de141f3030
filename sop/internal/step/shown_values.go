package step

import (
	"strconv"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These are the values in the commands of the safeguards that are about clients.

// PatroniUnit is the unit of the Patroni on a refusal's host.
func PatroniUnit() show.Value {
	return show.Computed("patroni", func(v view.View, name string) string {
		return v.HostOrZero(name).PatroniClient().Unit
	})
}

// VIPManagerUnit is the unit of the vip-manager on a refusal's host.
func VIPManagerUnit() show.Value {
	return show.Computed(config.VIPManagerUnit, func(v view.View, name string) string {
		return plan.VIPManagerClient(v.HostOrZero(name)).Unit
	})
}

func vipManagerFile() show.Value {
	return show.Computed(config.VIPManagerPath, func(v view.View, name string) string {
		return plan.VIPManagerClient(v.HostOrZero(name)).Path
	})
}

// oldClientPort is the first port that a rollout closes on a refusal's host.
func oldClientPort() show.Value {
	return show.Computed("PORT", func(v view.View, name string) string {
		ports := oldClientPorts(v, name)
		if len(ports) == 0 {
			return ""
		}
		return strconv.Itoa(ports[0])
	})
}
