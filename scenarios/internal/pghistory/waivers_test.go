package pghistory

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

const (
	// leaderWaiver gives up the data of a host.
	leaderWaiver = "postgres-leader"
	// configWaiver says that a person has checked Patroni's dynamic configuration.
	configWaiver = "postgres-config"
)

func waiversOf(command []string) []string { return waiversIn(strings.Join(command, " ")) }

func isConfigWaiver(waiver string) bool { return strings.HasPrefix(waiver, configWaiver) }

// acceptsWaiver reports whether the operator gives a waiver: any, except one that gives up a
// silent host which is expected back, or the data of whichever host.
func (o *operator) acceptsWaiver(waiver string) bool {
	i := o.instanceOfWaiver(waiver)
	expectedBack := i != nil && i.silent && o.site.fate == returns
	return !expectedBack && waiver != leaderWaiver
}

// prepareWaivers does what the waivers of a command promise.
func (o *operator) prepareWaivers(ctx context.Context, command []string) error {
	if !slices.ContainsFunc(waiversOf(command), isConfigWaiver) {
		return nil
	}
	o.site.log.Print("the operator checks the dynamic configuration")
	return o.site.shop.correctConfiguration(ctx)
}

// noteWaivers tells the oracle what a command that was not refused has given up.
func (o *operator) noteWaivers(command []string) {
	for _, waiver := range waiversOf(command) {
		switch i := o.instanceOfWaiver(waiver); {
		case isConfigWaiver(waiver) && o.site.silent == noHost:
			o.oracle.report(adviceRecovers, fmt.Errorf("it needs the waiver %s, although no host was silent", waiver))
		case i == nil:
		case i.silent:
			o.oracle.abandoned = i
		case i.wiped && o.site.silent == primaryHost: // nothing that is left shows which of the two led last
		default:
			o.oracle.report(adviceRecovers, fmt.Errorf("it needs the waiver %s, although that host is up", waiver))
		}
	}
}

// instanceOfWaiver returns the instance whose data a waiver gives up, or nil.
func (o *operator) instanceOfWaiver(waiver string) *instance {
	for _, i := range o.site.allInstances() {
		if waiver == leaderWaiver+":"+i.Host() {
			return i
		}
	}
	return nil
}
