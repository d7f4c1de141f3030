package shell_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
)

// programs stand for sudo, sh and ssh, so that a line needs no other program than the shell.
// Like ssh, the last joins its arguments and has another shell parse them.
const programs = `PATH=
sudo() { if [ "$1" = -u ]; then shift 2; fi; "$@"; }
sh() { (eval "$2"); }
ssh() { shift; (eval "$*"); }
`

// FuzzLine checks that two words arrive unchanged, however a line is wrapped and commented.
func FuzzLine(f *testing.F) {
	testenv.NeedPrograms(f, "sh")
	for i, word := range []string{"", "a b", "it's", `"`, `\`, "$HOME", "a   # b", "a\nb", "=a", "*", "~", "a;b", "!"} {
		f.Add(word, "k=v", word, []byte{byte(i), byte(i / 2), byte(i / 3)})
	}
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, first, second, comment string, wrappers []byte) {
		const deepest = 5 // each level can multiply the length by four
		if strings.ContainsRune(first+second, 0) || len(first+second+comment) > 100 || len(wrappers) > deepest {
			return
		}
		line := shell.Join("printf", "<%s>", first) + shell.Sprintf(" %s", second)
		for _, wrapper := range wrappers {
			switch wrapper % 5 {
			case 0:
				line = shell.Sudo("etcd", line)
			case 1:
				line = shell.SSH([]string{"db1"}, line)
			case 2:
				line = shell.Comment(line, comment)
			case 3:
				line = shell.And(line, "true")
			case 4:
				line = shell.And(shell.Comment("true", comment), line)
			}
		}
		cmd := exec.CommandContext(t.Context(), "sh", "-c", programs+line)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, out)
		require.Equal(t, "<"+first+"><"+second+">", string(out), line)
	})
}
