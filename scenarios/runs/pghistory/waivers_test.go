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

// acceptsWaiver reports whether the operator gives a waiver. It knows the history, and gives up only
// what is lost or worthless. If etcdrill needs more, the database does not recover.
func (o *operator) acceptsWaiver(waiver string) bool {
	switch i := o.instanceOfWaiver(waiver); {
	case i != nil:
		isBetter := func(other *instance) bool { return !o.isLost(other) && !other.wasStartedByHand() }
		isWorthless := i.wasStartedByHand() && slices.ContainsFunc(o.site.shop.instances, isBetter)
		return o.isLost(i) || isWorthless && !o.site.isExpectedBack(i)
	case waiver == leaderWaiver+":"+o.site.shop.name: // the position in the snapshot
		return o.site.victim != noHost && o.site.damage == olderData
	}
	return !strings.HasPrefix(waiver, leaderWaiver) && !strings.HasPrefix(waiver, listingWaiver)
}

func (o *operator) isLost(i *instance) bool {
	hasNoData := i.damage != "" && i.damage != olderData || i.impairment == wipeReplica
	return hasNoData && !o.site.isExpectedBack(i)
}

func (i *instance) wasStartedByHand() bool {
	return i.impairment == drill || i.impairment == startAlone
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
		if i := o.instanceOfWaiver(waiver); i != nil {
			o.oracle.abandoned = append(o.oracle.abandoned, i)
		}
		if isConfigWaiver(waiver) && o.site.everyCopyIsCurrent() {
			o.oracle.report(adviceRecovers, fmt.Errorf("it needs the waiver %s, although every Patroni has run", waiver))
		}
	}
}

// everyCopyIsCurrent reports whether each Patroni has seen every change to the dynamic configuration.
func (h history) everyCopyIsCurrent() bool {
	stopsPatroni := func(e event) bool {
		return slices.Contains([]event{stopReplica, wipeReplica, failover, drill, startAlone}, e)
	}
	return h.victim == noHost && !slices.ContainsFunc(h.events, stopsPatroni)
}

// followTagAdvice removes the tag nofailover if some output advises that. It reports whether it did.
func (o *operator) followTagAdvice(ctx context.Context, output string) (bool, error) {
	for _, i := range o.site.shop.instances {
		if i.impairment == noFailover && i.runsPatroni() && strings.Contains(output, "nofailover") {
			o.site.log.Printf("the operator removes the tag of %s", i.name)
			i.impairment = lagReplica // the ledger does not have its rows
			return true, i.setNoFailover(ctx, false)
		}
	}
	return false, nil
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
