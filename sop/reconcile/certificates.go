package reconcile

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/view"
)

// certificateChange is for the certificates that lack an address of the members that stay. The commands that add
// a member or change its address issue their own.
func certificateChange(v view.View) Change {
	staying := stayingHosts(v)
	var found tally
	for _, name := range staying {
		if missing := missingNames(v, name, staying); len(missing) > 0 {
			found.add(name, Difference{Text: "not valid for " + strings.Join(missing, ", ")})
		}
	}
	if len(renumberedHosts(v)) > 0 {
		return Change{}
	}
	return newChange(Certificates, advice.Run(advice.TargetRotateCerts), found.differences(staying)...)
}

func missingNames(v view.View, host string, staying []string) (missing []string) {
	var ofMembers []string
	for _, name := range staying {
		ofMembers = append(ofMembers, v.AdvertisedAddresses(name)...)
	}
	for _, pair := range v.ManagedPairs(host) {
		cert := certs.Leaf(pair.CertOnHost(v))
		if cert == nil {
			continue
		}
		own, _ := pair.RequiredNamesAndUsages(v)
		shared := slices.DeleteFunc(view.SharedCertNames(pair, v), func(name string) bool { return !slices.Contains(ofMembers, name) })
		for _, name := range slices.Concat(own, shared) {
			if cert.VerifyHostname(name) != nil && !slices.Contains(missing, name) {
				missing = append(missing, name)
			}
		}
	}
	return missing
}
