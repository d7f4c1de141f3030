package sop

import (
	"errors"
	"time"

	"github.com/etcdrill/etcdrill/sop/pki"
)

// An expired CA cannot be rotated, because no member accepts a connection. It gets a new
// certificate for its key, which repairMember then installs.

const (
	renewPhase Stride = "renew"
	renewCA    CAVerb = "renew the CA's certificate"
)

func caExpired(v View) bool {
	return v.layout(anyHost).TLS && len(v.Admin.Signer) > 0 && !v.Taken.Before(pki.NotAfter(v.Admin.Signer))
}

func caRenewable(v View) bool { return !v.Admin.External && pki.SelfIssued(v.Admin.Signer) }

const clientsNeedRenewedCA = "Copy the renewed files/pki/ca/ca.crt to the clients, and renew their expired certificates, before repairMember: " +
	"it restarts the members, which closes the connections that still work."

// renewalOfCA is the plan of rotateCerts -ca=renew. It changes only files/pki.
func renewalOfCA(v View, stamp string) (Plan, error) {
	switch {
	case len(v.Admin.Signer) == 0:
		return Plan{Reached: []Safeguard{sameCA()}}, nil
	case !caExpired(v):
		return Plan{Warnings: []string{"the CA has not expired; to replace it without an outage: rotateCerts -ca=trust"}}, nil
	case !caRenewable(v):
		return Plan{}, refuse("ca-key", "", "have its issuer renew it, and put the result in files/pki/ca/ca.crt", "the CA is not self-signed, or its key is not in files/pki")
	}
	renewed := func(v View) error {
		if caExpired(v) {
			return errors.New("the CA has expired")
		}
		return nil
	}
	return Plan{NoCluster: true, Needs: []Safeguard{inventorySound(), notKubeadm(), clocksAgree()}, Warnings: []string{clientsNeedRenewedCA},
		Stages: []Stage{{"renew the CA", []Step{{ID: StepMakeCA, Title: string(renewCA), Act: ChangeCA{Do: renewCA, Stamp: stamp}, Until: renewed}}}}}, nil
}

func expiredCA(v View) []finding {
	if !caExpired(v) || v.Exists() {
		return nil
	}
	f := finding{message: "the CA in files/pki expired at " + pki.NotAfter(v.Admin.Signer).UTC().Format(time.RFC3339), manual: clientsNeedRenewedCA}
	for _, h := range v.reachableNames() {
		if cert := serverPair(v, h).onHost(v); len(cert) > 0 && !v.ownCAInUse() {
			f.manual = "The members use another CA. Copy its files/pki from the admin host that replaced this one."
			return []finding{f}
		}
	}
	if !caRenewable(v) {
		f.manual = "Have its issuer renew it for the same key, and put the result in files/pki/ca/ca.crt. " + f.manual
		return []finding{f}
	}
	f.remedy = []advice{runTarget(targetRotateCerts).withValue(flagCA, string(renewPhase))}
	if members := v.statesWhere(func(s memberState) bool { return s.reachable && !s.dataLost() }); len(members) > 0 {
		f.remedy = append(f.remedy, runTarget(targetRepairMember, hostList(members)))
	}
	return []finding{f}
}
