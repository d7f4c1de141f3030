package step

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// etcdrill reloads or restarts one Patroni unit and one vip-manager unit on each host. The files
// of further instances, and those in etcd_client_files, are only edited.

// otherClientsUpdate returns the updates of those files, and warnings about the clients that
// the user has to attend to.
func otherClientsUpdate(v view.View, c plan.EndpointChange) (r EndpointUpdate) {
	for _, h := range v.Hosts {
		for _, client := range h.FoundClients {
			a := c.RefreshFor(h.Name, client)
			further := client != h.PatroniClient() && client != plan.VIPManagerClient(h)
			if !further && client.PID == 0 && h.Facts.Files[client.Path].Exists {
				continue
			}
			isFirstReader := plan.ClientReading(h, client.Path) == client
			if further && isFirstReader && r.include(v, a) {
				r.add(a.File, []string{h.Name}, refreshStep(a))
			}
			switch s, _ := plan.ListStatusOf(v, a); {
			case s == plan.ListAbsent && h.RunsClient(client):
				r.warnf(a, "%s runs on %s, but %s does not exist there; "+
					"if it uses this cluster, name its file in etcd_client_files",
					client.Kind, h.Name, client.Path)
			case s == plan.ListAbsent:
				r.warnf(a, "%s in etcd_client_files does not exist on %s", client.Path, h.Name)
			case s == plan.ListEditable && client.Kind != clients.Patroni && guard.EndpointsCurrent(a)(v) != nil:
				r.warnf(a, "%s on %s is updated, "+
					"but the program that reads it is not restarted; restart it afterwards",
					client.Path, h.Name)
			}
		}
	}
	r.warn(view.PatroniConf, "", view.UnreachableFormerHosts(v)...)
	return r
}

// ListsWithoutMember reports the clients whose lists have no current member. Such a client may
// use another cluster, so it is a warning only if it lists a removed member or shares a host
// with a member.
func ListsWithoutMember(v view.View) (all []advice.Finding) {
	if !v.Linear {
		return nil
	}
	var removed []string
	for name := range v.Admin.Removed {
		removed = append(removed, v.ClientURL(name))
	}
	elsewhere := sync.OnceValue(func() []string { return plan.OtherClusterURLs(v) })
	for _, h := range v.Hosts {
		for _, c := range h.FoundClients {
			endpoints := plan.ClientEndpoints(h, c)
			isListed := func(m view.Member) bool { return plan.ListsMember(v, endpoints, h.Name, m) }
			if len(endpoints) == 0 || slices.ContainsFunc(v.Members, isListed) || h.IsBehindProxy(c.Path) {
				continue
			}
			if slices.Contains(v.Admin.PendingUpdates, h.Name) || config.MeetsCluster(endpoints, elsewhere()) {
				continue
			}
			f := advice.Finding{Host: h.Name, Message: fmt.Sprintf("%s on %s lists no current member", c.Path, h.Name)}
			f.Client.File = c.Path
			if c.Kind != clients.Other { // in a file of unknown format, a password can look like an endpoint
				f.Message += ", only " + strings.Join(endpoints, ", ") + describeRoutes(h.RoutesOf(c.Path))
			}
			isIdle := h.Facts.Units[c.Unit].Enabled == "disabled" && !h.RunsClient(c) // it may have a sample file
			isService := (c.Unit != "" && !isIdle) || c == h.PatroniClient()
			isServiceOnMember := isService && plan.IsMemberHost(v, h.Name)
			switch s, _ := plan.ListStatusOf(v, plan.EndpointChange{}.RefreshFor(h.Name, c)); {
			case s == plan.ListEditable:
				f.Recommend(ReloadAdvice(v)...)
			case s == plan.ListForeign && !config.MeetsCluster(endpoints, removed) && !isServiceOnMember:
				f.Severity = advice.SeverityInfo
				fallthrough
			default:
				f.Instruct(fmt.Sprintf("If this client uses this cluster, "+
					"put one of %s in its list, or in that of its proxy.", strings.Join(v.VoterURLs(), ",")))
				f.Add("Then run %s", advice.ReloadConfig())
			}
			all = append(all, f)
		}
	}
	return all
}

// describeRoutes says what has come of the first request of a client that does not reach this cluster.
func describeRoutes(routes []view.Route) string {
	if len(routes) == 0 {
		return ""
	}
	switch r := routes[0]; {
	case r.Origin.Cluster != 0:
		return "; another cluster answers there: " + view.ID(r.Origin.Cluster)
	case r.Outcome == probe.Accepted:
		return "; the answer from there has no cluster ID"
	case r.Outcome == probe.NotChecked:
		return "; where that leads was not checked: " + r.Reason
	default:
		return "; a request to " + r.Address() + " fails: " + r.Reason
	}
}

// overrideHint says how to fix an override. The suggested list also has live members for a program
// that starts before the membership change.
func overrideHint(o plan.EndpointOverride, v view.View, a plan.Refresh) string {
	list := plan.WantedEndpoints(a, v)
	if plan.CountLiveVotersIn(v, list, nil) == 0 {
		list = append(list, v.VoterURLs()...)
	}
	text := fmt.Sprintf("remove %s from %s, so that %s takes effect", o.Name, o.Source, plan.RefreshPath(a))
	switch o.Name {
	case "PATRONI_ETCD3_HOSTS":
		for i, u := range list {
			list[i] = view.WithoutScheme(u)
		}
		fallthrough
	case "VIP_DCS_ENDPOINTS", "--dcs-endpoints":
		text += fmt.Sprintf(", or set %s=%s there", o.Name, strings.Join(list, ","))
	}
	if !strings.HasPrefix(o.Name, "PATRONI") {
		text += ", and restart vip-manager"
	}
	return text
}

// DescribeOverrides describes every client of this cluster that uses an override instead of the file
// that etcdrill updates.
func DescribeOverrides(v view.View) (all []advice.Note) {
	for _, a := range plan.FoundClientFiles(v.Hosts...) {
		if s, why := plan.ListStatusOf(v, a); s == plan.ListOverridden {
			text := fmt.Sprintf("endpoint list: %s is not changed: %v", plan.RefreshPath(a), why)
			if o, _ := plan.FindOverride(v.HostOrZero(a.Host), plan.RefreshPath(a)); !config.SameEndpoints(o.Endpoints, plan.WantedEndpoints(a, v)) {
				text += "; " + overrideHint(o, v, a)
			}
			all = append(all, advice.Note{Host: a.Host, Details: text})
		}
	}
	return all
}
