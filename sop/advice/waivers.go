package advice

import "slices"

// WaiversPerHost returns the waiver of a safeguard for each host.
func WaiversPerHost(safeguard string, names []string) []string {
	all := make([]string, len(names))
	for i, h := range names {
		all[i] = safeguard + ":" + h
	}
	return all
}

// WithWaivers adds waivers to a call, with the reason that they require.
func (a Command) WithWaivers(reason string, names ...string) Command {
	if len(names) > 0 {
		a.WaiversOf, a.reason = slices.Concat(a.WaiversOf, names), reason
	}
	return a
}
