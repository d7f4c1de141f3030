package config

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// ExportLogin returns the shell command that makes etcdctl log in as root with the
// password in a file.
func ExportLogin(file string) string {
	return fmt.Sprintf(`export %s="root:$(cat %s)"`, envUser, shellWord(file))
}

// loginBlock runs ExportLogin for root and the admins, if they can read the file.
func loginBlock(file string, admins []string) string {
	return fmt.Sprintf(`
case "$(id -un)" in
  %s)
    if [ -r %s ]; then %s; fi
    ;;
esac
`, strings.Join(append([]string{"root"}, admins...), "|"), shellWord(file), ExportLogin(file))
}

// SetsUser reports whether an etcdctl environment file sets ETCDCTL_USER in any way.
func SetsUser(content []byte) bool {
	return slices.ContainsFunc(assignments(content), func(a assignment) bool { return a.name == envUser })
}

// AddLogin appends the login of ClientEnv.Render to an environment file. A file that
// sets a user already is returned as it is.
func AddLogin(content []byte, file string, admins []string) []byte {
	if SetsUser(content) {
		return content
	}
	edited := slices.Clone(content)
	if !bytes.HasSuffix(edited, []byte("\n")) {
		edited = append(edited, '\n')
	}
	return append(edited, loginBlock(file, admins)...)
}
