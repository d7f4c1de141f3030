package auth

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// clientsHaveCredentials requires that every known client will be able to log in.
func clientsHaveCredentials() plan.Safeguard {
	return clientCredentials(func(v view.View) loginCheck {
		return func(c plan.ClientCredentials) error { return checkClientLogin(v, c) }
	})
}

// clientsCanGetCredentials requires that every known client will be able to log in, once the run has written
// the missing logins and created the users.
func clientsCanGetCredentials() plan.Safeguard {
	return clientCredentials(func(v view.View) loginCheck {
		byUser := loginsByUser(v)
		return func(c plan.ClientCredentials) error {
			if plan.LacksLogin(v, c) {
				if err := checkLoginCanBeWritten(v, c); err != nil {
					return err
				}
			}
			c = plan.PlannedLogin(v, c)
			if err := checkHasOneLogin(v, c); err != nil {
				return err
			}
			if !hasOwnUser(c) || logins.SharesRole(view.ReportedAuth(v), c.User) {
				if err := checkClientLogin(v, c); err != nil {
					return err
				}
			}
			return checkOnePassword(v, c, byUser[c.User])
		}
	})
}

// CanGiveLogins reports whether enableAuth can give every known client a login that works.
func CanGiveLogins(v view.View) bool {
	refuses := func(s plan.Safeguard) bool { return s.Holds(v) != nil }
	return !slices.ContainsFunc(loginSafeguards(v), refuses)
}

// loginSafeguards are what enableAuth requires of the clients.
func loginSafeguards(v view.View) []plan.Safeguard {
	_, newest := view.ReleaseRange(v)
	needs := []plan.Safeguard{clientsCanGetCredentials(), clientsCanLoadCredentials()}
	return append(needs, procedure.PatronisLogIn(v, plan.PlannedLogins(v), newest, true)...)
}

// checkHasOneLogin refuses to turn authentication on while a variable may give Patroni another login than was checked.
func checkHasOneLogin(v view.View, c plan.ClientCredentials) error {
	facts := v.HostOrZero(c.Host).Facts
	variable := c.Client.OtherLoginVariable(facts, c.User, c.Password)
	if variable == "" || authIsEnabled(v) == nil {
		return nil
	}
	if c.Client.Patroni(facts).HasOldLoginVariables(facts) { // the safeguard clients-told reports that
		return nil
	}
	return &plan.Refusal{
		Host:   c.Host,
		Found:  variable + " differs from the login in " + c.Path + ", and newer releases of Patroni let it override the file",
		Needed: "one login for each client",
		Hint:   advice.Say("remove the variable, and restart Patroni (on a primary, switch over first)"),
	}
}

// checkLoginCanBeWritten refuses a client without a login, unless the run can give it one.
func checkLoginCanBeWritten(v view.View, c plan.ClientCredentials) error {
	refusal := plan.Refusal{
		Host:   c.Host,
		Found:  c.Path + " has no user and password",
		Needed: "a client that logs in",
		Hint:   advice.Say(addLoginByHand),
	}
	if c.IsComplete() {
		refusal.Found = c.Path + " has an outdated password"
		refusal.Hint = advice.Say("put the password in " + plan.PasswordVariable(c.User) + " into the file, and restart the client")
	}
	h := v.HostOrZero(c.Host)
	_, unwritable := plan.WriteClientLogin{Host: c.Host, Path: c.Path}.Write(v)
	runs := h.RunsClient(c.Client) || c.Client.MainPID(h.Facts) != 0 // a process may outlive its unit
	switch {
	case runs && !step.CanLoadLogin(v, c):
		refusal.Found += ", and " + whyLoginCannotBeLoaded(c)
	case plan.WantedPassword(v, c) == "":
		refusal.Found += ", and " + varname.ClientPassword + " is not set for this host, or cannot be resolved"
		refusal.Hint = advice.Say("choose a password for each PostgreSQL cluster, and set it as " +
			varname.ClientPassword + " on that cluster's group in " + v.Inventory.Path)
	case unwritable != nil:
		refusal.Found += ", and etcdrill cannot add them: " + unwritable.Error()
	default:
		return nil
	}
	return &refusal
}

func whyLoginCannotBeLoaded(c plan.ClientCredentials) string {
	return "etcdrill cannot make this client load a login: it reloads or restarts only one " +
		c.Client.Kind.Title() + " on a host, and needs a unit for that. Patroni must be that unit's " +
		"main process, and the unit must have Type=notify-reload or ExecReload=/bin/kill -s HUP $MAINPID"
}

const addLoginByHand = "add a user and password to the file, and reload the client. They are harmless while " +
	"authentication is off, except for Patroni before " + dcs.FirstToLogIn + ", which must be upgraded first"

// checkOnePassword refuses a client if another one logs in as the same user with a different password.
func checkOnePassword(v view.View, c plan.ClientCredentials, sameUser []plan.ClientCredentials) error {
	if len(sameUser) == 0 || sameUser[0].Password == c.Password {
		return nil
	}
	return &plan.Refusal{
		Host: c.Host,
		Found: fmt.Sprintf("%s would log in as %s with a different password than %s on %s",
			c.Path, c.User, sameUser[0].Path, sameUser[0].Host),
		Needed: "one password for each user",
		Hint: advice.Say("use the same password in both files; a file without a login gets " +
			varname.ClientPassword + " from " + v.Inventory.Path),
	}
}

// A loginCheck returns the reason why a client would be locked out, or nil.
type loginCheck func(plan.ClientCredentials) error

// clientCredentials applies a check to every known client whose login can be read.
func clientCredentials(checkIn func(view.View) loginCheck) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.ClientCredentials,
		Show: show.Shell("etcdctl user list; etcdctl role list"),
		Holds: func(v view.View) error {
			for _, name := range plan.EndpointListHosts(v) {
				if h, ok := v.Host(name); !ok || !h.Reachable() {
					return &plan.Refusal{
						Host: name,
						Found: name + " cannot be reached, so the credentials of its clients cannot be " +
							"checked: " + h.Problem,
						Needed: "SSH access to every host that has clients",
						Hint: advice.Say(view.AccessAdvice(h, "bring the host back, "+
							"or remove it from the inventory if it is permanently gone")),
					}
				}
			}
			check := checkIn(v)
			var hidden error
			for _, c := range plan.ClientLogins(v) {
				h := v.HostOrZero(c.Host)
				if why := plan.CheckLoginReadable(v, c); why != nil {
					hidden = why
				} else if c.User == "" && c.Client.Patroni(h.Facts).IgnoresLoginVariables(h.Facts) {
					return &plan.Refusal{
						Host:   c.Host,
						Needed: "a client that logs in",
						Found: "Patroni ignores PATRONI_ETCD3_USERNAME unless another PATRONI_ETCD3_ " +
							"variable is set",
						Hint: advice.Say("also set PATRONI_ETCD3_PROTOCOL and restart Patroni (on a primary, switch over first), " +
							"or put the login in " +
							c.Path),
					}
				} else if err := check(c); err != nil {
					return err
				}
			}
			return hidden
		},
	}
}

// clientsLoadedCredentials requires that clients have loaded the credentials that are in their files.
func clientsLoadedCredentials() plan.Safeguard {
	return noClientLacksLogin(func(view.View, plan.ClientCredentials) bool { return false })
}

// clientsCanLoadCredentials is clientsLoadedCredentials without the clients that the run reloads or restarts.
func clientsCanLoadCredentials() plan.Safeguard { return noClientLacksLogin(step.CanLoadLogin) }

func noClientLacksLogin(isExempt func(view.View, plan.ClientCredentials) bool) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.ClientsTold,
		Show: show.OnHost("systemctl show -p ExecMainStartTimestamp %s %s", step.PatroniUnit(), step.VIPManagerUnit()),
		Holds: func(v view.View) error {
			var all plan.RefusalList
			for _, c := range plan.ClientLogins(v) {
				found := step.WhyLoginIsNotLoaded(v, c)
				if found == "" || isExempt(v, c) {
					continue
				}
				if n := len(all); n > 0 && all[n-1].Host == c.Host {
					all[n-1].Found += "; " + found
					continue
				}
				all = append(all, &plan.Refusal{
					Host:   c.Host,
					Found:  found,
					Needed: "programs that have loaded their user and password",
					Hint: advice.Say("on that host, restart vip-manager and reload Patroni; " +
						"a reload cannot be detected, so then add -waive=clients-told:" + c.Host),
				})
			}
			return all.OrElse(nil)
		},
	})
}

// checkClientLogin returns the reason why a client would be locked out, or nil. The root user is created
// with the given password, regardless of any earlier one.
func checkClientLogin(v view.View, c plan.ClientCredentials) error {
	a, root := view.ReportedAuth(v), v.Admin.Password
	wants := "read"
	if c.Writes {
		wants = "readwrite"
	}
	user := textfmt.OrNone(c.User)
	hint := advice.Say("%s; %s; %s; %s",
		advice.Etcdctl("user", "add", user),
		advice.Etcdctl("role", "add", user),
		advice.Etcdctl("role", "grant-permission", "--prefix=true", user, fmt.Sprint(wants), c.Prefix),
		advice.Etcdctl("user", "grant-role", user, user))
	lacks := func(format string, args ...any) error {
		return &plan.Refusal{
			Host:   c.Host,
			Found:  fmt.Sprintf(format, args...),
			Needed: "a client that logs in as a user with the permissions it needs",
			Hint:   hint,
		}
	}
	switch {
	case !c.IsComplete():
		return &plan.Refusal{
			Host:   c.Host,
			Found:  c.Path + " has no user and password",
			Needed: "a client that logs in",
			Hint:   advice.Say(addLoginByHand),
		}
	case c.User == view.RootName && c.Password != root && c.Password != v.WantedRootPassword():
		return &plan.Refusal{
			Host: c.Host,
			Found: fmt.Sprintf("%s logs in as root, with a different password than the one root will get",
				c.Path),
			Needed: "a client with valid credentials",
			Hint: advice.Say("give the client its own user; or use the client's password for root, " +
				"in ETCDCTL_PASSWORD or in etcd_root_password in the inventory"),
		}
	case c.User == view.RootName:
		return nil
	case a == nil:
		return lacks("it is unknown whether etcd has the user %s", c.User)
	case a.Users[c.User] == nil:
		return lacks("etcd has no user %s, which %s uses", c.User, c.Path)
	case !logins.MayAccess(a, c.User, c.Prefix, c.Writes):
		return lacks("user %s, which %s uses, has no permission to %s %s", c.User, c.Path, wants, c.Prefix)
	}
	return nil
}

// rootPasswordGiven requires that a password for root was given.
func rootPasswordGiven() plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.RootPassword,
		Show: show.Shell("env | grep -c ETCDCTL_PASSWORD"),
		Holds: func(v view.View) error {
			if v.Admin.User == view.RootName {
				return nil
			}
			return &plan.Refusal{
				Found:  "no password for etcd's root user was given",
				Needed: "a password for root",
				Hint:   advice.Say(guard.CredentialsHint(v)),
			}
		},
	}
}

// versionsAllowMemberList requires that no member runs a version that allows only root to read the member
// list. Patroni must read that list.
func versionsAllowMemberList() plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.AuthVersion,
		Show: show.Shell("etcdctl endpoint status --cluster -w table"),
		Holds: func(v view.View) error {
			for _, l := range v.Looks {
				if version.Etcd(l.Version).Has(version.ListsMembersOnlyToRoot) && len(v.Wanted.Postgres) > 0 {
					return &plan.Refusal{
						Host: l.Host,
						Found: "etcd " + l.Version + " allows only root to read the member list (etcd#21516), " +
							"and Patroni must read it",
						Needed: "a patch release without that bug",
						Hint:   advice.Say("upgrade first: %s", advice.Upgrade("VERSION")),
					}
				}
			}
			return nil
		},
	}
}
