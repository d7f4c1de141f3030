package step

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An installer that copies one member's certificate to all does no harm if each certificate names every member.

// NameNewMembersIn returns the steps that add the missing members to the certificate on a host. The key
// stays, and nothing is restarted. It returns none if etcdrill cannot sign that certificate, if a renewal
// would install a supplied one, or if the rule for certificates would refuse it.
func NameNewMembersIn(v view.View, h string) []plan.Step {
	server := guard.ServerPair(v, h)
	isReadable := view.CheckReadableOn(v, h, server.Cert) == nil
	if isReadable && len(view.MissingSharedNames(server, v, server.CertOnHost(v))) == 0 {
		return nil
	}
	if unknown := unknownRenewal(v, server); unknown != nil {
		return unknown
	}
	if !isReadable {
		return nil
	}
	isSupplied := func(p view.KeyPair) bool {
		cert, _ := SuppliedCert(p, v)
		return cert != nil
	}
	issue, writes := RenewCerts(v, h, namesEveryMember)
	needs := []plan.Safeguard{guard.CASignedMember(), guard.CanSignLocally()}
	for _, write := range writes {
		needs = append(needs, CertSafeguards(write.Act, plan.KeepsCerts)...)
	}
	refuses := func(s plan.Safeguard) bool { return s.Holds(v) != nil }
	if slices.ContainsFunc(needs, refuses) || slices.ContainsFunc(v.ManagedPairs(h), isSupplied) {
		return nil
	}
	return append([]plan.Step{issue}, writes...)
}

// unknownRenewal returns placeholders if a certificate has to name all members, and only root can read it.
func unknownRenewal(v view.View, p view.KeyPair) []plan.Step {
	if len(view.SharedCertNames(p, v)) == 0 || !canSign(v) {
		return nil
	}
	return slices.Concat(
		plan.UnknownWithoutRoot(v, plan.StepIssueCert, "issue the certificate", p.Host, p.Cert, p.Key),
		plan.UnknownWithoutRoot(v, plan.StepWriteCert, "write "+p.Cert, p.Host, p.Cert, p.Key),
	)
}

func namesEveryMember(p view.KeyPair) plan.Condition {
	return func(v view.View) error {
		if err := p.CheckFiles(v); err != nil {
			return err
		}
		if missing := view.MissingSharedNames(p, v, LastRenewal(p, v).Cert); len(missing) > 0 {
			return fmt.Errorf("the certificate of %s does not name %s", p.Host, strings.Join(missing, ", "))
		}
		return nil
	}
}

// UnnamedMembers returns the addresses of some hosts that are missing from the certificate which h keeps, or
// gets from an external CA. One that etcdrill issues has them all.
func UnnamedMembers(v view.View, h string, hosts []string) []string {
	if !v.LayoutOn(h).TLS {
		return nil
	}
	server := guard.ServerPair(v, h)
	var cert []byte
	switch {
	case v.HasOwnTLSFiles(h), guard.PairIsKept(server, v) == nil:
		cert = server.CertOnHost(v)
	case v.Admin.External:
		cert = server.StoredCert(v)
	}
	var needed []string
	for _, name := range hosts {
		needed = append(needed, v.AdvertisedAddresses(name)...)
	}
	isLeaving := func(address string) bool { return !slices.Contains(needed, address) }
	return slices.DeleteFunc(view.MissingSharedNames(server, v, cert), isLeaving)
}
