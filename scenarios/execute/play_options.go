package execute

import (
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// AsFallback returns the spec for a second run on a container lab, after the first has met a limit.
func AsFallback(spec PlaySpec, stand *rig.Stand, limit string) PlaySpec {
	spec.Stand, spec.limit, spec.Turn = stand, limit, nil
	return spec
}
