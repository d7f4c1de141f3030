package sop

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// DisarmAlarm disarms only the alarms whose cause is gone. Any other alarm would be raised
// again by the next write, or disarming it would hide a corrupt member.
type DisarmAlarm struct{}

// String implements Procedure.
func (p DisarmAlarm) String() string { return "alarm:disarm" }

func (p DisarmAlarm) traits() procedureTraits { return procedureTraits{ignoresClients: true} }

// Asks implements ScopeWidener: it needs the members' hashes to judge a CORRUPT alarm.
func (p DisarmAlarm) Asks(s *Scope) { s.Hash = true }

// Plan implements Procedure.
func (p DisarmAlarm) Plan(v View) (Plan, error) {
	if !v.Exists() {
		return Plan{}, v.nobody("to diagnose the cluster: status")
	}
	plan := Plan{
		Needs: []Safeguard{inventorySound(), notKubeadm(), mayAdminister(), quorate(), oneCluster(), sameCluster(), sameList(), everyVoterAnswers(), causeGone()},
		// A member that does not answer may have an alarm that no other member reports.
		Reached: []Safeguard{mayAdminister(), quorate()},
	}
	var steps []Step
	for _, a := range v.raised() {
		steps = append(steps, disarm(v, a))
	}
	if len(steps) > 0 {
		plan.Stages = []Stage{{"disarm", steps}}
	}
	return plan.ifOpen(v), nil
}

// disarm returns the step that disarms one alarm.
func disarm(v View, a Alarm) Step {
	return Step{ID: StepDisarmAlarm, Title: "disarm " + a.Kind, Host: v.hostOfID(a.Member), Act: ClearAlarm{a}, Until: isDisarmed(a), Patience: Electing, Etcd: true, Hash: true,
		Needs: []Safeguard{quorate(), oneCluster(), everyVoterAnswers(), causeGone()}}
}

// An Alarm is an alarm that a member has raised.
type Alarm struct {
	Member uint64 // zero if the member is unknown
	Kind   string // NOSPACE or CORRUPT
}

// raised returns the alarms that any member reports.
func (v View) raised() []Alarm {
	var all []Alarm
	for _, text := range v.Alarms() {
		if a := parseAlarm(text); !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// parseAlarm parses an alarm in the format of the Status response. The number of spaces varies
// between etcd versions, and fields that are zero are omitted.
func parseAlarm(text string) (a Alarm) {
	for _, word := range strings.Fields(text) {
		if id, ok := strings.CutPrefix(word, "memberID:"); ok {
			_, _ = fmt.Sscan(id, &a.Member) // etcd prints a valid number
		}
		if kind, ok := strings.CutPrefix(word, "alarm:"); ok {
			a.Kind = kind
		}
	}
	return a
}

func (v View) hostOfID(id uint64) string {
	m, _ := v.ByID(id)
	return v.HostOf(m)
}

func isDisarmed(a Alarm) Condition {
	return func(v View) error {
		if slices.Contains(v.raised(), a) {
			return fmt.Errorf("alarm %s of member %s is raised", a.Kind, ID(a.Member))
		}
		return nil
	}
}

// causeGone requires that the causes of all alarms are gone.
func causeGone() Safeguard {
	return Safeguard{Name: "alarm-cause", Show: "alarm:list",
		Holds: func(v View) error {
			for _, a := range v.raised() {
				if err := v.cause(a); err != nil {
					return err
				}
			}
			return nil
		}}
}

// cause returns the cause of an alarm, or nil if the cause is gone.
func (v View) cause(a Alarm) error {
	switch a.Kind {
	case "NOSPACE":
		return v.full()
	case "CORRUPT":
		return v.differing(a)
	}
	return &Refusal{Found: fmt.Sprintf("alarm %q is unknown to etcdrill", a.Kind), Needed: "a NOSPACE or CORRUPT alarm", Hint: "look the alarm up in etcd's release notes, " +
		"remove its cause, then run: etcdctl alarm disarm"}
}

// roomy is the largest fraction of its quota that a database may take when NOSPACE is
// disarmed. etcd counts the total size, not the size in use.
const roomy = 0.9

// full returns an error for the first database that is too close to its quota. Any such
// database would raise the alarm again.
func (v View) full() error {
	for _, m := range v.byHost() {
		l, h := v.LookOf(m.ID), v.HostOf(m)
		if !l.Answers() {
			continue // another safeguard reports this
		}
		quota := v.quotaOfMember(l)
		switch {
		case quota == 0:
			return &Refusal{Host: h, Found: fmt.Sprintf("the quota is unknown, and the database size is %s", Bytes(l.DBSize)), Needed: "a quota that can be read", Hint: "make " + h + " reachable over SSH; or, " +
				"if its database is well below its quota: etcdctl alarm disarm"}
		case float64(l.DBSize) <= roomy*float64(quota):
			continue
		case float64(l.DBUsed) <= roomy*float64(quota):
			return &Refusal{Host: h, Found: fmt.Sprintf("the database takes %s of the quota of %s, and %s of it is in use", Bytes(l.DBSize), Bytes(quota), Bytes(l.DBUsed)),
				Needed: fmt.Sprintf("at most %.0f %% of the quota", 100*roomy), Hint: "release the unused space: defrag -least=0; to free more, first run compact -keep=N"}
		}
		return &Refusal{Host: h, Found: fmt.Sprintf("%s of the quota of %s is in use", Bytes(l.DBUsed), Bytes(quota)),
			Needed: fmt.Sprintf("at most %.0f %% of the quota", 100*roomy), Hint: "run compact -keep=N, then defrag -least=0. If that is not enough, " +
				"delete keys, or raise etcd_quota_backend_bytes in the inventory and run reloadConfig -settings -restart"}
	}
	return nil
}

// quotaOfMember returns the quota that a member reports, or else the one in its configuration
// file. It returns zero if neither is known.
func (v View) quotaOfMember(l Look) int64 {
	if l.Quota > 0 {
		return l.Quota
	}
	return v.quotaOf(l.Host)
}

// differing returns the reason why a CORRUPT alarm must stay raised. The alarm is disarmed
// if all voters have the same hash at their newest revision, or if its member has been removed
// and the others have the same hash at the last compacted revision.
func (v View) differing(a Alarm) error {
	const which = "remove the corrupt member first. It is the one whose hash at the last compacted revision differs from the others': " +
		"etcdctl endpoint hashkv --cluster --rev=COMPACTED"
	if _, listed := v.ByID(a.Member); provedEqual(v) && (!listed || len(v.Voters()) > 1) {
		return nil
	}
	if a.Member == 0 {
		return &Refusal{Found: "the members have different data, and no majority has the same hash", Needed: "proof of which member is corrupt", Hint: which}
	}
	if m, ok := v.ByID(a.Member); ok {
		h := v.HostOf(m)
		return &Refusal{Host: h, Found: fmt.Sprintf("member %s has different data than the others and is still a member", ID(a.Member)), Needed: "a new member in its place, with a copy of the other members' data",
			Hint: fmt.Sprintf("%s. If it is this member: replaceMember %s NEW; without a spare host: removeMember %s, then addMember %s", which, h, h, h)}
	}
	members := v // a removed member still answers for about a second
	members.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l Look) bool {
		_, member := v.ByID(l.MemberID)
		return !member
	})
	if err := sameHash().Holds(members); err != nil {
		return err
	}
	var first *Look
	for _, m := range v.Voters() {
		l := v.LookOf(m.ID)
		if !l.Hashed || first != nil && (l.HashTo != first.HashTo || l.HashSince != first.HashSince) {
			return &Refusal{Host: v.HostOf(m), Found: "it is unknown whether this member has the same data as the others", Needed: "the same hash on all voters, at the same compacted revision",
				Hint: restartForHash}
		}
		first = &l
	}
	return nil
}

// restartForHash is the hint for members that hashed different ranges of revisions.
const restartForHash = "etcd cannot compact while this alarm is active. After a restart, members hash the same range of revisions: " +
	"restart those that have not been restarted, one at a time (systemctl restart etcd), then compare again: etcdctl endpoint hashkv --cluster"

// ClearAlarm disarms one alarm.
type ClearAlarm struct{ Alarm Alarm }

func (a ClearAlarm) String() string {
	return fmt.Sprintf("disarm %s of member %s", a.Alarm.Kind, ID(a.Alarm.Member))
}

// ByHand implements Act.
func (a ClearAlarm) ByHand(View) []string {
	return []string{"etcdctl alarm disarm   # disarms all alarms; etcdctl cannot disarm just one"}
}

func (s *Site) clearAlarm(ctx context.Context, a ClearAlarm, v View) (string, error) {
	c, err := s.voterFor(ctx, v, 0)
	if err != nil {
		return "", err
	}
	return "", c.Disarm(ctx, a.Alarm.Member, a.Alarm.Kind)
}

// An AlarmReport lists the alarms, whether their cause is gone, and the database sizes.
type AlarmReport struct {
	Alarms    []AlarmStatus `json:"alarms"`
	Databases []Database    `json:"databases"`
}

// An AlarmStatus is one alarm in an AlarmReport.
type AlarmStatus struct {
	Kind   string `json:"kind"`
	Member string `json:"member"`
	Host   string `json:"host,omitempty"`
	// Cause is why the alarm cannot be disarmed, and Remedy is what to do; both are empty
	// if it can be.
	Cause  string `json:"cause,omitempty"`
	On     string `json:"on,omitempty"` // the host on which the cause was found
	Remedy string `json:"remedy,omitempty"`
}

// A Database describes the size of a member's database.
type Database struct {
	Host    string `json:"host"`
	Size    int64  `json:"size"`
	Used    int64  `json:"used"`
	Quota   int64  `json:"quota,omitempty"` // zero if unknown
	Problem string `json:"problem,omitempty"`
}

// AlarmsOf summarizes the alarms in a View.
func AlarmsOf(v View) AlarmReport {
	r := AlarmReport{Alarms: []AlarmStatus{}}
	for _, a := range v.raised() {
		s := AlarmStatus{Kind: a.Kind, Member: ID(a.Member), Host: v.hostOfID(a.Member)}
		if why, ok := v.cause(a).(*Refusal); ok { //nolint:errorlint // cause does not wrap it
			s.Cause, s.On, s.Remedy = why.Found, why.Host, why.Hint
		}
		r.Alarms = append(r.Alarms, s)
	}
	for _, m := range v.Members {
		l := v.LookOf(m.ID)
		d := Database{Host: v.HostOf(m), Size: l.DBSize, Used: l.DBUsed, Quota: v.quotaOfMember(l)}
		if !l.Answers() {
			d = Database{Host: v.HostOf(m), Problem: short(l.Problem)}
		}
		r.Databases = append(r.Databases, d)
	}
	slices.SortFunc(r.Databases, func(a, b Database) int { return strings.Compare(a.Host, b.Host) })
	return r
}

// Text formats the report for the terminal.
func (r AlarmReport) Text() string {
	var b strings.Builder
	if len(r.Alarms) == 0 {
		b.WriteString("no alarm is raised\n")
	}
	for _, a := range r.Alarms {
		fmt.Fprintf(&b, "! %s, member %s %s\n", a.Kind, a.Member, a.Host)
		if a.Cause == "" {
			b.WriteString("  its cause is gone; to clear it: alarm:disarm\n")
			continue
		}
		b.WriteString(wrap("  cause:   ", "           ", strings.TrimSpace(a.On+" "+a.Cause)))
		b.WriteString(wrap("  instead: ", "           ", a.Remedy))
	}
	fmt.Fprintf(&b, "\n%-15s %10s %10s %10s\n", "HOST", "DB", "IN USE", "QUOTA")
	for _, d := range r.Databases {
		quota := Bytes(d.Quota)
		if d.Quota == 0 {
			quota = "?"
		}
		if d.Problem != "" {
			fmt.Fprintf(&b, "%-15s %s\n", d.Host, d.Problem)
			continue
		}
		fmt.Fprintf(&b, "%-15s %10s %10s %10s\n", d.Host, Bytes(d.Size), Bytes(d.Used), quota)
	}
	return b.String()
}
