package scenario

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// A Term is a NAME or a NAME=VALUE in the list "with" or "expect.checks" of a scenario file.
type Term struct {
	Name  string
	value parameter
	needs requirement
	apply func(s *Scenario, v faultValue)
	// valueIn returns the value that a scenario has, and whether it has the term. Checks have none.
	valueIn func(s *Scenario) (string, bool)
}

// A requirement is what else a scenario must have for a term. The zero value requires nothing.
type requirement struct {
	isMet  func(s *Scenario) bool
	advice string
}

func needsPostgres() requirement {
	return requirement{func(s *Scenario) bool { return s.Start.Postgres != nil }, "PostgreSQL; add postgres: true"}
}

func needsStaleClients() requirement {
	return requirement{func(s *Scenario) bool { return s.Start.Stale > 0 }, "stale-clients=1 under with"}
}

// NoPasswords is the term that keeps passwords out of a scenario that runs enableAuth.
const NoPasswords = "no-passwords"

// StartTerms are the terms of "with": special properties of the cluster at the start.
func StartTerms() []Term {
	builtIn := requirement{func(s *Scenario) bool { return s.IsPortable }, "the built-in cluster; add cluster: built-in"}
	infra := requirement{func(s *Scenario) bool { return s.Start.Infra }, "infra-host under with"}
	spare := requirement{func(s *Scenario) bool { return s.Start.Spares > 0 }, "a spare host; add cluster: {spares: 1}"}
	passwords := requirement{func(s *Scenario) bool { return s.Start.Users }, "passwords under with"}
	builtInPostgres := requirement{
		func(s *Scenario) bool { return s.IsPortable && s.Start.Postgres != nil && s.Start.Layout == "" },
		"postgres and cluster, and no layout",
	}
	return []Term{
		flagTerm("passwords", requirement{}, func(s *Scenario) *bool { return &s.Start.Users }),
		{
			Name:    NoPasswords,
			apply:   func(s *Scenario, _ faultValue) { s.Start.Users = false },
			valueIn: func(s *Scenario) (string, bool) { return "", !s.Start.Users && enablesAuth(*s) },
		},
		flagTerm("second-admin", passwords, func(s *Scenario) *bool { return &s.Start.Deputy }),
		countTerm("unused-mib", requirement{}, func(s *Scenario) *int { return &s.Start.Waste }),
		flagTerm("infra-host", builtIn, func(s *Scenario) *bool { return &s.Start.Infra }),
		countTerm("stale-clients", infra, func(s *Scenario) *int { return &s.Start.Stale }),
		flagTerm("stale-lease", needsStaleClients(), func(s *Scenario) *bool { return &s.Start.Hold }),
		flagTerm("synchronous-mode", needsPostgres(), func(s *Scenario) *bool { return &s.Postgres.Synchronous }),
		flagTerm("switchover", needsPostgres(), func(s *Scenario) *bool { return &s.Postgres.SwitchOverBefore }),
		flagTerm("patroni-paused", needsPostgres(), func(s *Scenario) *bool { return &s.Postgres.Pause }),
		flagTerm("no-patroni-login", needsPostgres(), func(s *Scenario) *bool { return &s.Postgres.WithoutLogin }),
		flagTerm("replaced-host", spare, func(s *Scenario) *bool { return &s.Postgres.ReplacesHost }),
		flagTerm("second-postgres", builtInPostgres, func(s *Scenario) *bool { return &s.Start.hasSynchronousCluster }),
	}
}

func enablesAuth(s Scenario) bool {
	return slices.ContainsFunc(Commands(s), func(c string) bool { return ProcedureOf(c).Name == "enableAuth" })
}

func flagTerm(name string, needs requirement, field func(*Scenario) *bool) Term {
	return Term{
		Name: name, needs: needs,
		apply:   func(s *Scenario, _ faultValue) { *field(s) = true },
		valueIn: func(s *Scenario) (string, bool) { return "", *field(s) },
	}
}

func countTerm(name string, needs requirement, field func(*Scenario) *int) Term {
	return Term{
		Name: name, needs: needs, value: number("1"),
		apply:   func(s *Scenario, v faultValue) { *field(s) = v.number },
		valueIn: func(s *Scenario) (string, bool) { return strconv.Itoa(*field(s)), *field(s) != 0 },
	}
}

// CheckTerms are the terms of "expect.checks": the built-in checks that run only if a scenario names them.
func CheckTerms() []Term {
	host := parameter{form: addressValue, shown: "HOST"}
	layout := requirement{func(s *Scenario) bool { return s.Start.Layout != "" }, "a layout"}
	formerDataKept := func(ctx context.Context, ev *judge.Evidence) error { return ev.CheckDataSetAside(ctx, ev.Members) }
	return []Term{
		plainCheck(judge.NewInspection("no-alarm", judge.NoAlarm), requirement{}),
		checkWith("keeps", number("10"), func(v faultValue) judge.Inspection { return judge.KeepsKeys(int64(v.number)) }),
		checkWith("runs", identifier("VERSION"), func(v faultValue) judge.Inspection { return judge.AllRunVersion(v.word) }),
		plainCheck(judge.AuthEnabled(), requirement{}),
		plainCheck(judge.AuthDisabled(), requirement{}),
		checkWith("stays-apart", host, func(v faultValue) judge.Inspection { return judge.StaysApart(v.word, false) }),
		checkWith("starts-and-stays-apart", host, func(v faultValue) judge.Inspection { return judge.StaysApart(v.word, true) }),
		checkWith("fresh-token", host, func(v faultValue) judge.Inspection { return judge.FreshToken(v.word) }),
		plainCheck(judge.LossAsReported(), requirement{}),
		plainCheck(judge.NewInspection("former-data-kept", formerDataKept), requirement{}),
		plainCheck(judge.NewInspection("like-siblings", judge.LikeSiblings), layout),
		plainCheck(judge.StaleClientsServed(true), needsStaleClients()),
		plainCheck(judge.StaleClientsServed(false), needsStaleClients()),
		flagTerm(rules.VIPFollowsCheck, needsPostgres(), func(s *Scenario) *bool { return &s.Postgres.SwitchOverAfter }),
		flagTerm(rules.NoRestartCheck, needsPostgres(), func(s *Scenario) *bool { return &s.PostgresLimits.NoRestart }),
	}
}

func plainCheck(i judge.Inspection, needs requirement) Term {
	t := checkWith(i.Name, parameter{}, func(faultValue) judge.Inspection { return i })
	t.needs = needs
	return t
}

func checkWith(name string, value parameter, build func(faultValue) judge.Inspection) Term {
	apply := func(s *Scenario, v faultValue) {
		s.Inspections = append(s.Inspections, build(v))
		s.NamedChecks = append(s.NamedChecks, termText(name, v.word))
	}
	return Term{Name: name, value: value, apply: apply}
}

func termText(name, value string) string { return strings.TrimSuffix(name+"="+value, "=") }

// ApplyTerm gives a scenario one of the known terms, and returns it.
func ApplyTerm(s *Scenario, known []Term, written string) (Term, error) {
	name, value, _ := strings.Cut(written, "=")
	var names []string
	for _, t := range known {
		names = append(names, t.Name)
	}
	i := slices.Index(names, name)
	if i < 0 {
		return Term{}, fmt.Errorf("%q is not known here; %s", name, wording.Suggest(name, names))
	}
	v, err := known[i].value.parse(name, value)
	if err != nil {
		return Term{}, err
	}
	known[i].apply(s, v)
	return known[i], nil
}

// CheckNeeds returns an error if the scenario lacks something that the term needs.
func (t Term) CheckNeeds(s *Scenario) error {
	if t.needs.isMet == nil || t.needs.isMet(s) {
		return nil
	}
	return fmt.Errorf("%s needs %s", t.Name, t.needs.advice)
}

// TermsIn returns those of the known terms that a scenario has, apart from NamedChecks.
func TermsIn(s Scenario, known []Term) (written []string) {
	for _, t := range known {
		if t.valueIn == nil {
			continue
		}
		if value, has := t.valueIn(&s); has {
			written = append(written, termText(t.Name, value))
		}
	}
	return written
}
