package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A row of the census that is not consistent is a finding, even if no other rule knows its cause.

func memberRowRule() Rule {
	return Rule{ID: "member-inconsistent", Severity: advice.SeverityError, evidence: memberEvidence,
		meaning: "A member's unit, data, entry in the member list and answer do not fit together.",
		Cause:   advice.UnknownCause()}
}

func instanceRowRule() Rule {
	return Rule{ID: "patroni-inconsistent", Severity: advice.SeverityError, evidence: clientEvidence,
		detect: func(v view.View) []advice.Finding {
			return append(patronisWithOtherStore(v), patronisWithOtherPrefix(v)...)
		},
		meaning: "A running Patroni's file and its key do not agree on which etcd it uses, " +
			"or its namespace or scope differs from that of its cluster.",
		Cause: advice.UnknownCause()}
}

func unexplainedMembers(v view.View, known []Diagnosed) (all []advice.Finding) {
	for _, r := range census.Members(v) {
		explains := func(d Diagnosed) bool {
			isFailure := d.Severity == advice.SeverityCritical || d.Severity == advice.SeverityError
			return isFailure && (d.Host == r.Host || d.Host == "" || !v.Linear)
		}
		if !r.IsConsistent() && !slices.ContainsFunc(known, explains) {
			all = append(all, advice.Finding{
				Host:     r.Host,
				Message:  "etcd on " + r.Host + " is not known to be a working member",
				Evidence: advice.SeenOn(r.Host, r.String()),
				Advice:   advice.Steps{advice.Say("Find out why these differ before you change the cluster.")},
			})
		}
	}
	return all
}

func patronisWithOtherStore(v view.View) (all []advice.Finding) {
	for _, r := range clientadvice.InstancesWith(v, census.OtherStore, census.PerhapsOtherStore) {
		f := advice.Finding{
			Host:     r.Host,
			Message:  "Patroni on " + r.Host + " keeps its key in this etcd, but " + r.Config.Path,
			Cause:    advice.KnownCause("Patroni stays with its etcd at a reload, and follows its file at the next start."),
			Evidence: advice.SeenOn(r.Host, r.String()),
			Advice: advice.Steps{advice.Say(clientadvice.TwoPrimariesHint + " Put this cluster's endpoints back into that file: " +
				strings.Join(v.VoterURLs(), ",") + ". To move etcd to other hosts, use migrate."),
				advice.Do(clientadvice.EditFile(r.Host, r.Config.Path)).Afterwards()},
		}
		if r.Conflict() == census.OtherStore {
			f.Message += " names " + r.Store.Text
		} else {
			f.Severity = advice.SeverityWarning
			f.Message += " has changed since its start, and names no member"
			f.Add("If the file names a proxy of this etcd, set use_proxies instead.")
		}
		all = append(all, f)
	}
	return all
}

// patronisWithOtherPrefix finds the instances that already use other keys than their cluster. unexplainedInstances
// has those whose file was only edited.
func patronisWithOtherPrefix(v view.View) (all []advice.Finding) {
	for _, r := range clientadvice.InstancesWith(v, census.NoConflict) {
		if r.PrefixDifference == "" || !r.Key.IsPresent() {
			continue
		}
		site := clientadvice.ClientsOf(v)
		c := site.WithFile(r.Host, r.Config.Path)
		f := advice.Finding{Host: r.Host, Client: c.Subject(), Message: r.PrefixDifference,
			Cause: advice.KnownCause("Instances with different keys do not see each other, " +
				"so each side can have a primary.")}
		f.Instruct("Find out which side has your data, and give the other side the same value. " +
			"An instance that changes sides loses the rows that only it has.")
		condition := "the file on " + r.Host + " was the wrong one, and you have corrected it and saved those rows"
		if c.Unit == "" {
			f.Add(site.RestartOf(c).Note)
		} else { // a pause would be written under the other side's keys
			f.Advise(advice.Do(site.StartCommand(c, host.Restart)).OnlyIf(condition))
		}
		all = append(all, f)
	}
	return all
}

func unexplainedInstances(v view.View, known []Diagnosed) (all []advice.Finding) {
	for _, r := range clientadvice.InstancesWith(v, census.NoKey) {
		explains := func(d Diagnosed) bool {
			return d.Severity != advice.SeverityInfo && d.Host == r.Host && d.Explains(safeguard.PostgresSound)
		}
		if slices.ContainsFunc(known, explains) {
			continue
		}
		f := advice.Finding{
			Host:     r.Host,
			Client:   advice.Client{Name: r.Config.Kind.Title(), File: r.Config.Path},
			Message:  "Patroni on " + r.Host + " runs and " + r.Config.Path + " names this etcd, but it has no key here",
			Evidence: advice.SeenOn(r.Host, r.String()),
			Advice:   advice.Steps{advice.Say("If etcd has just come back, wait for Patroni's next loop.")},
		}
		clientadvice.ClientsOf(v).AdviseMissingKey(&f)
		if r.PrefixDifference != "" {
			f.Message += " below " + r.Config.Prefix
			f.Evidence = advice.SeenOn(r.Host, r.PrefixDifference)
			f.Cause = advice.KnownCause("Its file names other keys than the rest of its cluster uses.")
		}
		all = append(all, f)
	}
	return all
}
