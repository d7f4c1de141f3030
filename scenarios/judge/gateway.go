package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/judge/gateway"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// HoldLease starts the client that uses the HTTP gateway, if the cluster's settings allow that.
func (ev *Evidence) HoldLease(ctx context.Context, endpoints func() []string) error {
	access, members, err := ev.gatewayAccess()
	if err == nil {
		ev.LeaseHolder, err = gateway.Hold(ctx, access, members, endpoints)
	}
	if errors.Is(err, gateway.ErrUnavailable) {
		ev.noGateway = notRun(err.Error())
	} else if err != nil {
		return fmt.Errorf("%w: hold a lease through the HTTP gateway: %w", rig.ErrInfrastructure, err)
	}
	return nil
}

// checkGateway judges what became of that client.
func (ev *Evidence) checkGateway(ctx context.Context) error {
	if ev.LeaseHolder == nil {
		return cmp.Or(ev.noGateway, "they need a load on the embedded lab")
	}
	if ev.Summary.Verdict == result.Violation { // do not wait a minute for a further reason
		var stop context.CancelFunc
		ctx, stop = ev.Meter.WithTimeout(ctx, 5*time.Second)
		defer stop()
	}
	var found gateway.Result
	access, members, err := ev.gatewayAccess()
	if err == nil {
		found, err = ev.LeaseHolder.Check(ctx, access, members)
	}
	if gateway.RejectsCommonName(found.Gateway) && ev.patroniLacksCommonName(ctx) {
		found.Gateway = nil
		ev.NoteUntested("the HTTP gateway with Patroni's certificate, which has no common name, unlike the lab's")
	}
	if err != nil {
		if ev.hasOtherFailure() {
			return clusterIsBroken
		}
		return rules.Undecided("no member could be asked: %v", err)
	}
	ev.recordHarm(result.LeaseCheck, found.Lease)
	ev.recordHarm(result.GatewayCheck, found.Gateway)
	if exempt := ev.LeaseHolder.Exempt(); len(exempt) > 0 {
		ev.NoteUntested("the HTTP gateway at " + wording.List(exempt) + ": it did not work at the start")
	}
	return nil
}

func (ev *Evidence) patroniLacksCommonName(ctx context.Context) bool {
	clients, _ := ev.siteClients(ctx)
	return ev.Rig.PatroniLacksCommonName(ctx, clients)
}

// gatewayAccess returns connections with the current CA and password, and the members' client URLs.
func (ev *Evidence) gatewayAccess() (access gateway.Access, members []string, err error) {
	for _, name := range ev.Members {
		url, err := ev.Rig.ClientURL(name)
		if err != nil {
			return access, nil, err
		}
		members = append(members, url)
	}
	access.Login = func() (user, password string) {
		if password = ev.Rig.RootPassword(); password != "" {
			user = rig.RootUser
		}
		return user, password
	}
	if access.Dial, err = ev.Rig.Dial(embedded.Client); err != nil {
		return access, nil, err
	}
	access.Connect, err = ev.Rig.HTTPConnector()
	return access, members, err
}
