package cli

import (
	"fmt"
	"os"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
)

// clientLogin returns the shell command, if any, that completes etcdctl's login in the
// caller's shell. A password in the environment stays there and is not saved.
func (s *session) clientLogin(v sop.View) (login sop.ClientLogin, export string) {
	user, password := os.Getenv(envUser), os.Getenv(envPassword)
	login = s.site.ClientLogin(v, !s.inLab, password == "" && !strings.Contains(user, ":"))
	switch {
	case login.Needed && password != "" && user == "":
		return login, fmt.Sprintf("export %s=root\n", envUser)
	case login.PasswordFile != "" && password == "":
		return login, config.ExportLogin(login.PasswordFile) + "\n"
	}
	return login, ""
}
