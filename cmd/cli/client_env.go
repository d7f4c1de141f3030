package cli

import (
	"fmt"
	"os"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// clientLogin returns the shell command, if any, that completes etcdctl's login in the
// caller's shell. A password in the environment stays there and is not saved.
func (s *session) clientLogin(v view.View) (login describe.ClientLogin, export string) {
	user, password := os.Getenv(envUser), os.Getenv(envPassword)
	login = describe.LoginFor(s.site.Observer(), v, !s.inLab, password == "" && !strings.Contains(user, ":"))
	switch {
	case login.Needed && password != "" && user == "":
		return login, fmt.Sprintf("export %s=root\n", envUser)
	case login.PasswordFile != "" && password == "":
		return login, config.ExportLogin(login.PasswordFile) + "\n"
	}
	return login, ""
}
