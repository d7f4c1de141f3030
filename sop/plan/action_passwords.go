package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// No password is part of these actions. Each takes the wanted one from the user's Account when it runs.

// ChangePassword gives a user in etcd the wanted password.
type ChangePassword struct{ User string }

func (a ChangePassword) String() string { return "change the password of user " + a.User }

// ByHand implements Act.
func (a ChangePassword) ByHand(view.View) []string {
	return []string{shell.Sprintf("etcdctl user passwd %s", a.User) + "   # " + wantedPasswordOf(a.User)}
}

// Effects implements Act.
func (a ChangePassword) Effects(view.View) []Effect {
	return []Effect{ChangesLogin{User: a.User, ReplacesPassword: true}}
}

func (ChangePassword) traits() ActionTraits {
	return ActionTraits{Kind: ActChangePassword, Idempotent: true, ClassifyError: JudgeEtcdError}
}

func wantedPasswordOf(user string) string { return "the password in " + PasswordVariable(user) }

// AddTemporaryUser creates a user with the wanted password and the roles of its PermanentUser.
type AddTemporaryUser struct{ User string }

func (a AddTemporaryUser) String() string { return "add the temporary user " + a.User }

// Roles returns the roles that the user gets.
func (a AddTemporaryUser) Roles(v view.View) []string {
	if auth := view.ReportedAuth(v); auth != nil {
		return auth.Users[PermanentUser(a.User)]
	}
	return nil
}

// ByHand implements Act.
func (a AddTemporaryUser) ByHand(v view.View) []string {
	lines := []string{shell.Sprintf("etcdctl user add %s", a.User) + "   # " + wantedPasswordOf(a.User)}
	for _, role := range a.Roles(v) {
		lines = append(lines, shell.Sprintf("etcdctl user grant-role %s %s", a.User, role))
	}
	return lines
}

// Effects implements Act.
func (a AddTemporaryUser) Effects(view.View) []Effect { return []Effect{ChangesLogin{User: a.User}} }

func (AddTemporaryUser) traits() ActionTraits {
	return ActionTraits{Kind: ActAddUser, Idempotent: true, ClassifyError: JudgeEtcdError}
}

// RemoveTemporaryUser deletes a temporary user.
type RemoveTemporaryUser struct{ User string }

func (a RemoveTemporaryUser) String() string { return "remove the temporary user " + a.User }

// ByHand implements Act.
func (a RemoveTemporaryUser) ByHand(view.View) []string {
	return []string{shell.Sprintf("etcdctl user delete %s", a.User)}
}

// Effects implements Act.
func (a RemoveTemporaryUser) Effects(view.View) []Effect { return []Effect{ChangesLogin{User: a.User}} }

func (RemoveTemporaryUser) traits() ActionTraits {
	return ActionTraits{Kind: ActRemoveUser, Idempotent: true, ClassifyError: JudgeEtcdError}
}

// ReplaceLogin replaces the login in the file of a client or of patronictl. The file keeps its owner and its mode.
type ReplaceLogin struct{ Host, Path, User string }

func (a ReplaceLogin) String() string { return "replace the login in " + a.Path + " on " + a.Host }

// ByHand implements Act.
func (a ReplaceLogin) ByHand(v view.View) []string {
	comment := fmt.Sprintf("   # the user %s, with %s", a.User, wantedPasswordOf(a.User))
	return []string{CommandOnHost(v, a.Host, shell.Sprintf("vi %s", a.Path)) + comment}
}

// Effects implements Act.
func (a ReplaceLogin) Effects(view.View) []Effect {
	return []Effect{WritesFile{Host: a.Host, Path: a.Path, Role: LoginFile, IsSecret: true}}
}

func (a ReplaceLogin) traits() ActionTraits {
	return fileEditTraits(ActWriteFile, a.Host, nil)
}

// Login returns what the file has now.
func (a ReplaceLogin) Login(v view.View) (ClientCredentials, error) {
	for _, c := range slices.Concat(ClientLoginsOn(v, v.HostOrZero(a.Host)), PatronictlLogins(v)) {
		if c.Host == a.Host && c.Path == a.Path {
			return c, nil
		}
	}
	return ClientCredentials{}, fmt.Errorf("%s on %s is not known to have a login for this cluster", a.Path, a.Host)
}

// Holds returns nil if the file has the new login.
func (a ReplaceLogin) Holds(v view.View) error {
	c, err := a.Login(v)
	if err != nil {
		return err
	}
	if c.User != a.User || c.Password != AccountOf(v, a.User).Password {
		return fmt.Errorf("%s on %s does not have the user %s with %s", a.Path, a.Host, a.User, wantedPasswordOf(a.User))
	}
	return nil
}

// Write returns the file's new version.
func (a ReplaceLogin) Write(v view.View) (host.WriteFile, error) {
	c, err := a.Login(v)
	if err != nil {
		return host.WriteFile{}, err
	}
	password := AccountOf(v, a.User).Password
	if password == "" {
		return host.WriteFile{}, fmt.Errorf("the inventory has no %s for %s", PasswordVariable(a.User), a.Host)
	}
	facts := v.HostOrZero(a.Host).Facts
	f := facts.Files[a.Path]
	if isPatronictl := c.Client == (clients.Client{}); isPatronictl {
		f.Content, err = withPatronictlLogin(f.Content, a.User, password)
	} else {
		f, err = c.Client.WithOtherLogin(facts, a.User, password)
	}
	return host.WriteFile{Path: a.Path, Content: f.Content, Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true}, err
}

func withPatronictlLogin(content []byte, user, password string) ([]byte, error) {
	content, err := clients.SetLogin(clients.Patroni, content, user, password)
	if err != nil {
		return nil, err
	}
	if p, err := config.ParsePatroni(content); err != nil || p.User != user || p.Password != password {
		return nil, errors.New("another key would override the login")
	}
	return content, nil
}

// edit describes the change for a dry run, without quoting the file.
func (a ReplaceLogin) edit(*editReader) fileEdit {
	changes := []string{"+ user " + a.User, "+ " + wantedPasswordOf(a.User)}
	return fileEdit{path: a.Path, changes: changes, details: strings.Join(changes, "\n") + "\n"}
}
