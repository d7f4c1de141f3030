package rig

// OnFakeLab returns a rig that can follow the members of a fake lab, for tests.
func OnFakeLab(r Rig) *Rig {
	r.followed = &followed{members: map[string]*knownMember{}}
	return &r
}
