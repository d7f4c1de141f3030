package view

// IsMemberHost reports whether the inventory's group or the member list has a host.
func (v View) IsMemberHost(name string) bool {
	_, isWanted := v.Wanted.Host(name)
	_, isListed := MemberOnHost(v, name)
	return isWanted || isListed
}
