package runbook_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
)

const outputFile, inputFile = "/run/etcdrill-output", "/run/etcdrill-input-0"

// prints makes the commands whose output is kept print a text. It returns how often one has run.
func (s *site) prints(text string) (runs *int) {
	runs = new(int)
	others := s.World.Hazards
	s.World.Hazards = func(where, what string) fake.Fault {
		if strings.HasPrefix(what, "run ") && strings.Contains(what, outputFile) {
			*runs++
			s.PutFile(where, outputFile, text)
			return fake.Fault{}
		}
		return others(where, what)
	}
	return runs
}

func (s *site) uses(name string, out *runbook.Output) func(context.Context) error {
	return func(context.Context) error {
		text, err := out.Text()
		if err != nil {
			return err
		}
		return s.did(name + " " + text)
	}
}

func isVersion(want string, out *runbook.Output) runbook.Check {
	return runbook.Check{Name: "version", Holds: func(context.Context, runbook.State) error {
		text, err := out.Text()
		if err == nil && text != want {
			err = fmt.Errorf("it is %q", text)
		}
		return err
	}}
}

func TestContinuedRunHasTheOutput(t *testing.T) {
	onSite(t, func(s *site) {
		runs := s.prints("6.1\n")
		book := call{list: func(r *runbook.Runbook) {
			out := r.Command("kernel", a, "uname").Output()
			r.Require(isVersion("6.1", out))
			r.Local("use", s.uses("use", out))
			r.Command("report", b, "report", out.Arg())
		}}
		s.killAt(book, "use", "began")
		require.NotContains(t, s.World.Machines[a].Files, outputFile)
		s.mustRun(book)
		require.Equal(t, 1, *runs)
		require.Equal(t, "use 6.1", s.log[0])
		require.Equal(t, "6.1", s.FileOn(b, inputFile))
	})
}

func TestCheckOfAnOutputRefusesTheNextStep(t *testing.T) {
	for name, around := range map[string]func(r *runbook.Runbook, steps func()){
		"alone":      func(_ *runbook.Runbook, steps func()) { steps() },
		"in a block": func(r *runbook.Runbook, steps func()) { r.WhileStopped(a, steps) },
	} {
		onSite(t, func(s *site) {
			s.prints("5.4\n")
			o := s.mustFail(call{list: func(r *runbook.Runbook) {
				around(r, func() {
					r.Require(isVersion("6.1", r.Command("kernel", a, "uname").Output()))
					r.Command("patch", a, "patch")
				})
			}})
			require.ErrorContains(t, o.err, `it is "5.4"`, name)
			require.Contains(t, oneLine(o.op.Transcript()), `the output of kernel on `+a+` is "5.4"`)
			require.Empty(t, s.log)
		})
	}
}

func TestOutputInTheWrongPlace(t *testing.T) {
	onSite(t, func(s *site) {
		s.mustRefuse(call{list: func(r *runbook.Runbook) {
			r.Require(isVersion("6.1", r.Command("kernel", a, "uname").Output()))
		}}, "version", "at the end of the list, use WaitFor")
		for _, misuse := range []func(r *runbook.Runbook, arg string){
			func(r *runbook.Runbook, arg string) { r.Put("/kernel", arg) },
			func(r *runbook.Runbook, arg string) { r.WriteFile(a, "/etc/motd", arg, "root:root", 0o644) },
			func(r *runbook.Runbook, arg string) { r.Run("upgrade", arg) },
		} {
			o := s.run(call{list: func(r *runbook.Runbook) { misuse(r, r.Command("kernel", a, "uname").Output().Arg()) }})
			require.Equal(t, output.ExitUsage, o.status)
			require.ErrorContains(t, o.err, "Output.Arg is only for")
		}
	})
}

func TestOutputMustBeShortText(t *testing.T) {
	for text, says := range map[string]string{"\xff": "is not text", "a\x00b": "is not text", strings.Repeat("x", 70000): "print less"} {
		onSite(t, func(s *site) {
			s.prints(text)
			require.ErrorContains(t, s.mustFail(call{list: func(r *runbook.Runbook) { r.Command("dump", a, "dump").Output() }}).err, says)
			require.NotContains(t, s.World.Machines[a].Files, outputFile)
		})
	}
}

func TestSecretOutputStaysInTheRecord(t *testing.T) {
	const secret = `hunter"2`
	for name, leak := range map[string]func(r *runbook.Runbook, out *runbook.Output){
		"a check": func(r *runbook.Runbook, out *runbook.Output) { r.Require(isVersion("", out)) },
		"a function": func(r *runbook.Runbook, out *runbook.Output) {
			r.Local("login", func(context.Context) error {
				text, _ := out.Text()
				return fmt.Errorf("the token %s is wrong", text)
			})
		},
	} {
		onSite(t, func(s *site) {
			s.prints(secret + "\n")
			book := call{list: func(r *runbook.Runbook) {
				out := r.Command("token", a, "token").SecretOutput()
				r.Command("send", b, "send", "--token="+out.Arg())
				leak(r, out)
				r.Put("/done", "")
			}}
			for range 2 { // the second run has it from the record
				o := s.run(book)
				require.Contains(t, o.text, "(secret)", name)
				require.NotContains(t, o.text+o.op.Transcript()+strings.Join(s.World.Sent, "\n"), "hunter", name)
			}
			dir := s.Operator().Site.StateDir()
			require.NoError(t, filepath.WalkDir(dir.Path, func(path string, _ os.DirEntry, err error) error {
				content, _ := os.ReadFile(path) // a directory has none
				require.Equal(t, path == dir.RunbookPath("book"), strings.Contains(string(content), "hunter"), path)
				return err
			}))
		})
	}
}

func TestFinallyUsesAnOutputIfThereIsOne(t *testing.T) {
	onSite(t, func(s *site) {
		s.prints("17")
		book := call{list: func(r *runbook.Runbook) {
			r.Local("first", s.function("first"))
			id := r.Command("silence", a, "silence").Output()
			r.Local("last", s.function("last"))
			r.Finally(func() {
				r.Local("unsilence", s.uses("unsilence", id))
				r.Command("expire", a, "expire", id.Arg())
			})
		}}
		abandon := call{list: book.list, resume: "abandon"}
		s.killAt(book, "silence", "began")
		s.mustRun(abandon)
		require.Equal(t, []string{"first"}, s.takeLog())

		s.killAt(book, "last", "began")
		s.mustRun(abandon)
		require.Equal(t, "unsilence 17", s.log[1])
		require.Len(t, s.log, 3)
	})
}

// The fake hosts have no shell, so this runs the script of a plan in a real one.
func TestOutputStaysTextInAShell(t *testing.T) {
	const value = "it's $(false) `false` \"a\" *\n-n"
	var script string
	onSite(t, func(s *site) {
		pl, _ := s.dryRun(call{list: func(r *runbook.Runbook) {
			out := r.Command("first", a, "first").Output()
			r.Command("second", a, "printf", "[%s]", out.Arg(), "", "a b'"+out.Arg()+"$x").Output()
		}})
		script = pl.Steps()[1].Act.(plan.On).Act.(host.Command).Args[2]
	})
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, filepath.Base(inputFile)), []byte(value), 0o600))
	said, err := exec.Command("sh", "-c", strings.ReplaceAll(script, "/run/", dir+"/")).CombinedOutput()
	require.NoError(t, err, string(said))
	printed, err := os.ReadFile(filepath.Join(dir, filepath.Base(outputFile)))
	require.NoError(t, err)
	require.Equal(t, "["+value+"][][a b'"+value+"$x]", string(printed))
	require.NoFileExists(t, filepath.Join(dir, filepath.Base(inputFile)))
}

func TestOutputAsAFileIsInNoArgument(t *testing.T) {
	var script string
	onSite(t, func(s *site) {
		pl, _ := s.dryRun(call{list: func(r *runbook.Runbook) {
			token := r.Command("token", a, "token").SecretOutput()
			r.Shell("login", a, `echo "$1"; cat "$1"; exit 7`, token.File())
		}})
		script = pl.Steps()[1].Act.(plan.On).Act.(host.Command).Args[2]
	})
	dir := t.TempDir()
	file := filepath.Join(dir, filepath.Base(inputFile))
	require.NoError(t, os.WriteFile(file, []byte("hunter2"), 0o600))
	said, err := exec.Command("sh", "-c", strings.ReplaceAll(script, "/run/", dir+"/")).CombinedOutput()
	require.ErrorContains(t, err, "exit status 7")
	require.Equal(t, file+"\nhunter2", string(said))
	require.NoFileExists(t, file)
}

// logsIn fails in a block with a message that has its secret, and revokes that in Finally.
func (s *site) logsIn(secret string) call {
	s.prints(secret)
	return call{list: func(r *runbook.Runbook) {
		var token *runbook.Output
		r.WhileStopped(b, func() {
			token = r.Command("token", b, "token").SecretOutput()
			r.Local("login", func(context.Context) error { return fmt.Errorf("the token %s is wrong", secret) })
		})
		r.Finally(func() { r.Local("revoke", s.uses("revoke", token)) })
	}}
}

// A failure starts the member, so that the steps of the block are no longer done.
func TestFinallyHasTheOutputOfAFailedBlock(t *testing.T) {
	for _, secret := range []string{"hunter2", ""} {
		onSite(t, func(s *site) {
			s.mustFail(s.logsIn(secret))
			require.Equal(t, []string{"revoke " + secret}, s.log)
		})
	}
}

func TestFailedBlockKeepsItsSecret(t *testing.T) {
	for _, secret := range []string{"hunter2", "key\nkey-hunter2"} {
		onSite(t, func(s *site) {
			o := s.mustFail(s.logsIn(secret))
			require.NotContains(t, o.text+o.op.Transcript(), "hunter")
		})
	}
}

func TestRecordOfARollbackHasNoSecret(t *testing.T) {
	onSite(t, func(s *site) {
		book := s.logsIn("hunter2")
		dir, others := s.Operator().Site.StateDir(), s.World.Hazards
		var duringRollback map[string]statedir.Change
		s.World.Hazards = func(where, what string) fake.Fault {
			if strings.HasPrefix(what, "systemctl restart") {
				duringRollback, _ = dir.Changes() // an error leaves it empty
			}
			return others(where, what)
		}
		s.mustFail(book)
		require.NotNil(t, duringRollback[b].Failure)
		require.Contains(t, duringRollback[b].Failure.Found, "the token (secret) is wrong")
	})
}

func TestDryRunOfAnUnfinishedRunShowsNoSecret(t *testing.T) {
	onSite(t, func(s *site) {
		s.prints("hunter2")
		book := call{list: func(r *runbook.Runbook) {
			r.Require(isVersion("", r.Command("token", a, "token").SecretOutput()))
			r.Put("/done", "")
		}}
		s.mustFail(book)
		pl, v := s.dryRun(book)
		require.Equal(t, `it is "(secret)"`, pl.Objections(v)[0].Found)
	})
}

func TestOutputOfAStepThatIsRepeatedIsOnlyForFinally(t *testing.T) {
	onSite(t, func(s *site) {
		s.prints("17")
		wanted := "17"
		book := call{list: func(r *runbook.Runbook) {
			r.Local("first", s.function("first")).EveryRun()
			id := r.Command("silence", a, "silence").EveryRun().Output()
			r.Require(isVersion(wanted, id))
			r.Local("last", s.function("last")).EveryRun()
			r.Finally(func() { r.Local("unsilence", s.uses("unsilence", id)) })
		}}
		s.killAt(book, "last", "began")
		s.takeLog()
		s.failing["first"], wanted = true, "18"
		s.mustFail(book)
		require.Equal(t, []string{"first", "unsilence 17"}, s.log)
	})
}
