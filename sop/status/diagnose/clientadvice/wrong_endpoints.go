package clientadvice

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PatronisWithWrongEndpoints returns the Patronis that run, reach no etcd, and list no member of a known one.
// No probe shows them, because a failed request does not say which cluster it was meant for.
func PatronisWithWrongEndpoints(v view.View) []census.Instance {
	rows := InstancesWith(v, census.NoConflict, census.NotListening)
	return slices.DeleteFunc(rows, func(r census.Instance) bool {
		if !r.Process.IsPresent() || !r.ListsUnknownMembers() {
			return true
		}
		hasLostEtcd := r.Answer.IsPresent() && ReportedLoss(v.HostOrZero(r.Host), r.Status, AccessFails) != ""
		failsHere := hasKeysHere(v, r) && (r.Answer.IsAbsent() || hasLostEtcd)
		return !failsHere && r.Conflict() != census.NotListening
	})
}

// hasKeysHere reports whether the cluster of an instance has used this etcd.
func hasKeysHere(v view.View, r census.Instance) bool {
	return r.Key.IsPresent() || view.PatroniKeysOf(v, r.Config.Prefix)["config"] != ""
}

// WrongEndpointsFinding is the finding for a Patroni that lists the endpoints of no member.
func (s SiteClients) WrongEndpointsFinding(r census.Instance) advice.Finding {
	c := s.WithFile(r.Host, r.Config.Path)
	f := advice.Finding{
		Host:   r.Host,
		Client: c.Subject(),
		Message: "Patroni on " + r.Host + " (" + c.Path + ") reaches no etcd, and lists no current member, only " +
			strings.Join(r.Config.Etcd.Endpoints, ", "),
		Cause: advice.KnownCause("The endpoints in Patroni's file do not lead to this etcd."),
	}
	var members []string
	for _, url := range s.view.VoterURLs() {
		members = append(members, view.WithoutScheme(url))
	}
	f.Instruct("Set " + c.Kind.SettingNames().Endpoints + " in " + c.Path + " to " + strings.Join(members, ",") +
		". A reload does not apply that. If the present endpoints are a proxy, repair the proxy instead.")
	restart := s.RestartOf(c)
	if hasKeysHere(s.view, r) {
		restart.follow(&f)
	} else {
		f.Severity = advice.SeverityWarning
		restart.Offer(&f, "this Patroni is meant to use this etcd, and its cluster has no leader in another")
	}
	return f
}
