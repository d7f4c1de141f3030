package rules

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// AdminCA stands for the admin host, which has no file with endpoints.
const AdminCA = "files/pki"

// A ClientTrial is what became of the connections of one client.
type ClientTrial struct {
	changes.File
	IsService bool
	GetsIn    bool   // at some member
	Lockout   string // why some member does not let it in
	Failure   error  // of some connection, if that is no lockout

	Unit        string
	Files       FileAccess
	IsUnparsed  bool
	ListsMember bool
	Expires     time.Time // of its certificate; zero if it has none
}

func (t ClientTrial) name() string { return "the client of " + t.Path + " on " + t.Host }

func (t ClientTrial) isLockedOut() bool { return t.Lockout != "" && !t.GetsIn }

func (t ClientTrial) text() wording.HostText {
	who, what := t.name(), "is locked out"
	if t.Path == AdminCA {
		who = "the admin host, with the CA in files/pki,"
	}
	if t.GetsIn {
		what = "is locked out of some members"
	}
	return wording.HostText{Host: t.Host, Text: fmt.Sprintf("%s %s: %s", who, what, t.Lockout)}
}

// A SiteAccess is how the site's clients fare at one time.
type SiteAccess struct {
	Trials      []ClientTrial
	URLs        map[string]string // the client URL of each member
	IsNewLogin  bool              // the members reject the login with which the run began
	UnreadHosts []string
}

// TrialOf returns the zero value if there was no such file.
func (a SiteAccess) TrialOf(file changes.File) (_ ClientTrial, found bool) {
	for _, t := range a.Trials {
		if t.File == file {
			return t, true
		}
	}
	return ClientTrial{}, false
}

// FileAccess says whether a client's user may read its files.
type FileAccess struct{ Config, TLS Denial }

// A Denial says why a file cannot be read. The zero value means that it can.
type Denial struct {
	Reason    string
	IsCertain bool // otherwise the lab could not find out
}

// ClientTrials are the trials of the site's clients before and after a command.
type ClientTrials struct {
	Before, After SiteAccess
	Deleted       []ClientTrial      // the services whose file is gone
	Logged        []wording.HostText // the lockouts that a running Patroni has logged
	Intended      changes.Intended
	Now           time.Time
}

// ClientsGetIn requires that the site's clients still get in. It is undecided if a service has got no answer.
func ClientsGetIn(c ClientTrials) (o Outcome) {
	after := c.After
	after.Trials = append(withUnreadableFiles(c.Before, c.After), c.Deleted...)
	warnings, harm := judgeClients(c.Before, after, c.Intended)
	for _, text := range warnings {
		o.warn(result.ClientsCheck, text)
	}
	if expiring := expiringServices(c); len(expiring) > 0 {
		o.warn("tls-expiring", strings.Join(wording.FoldHosts(expiring), "; "))
	}
	o.Untested = untestedClients(c.Before, after)
	o.Err = cmp.Or(harm, foldedError(c.Logged), UndecidedClient(c.Before, after))
	return o
}

// expiringServices names the services whose certificate now ends earlier, and within the margin of a
// member's certificate. status does not look at those.
func expiringServices(c ClientTrials) (found []wording.HostText) {
	const statusWarnsDays = 30
	limit := c.Now.AddDate(0, 0, MarginDays+statusWarnsDays)
	for _, t := range c.After.Trials {
		before, _ := c.Before.TrialOf(t.File)
		endsSoon := !t.Expires.IsZero() && t.Expires.Before(limit)
		endsEarlier := before.Expires.IsZero() || t.Expires.Before(before.Expires)
		if t.IsService && endsSoon && endsEarlier {
			text := fmt.Sprintf("the certificate of %s expires on %s", t.name(), t.Expires.UTC().Format(time.DateOnly))
			found = append(found, wording.HostText{Host: t.Host, Text: text})
		}
	}
	return found
}

// ServicesGetIn is the part of ClientsGetIn that applies to a rehearsal: no service that got in is locked out.
func ServicesGetIn(c ClientTrials) error {
	var lockouts []wording.HostText
	for _, t := range c.After.Trials {
		if b, _ := c.Before.TrialOf(t.File); t.IsService && b.GetsIn && t.isLockedOut() {
			lockouts = append(lockouts, t.text())
		}
	}
	return foldedError(lockouts)
}

// judgeClients fails if a service is locked out, or if no client can connect. A tool of the administrators that is
// locked out, and a client that only some members reject, are warnings.
func judgeClients(before, after SiteAccess, intended changes.Intended) (warnings []string, harm error) {
	trials := slices.DeleteFunc(slices.Clone(after.Trials), func(t ClientTrial) bool {
		b, _ := before.TrialOf(t.File)
		return b.isLockedOut() || (b.Lockout != "" && t.GetsIn) // it is no worse off
	})
	nobodyGetsIn := !slices.ContainsFunc(trials, func(t ClientTrial) bool { return t.GetsIn })
	var harmful, doubtful []wording.HostText
	for _, t := range trials {
		switch isNeeded := t.IsService || (nobodyGetsIn && t.Path != AdminCA); {
		case t.isLockedOut() && isNeeded:
			harmful = append(harmful, t.text())
		case t.Lockout != "":
			doubtful = append(doubtful, t.text())
		}
	}
	return wording.FoldHosts(doubtful), cmp.Or(foldedError(harmful), judgeUnknownClients(before, after, intended))
}

// judgeUnknownClients fails if clients need other endpoints or another login, and no file in the lab can show
// that they have got them.
func judgeUnknownClients(before, after SiteAccess, intended changes.Intended) error {
	hasService := slices.ContainsFunc(after.Trials, func(t ClientTrial) bool { return t.IsService })
	isLoginDeclared := slices.Contains(intended.Kinds, changes.Authentication)
	if after.IsNewLogin && !before.IsNewLogin && !hasService && !isLoginDeclared {
		return errors.New("authentication no longer accepts the login that the clients had, so they are locked out\n" +
			"if the clients are updated elsewhere, declare expect.changes: {authentication: true}")
	}
	var moved []string
	for name, url := range after.URLs {
		if was := before.URLs[name]; was != "" && was != url {
			moved = append(moved, url)
		}
	}
	hasList := slices.ContainsFunc(after.Trials, func(t ClientTrial) bool { return t.Path != AdminCA })
	if len(moved) == 0 || hasList || slices.Contains(intended.Kinds, changes.Endpoints) {
		return nil
	}
	slices.Sort(moved)
	return fmt.Errorf("etcd has moved to another client port or scheme (%s), and no client's file names it\n"+
		"if the clients are updated elsewhere, declare expect.changes: {endpoints: true}", strings.Join(moved, ", "))
}
