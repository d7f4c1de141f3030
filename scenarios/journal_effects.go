package scenarios

import (
	"regexp"
	"strings"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/sop"
)

// recordsOf gives a journal as judges read it.
func recordsOf(journal []sop.Record) []check.Record {
	waived := regexp.MustCompile(`^waived (\S+):`)
	all := make([]check.Record, len(journal))
	for i, r := range journal {
		all[i] = check.Record{At: r.Time, Seq: r.Seq, Step: r.Step, Title: r.Title, Host: r.Host, State: check.RecordState(r.State), Act: r.Act, Detail: r.Detail}
		if w := waived.FindStringSubmatch(r.Detail); w != nil && r.State == sop.Warned {
			all[i].Waived = w[1]
		}
		if r.Act != "" {
			var host string
			if all[i].Effect, host = effectOf(r.Act); host != "" {
				all[i].Host = host
			}
		}
	}
	return all
}

// effectOf reads off the words of an act what it does to the cluster, and on
// which host.
func effectOf(act string) (check.Effect, string) {
	words, host, ok := cutLast(act, " on ")
	switch {
	case !ok:
		if h, learner := strings.CutSuffix(strings.TrimPrefix(act, "add "), " as learner"); learner {
			return check.AddsLearner, h
		}
		if strings.HasPrefix(act, "let the cluster go down to ") || act == "cancel the downgrade" {
			return check.TurnsVersion, ""
		}
		if strings.HasPrefix(act, "move the leadership ") {
			return check.MovesLeader, ""
		}
		switch sop.AuthVerb(act) {
		case sop.DropRootUser:
			return check.DropsUser, ""
		case sop.AddRootUser, sop.GrantRoot:
			return check.MakesUser, ""
		}
		return check.Other, ""
	case strings.HasPrefix(words, "refresh the endpoints in "):
		return check.NamesMembers, host
	case words == "promote the learner":
		return check.Promotes, host
	case strings.HasPrefix(words, "remove member "):
		return check.RemovesMember, host
	case strings.HasSuffix(words, "/.removed-replay"): // a copy, made to be deleted
		return check.Other, host
	case strings.HasPrefix(words, "set aside "), strings.HasPrefix(words, "delete what is in "):
		return check.TakesData, host
	case strings.HasPrefix(words, "systemctl stop ") && strings.Contains(words, "etcd"):
		return check.StopsMember, host
	case strings.HasPrefix(words, "systemctl start ") && strings.Contains(words, "etcd"):
		return check.StartsMember, host
	case strings.HasPrefix(words, "systemctl restart ") && strings.Contains(words, "etcd"):
		return check.RestartsMember, host
	}
	return check.Other, host
}

func cutLast(s, sep string) (before, after string, found bool) {
	i := strings.LastIndex(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}
