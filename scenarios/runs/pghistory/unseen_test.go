package pghistory

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// During an outage, etcdrill may not see every instance: the inventory lacks its host, or that host is off.

type (
	// An omission says which of shop's hosts the inventory lacks.
	omission string
	// A bootDelay is how long after the beginning of the repair the host of the lagging replica boots.
	bootDelay string
)

const (
	allListed       omission = "no"
	replicaUnlisted omission = "replica"
	noneListed      omission = "all"

	staysOn bootDelay = "no"

	listingWaiver = "postgres-listed"

	unlistedIsNamed property = "etcdrill has not named a host that the inventory lacks"
)

var omissionWords = map[omission]string{
	replicaUnlisted: "The inventory lacks the host of the replica that lags, until etcdrill asks for it.",
	noneListed:      "The inventory lacks all hosts of shop, until etcdrill asks for them.",
}

func (d bootDelay) words() string {
	if d == staysOn {
		return ""
	}
	return fmt.Sprintf("The host of the replica that lags is off, and boots %s after the repair has begun.", d)
}

func (h *history) unseenDimensions() []dimension {
	return []dimension{
		oneOf("unlisted", &h.unlisted, allListed, replicaUnlisted, noneListed),
		oneOf("boots", &h.boots, staysOn, staysOn, "0s", "3s", "8s", "20s"),
	}
}

// drawUnseen has random numbers of its own, like drawSuspension.
func (h *history) drawUnseen(seed uint64) {
	drawValues(rand.New(rand.NewPCG(seed, 2)), h.unseenDimensions())
	if h.checkUnlisted() != nil {
		h.unlisted = allListed
	}
	if h.checkBoot() != nil {
		h.boots = staysOn
	}
}

func (h history) checkUnlisted() error {
	isFollowed := h.abandoned == notAbandoned && h.suspended == notSuspended
	if h.unlisted != allListed && (!h.hasLaggingOutage() || h.etcd != ownHost || !isFollowed) {
		return errors.New("the key unlisted needs an outage with a replica that lags, etcd=own, and no abandoned or suspended run")
	}
	return nil
}

func (h history) checkBoot() error {
	// An abandoned repair names every member, and the replica's host may be one of them.
	startsByHand := h.abandoned != notAbandoned && h.etcd != ownHost
	lacksQuorum := h.outage == lostQuorum || h.outage == blackout
	if h.boots != staysOn && (!h.hasLaggingOutage() || !lacksQuorum || startsByHand || h.suspended != notSuspended) {
		return errors.New("the key boots needs a lost quorum, a replica that lags, no suspended run, and etcd=own for an abandoned repair")
	}
	return nil
}

func (h history) hasLaggingOutage() bool {
	return h.outage != noOutage && slices.Contains(h.events, lagReplica)
}

func (s *site) laggingReplica() *instance {
	return s.shop.instances[slices.IndexFunc(s.shop.instances, func(i *instance) bool { return i.impairment == lagReplica })]
}

func (s *site) unlistedInstances() []*instance {
	switch s.unlisted {
	case replicaUnlisted:
		return []*instance{s.laggingReplica()}
	case noneListed:
		return s.shop.instances
	}
	return nil
}

// hideHosts switches a host off, and takes hosts out of the inventory.
func (s *site) hideHosts(ctx context.Context) error {
	if s.boots != staysOn {
		s.log.Print(s.boots.words())
		s.laggingReplica().silent = true
		if err := s.laggingReplica().Power(ctx, false); err != nil {
			return err
		}
	}
	if s.unlisted == allListed {
		return nil
	}
	s.log.Print(omissionWords[s.unlisted])
	file := s.lab.Info().Inventory
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	s.wholeInventory = content
	for _, i := range s.unlistedInstances() {
		content = regexp.MustCompile(`(?m)^ +`+regexp.QuoteMeta(i.Host())+`:.*\n`).ReplaceAll(content, nil)
	}
	// The admin host's records would remember the hosts.
	return errors.Join(os.WriteFile(file, content, 0o600), os.RemoveAll(s.stateDir()))
}

// listHostsIfAsked completes the inventory if some output of etcdrill asks for that, and reports whether it did.
func (o *operator) listHostsIfAsked(output string) (bool, error) {
	s := o.site
	isAsked := strings.Contains(output, listingWaiver) || strings.Contains(output, "postgres-unlisted")
	if s.wholeInventory == nil || !isAsked {
		return false, nil
	}
	// Under an alarm or a lockout, the keys with the addresses expire.
	if s.outage == lostQuorum || s.outage == blackout {
		for _, i := range s.unlistedInstances() {
			if !strings.Contains(output, i.Host()) {
				o.oracle.report(unlistedIsNamed, errors.New(i.Host()))
			}
		}
	}
	s.log.Print("the hosts are added to the inventory")
	content := s.wholeInventory
	s.wholeInventory = nil
	return true, os.WriteFile(s.lab.Info().Inventory, content, 0o600)
}

// bootReplica switches the host on after the history's delay, or at once when the operator is done.
func (o *operator) bootReplica(ctx, operating context.Context) error {
	if o.site.boots == staysOn {
		return nil
	}
	delay, err := time.ParseDuration(string(o.site.boots))
	if err != nil {
		return err
	}
	o.awaitAgeOfRepair(operating, delay)
	o.site.log.Print("the host of the replica boots")
	return o.site.laggingReplica().Power(ctx, true)
}

// awaitAgeOfRepair returns when the repair has begun that long ago, or when the context ends.
func (o *operator) awaitAgeOfRepair(ctx context.Context, age time.Duration) {
	_ = await(ctx, commandTimeout, func() error {
		if began := o.oracle.repairBegan.Load(); began == nil || time.Since(*began) < age {
			return errors.New("it is too early")
		}
		return nil
	})
}
