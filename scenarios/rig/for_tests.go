package rig

// BehindGate returns a spec whose containers are reached as on macOS, for tests.
func BehindGate(spec MachineSpec) MachineSpec {
	spec.gate = true
	return spec
}

// OnFakeLab returns a rig that can follow the members of a fake lab, for tests.
func OnFakeLab(r Rig) *Rig {
	r.followed = &followed{members: map[string]*knownMember{}}
	return &r
}
