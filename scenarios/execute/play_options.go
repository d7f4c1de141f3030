package execute

import (
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// SetTurn makes a scenario wait for its turn after its set-up.
func SetTurn(spec *PlaySpec, turn Turn) { spec.turn = &turn }

// AsFallback returns the spec for a second run on a container lab, after the first has met a limit.
func AsFallback(spec PlaySpec, stand *rig.Stand, limit string) PlaySpec {
	spec.Stand, spec.limit, spec.turn = stand, limit, nil
	return spec
}
