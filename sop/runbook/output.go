package runbook

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An Output is what a command will print. It is not known while the steps are listed, so it cannot decide which
// steps there are. The record has it, so a run that continues gets the same text.
//
//	kernel := r.Command("kernel", host, "uname", "-r").Output()
//	r.Shell("report", host, `logger "patched from $1"`, kernel.Arg())
type Output struct {
	step     *Step
	number   int // in its list
	isSecret bool
	// isForFinally is set once only the steps of Finally remain. They get the last output of a step that is to be
	// repeated, because they may have to undo what it has done.
	isForFinally bool
}

// maxOutput keeps a record small. It is written at every step.
const maxOutput = 64 << 10

// Output keeps the standard output of a command, without its last newlines, and writes it to the journal. It must
// be text of at most 64 KiB. Add [Step.EveryRun] if a run that continues needs a new one.
func (s *Step) Output() *Output { return s.keepOutput(false) }

// SecretOutput is Output for a password or a token. It stays out of the journal, the messages and the host's log.
// The record has it until the run ends, in a file that only its owner can read.
func (s *Step) SecretOutput() *Output { return s.keepOutput(true) }

func (s *Step) keepOutput(isSecret bool) *Output {
	s.requires(s.kind == commandStep && s.output == nil, "Output and SecretOutput are for a command, which has one of them")
	s.output = &Output{step: s, number: len(s.list.outputs), isSecret: isSecret}
	s.list.outputs = append(s.list.outputs, s.output)
	return s.output
}

// Text returns the output. Call it in a Check, or in the function of Local or Etcd, and return its error: a
// required check then waits for its turn, instead of refusing the run before the command has run.
func (o *Output) Text() (string, error) {
	if o.step.progress.State != statedir.StepDone && !(o.isForFinally && o.step.awaitsRepeat()) {
		return "", missingOutput{o.step}
	}
	return o.step.progress.Output, nil
}

// Arg stands for the output in an argument of a later Command, or in a value of a later Shell. It may be a part of
// one. The output stays text, and neither plans nor the journal show it there. The host's process list does, so
// pass a secret with [Output.File].
func (o *Output) Arg() string { return fmt.Sprintf("\x00output-%d\x00", o.number) }

// File is like Arg, but stands for the path of a file with the output. Only root can read that file, and it is
// deleted when the command ends.
//
//	r.Shell("login", host, `vault login - <"$1"`, token.File())
func (o *Output) File() string { return fmt.Sprintf("\x00output-%d-file\x00", o.number) }

// placeholder matches the results of Arg and File. No command line can have one. quotedPlaceholder also matches it in a title.
var (
	placeholder       = regexp.MustCompile("\x00output-([0-9]+)(-file)?\x00")
	quotedPlaceholder = regexp.MustCompile(`(\x00|\\x00)output-[0-9]+(?:-file)?(\x00|\\x00)`)
)

// A missingOutput is the error for the output of a command that has not succeeded.
type missingOutput struct{ of *Step }

func (m missingOutput) Error() string {
	return fmt.Sprintf("step %q (%s) has no output, because it has not run, has failed or was skipped", m.of.describe(), m.of.line)
}

// hasNothingToUndo reports whether a step of Finally has failed only for the output of a command that never began.
func hasNothingToUndo(err error) bool {
	missing, isMissing := errors.AsType[missingOutput](err)
	return isMissing && missing.of.progress.State == statedir.StepPending
}

// inputs returns the outputs that a step has in its arguments.
func (s *Step) inputs() (all []*Output) {
	for _, match := range placeholder.FindAllStringSubmatch(s.details, -1) {
		number, _ := strconv.Atoi(match[1]) // it has only digits
		if number < len(s.list.outputs) && !slices.Contains(all, s.list.outputs[number]) {
			all = append(all, s.list.outputs[number])
		}
	}
	return all
}

// linkOutputs is called when the list is complete. It finds the outputs that no step could fill in, and lets the
// required checks wait for theirs.
func (r *Runbook) linkOutputs() {
	if len(r.outputs) == 0 {
		return
	}
	for _, s := range slices.Concat(r.steps, r.finalSteps) {
		texts := []string{s.title, s.host}
		if s.kind != commandStep {
			texts = append(texts, s.details)
		}
		if slices.ContainsFunc(texts, quotedPlaceholder.MatchString) {
			r.mistakes = append(r.mistakes, r.mistakeAt(s.line,
				"Output.Arg is only for the arguments of Command and Shell: elsewhere, call Output.Text in a function"))
		}
	}
	for _, required := range r.requirements {
		if required.Holds != nil {
			required.Holds = required.afterOutputs(required.Holds)
		}
	}
}

// afterOutputs lets a check pass while an earlier command has yet to run. It is checked again before its step.
func (q *requirement) afterOutputs(holds func(context.Context, State) error) func(context.Context, State) error {
	return func(ctx context.Context, state State) error {
		err := holds(ctx, state)
		missing, isMissing := errors.AsType[missingOutput](err)
		switch {
		case !isMissing, missing.of.isFinished():
			return err
		case len(q.later) == 0, slices.Contains(q.later, missing.of), slices.Contains(missing.of.list.finalSteps, missing.of):
			return fmt.Errorf("%s: a required check of an output must stand after its command, and before a step that "+
				"changes something; at the end of the list, use WaitFor", q.line)
		}
		return nil
	}
}

// Outputs pass through files in memory that only root can read, so that no command line of ours has one.
const outputFile = "/run/etcdrill-output"

const inputPrefix = "/run/etcdrill-input-"

func inputFile(number int) string { return inputPrefix + strconv.Itoa(number) }

// withOutputs returns a command's step so that it gets the outputs in its arguments, and keeps its own.
func (e *execution) withOutputs(s *Step, planned plan.Step, tracker plan.Tracker) plan.Step {
	if s.kind != commandStep || (s.output == nil && len(s.inputs()) == 0) {
		return planned.Tracked(tracker)
	}
	command := planned.Act.(plan.On).Act.(host.Command)
	planned.Act = commandOn(s.host, false, "sh", "-c", s.scriptFor(command.Args))
	begin, succeed := tracker.Begin, tracker.Succeed
	tracker.Begin = func(ctx context.Context, v view.View) error {
		if err := e.sendInputs(ctx, s, v); err != nil {
			return err
		}
		return begin(ctx, v)
	}
	if s.output != nil {
		tracker.Succeed = func() error { return e.fetchOutput(s, succeed) }
	}
	return planned.Tracked(tracker)
}

// scriptFor returns the shell script that runs a command between its files.
func (s *Step) scriptFor(args []string) string {
	var lines, words, files []string
	for _, o := range s.inputs() {
		read := fmt.Sprintf("output%d=$(cat %s)", o.number, inputFile(o.number))
		if strings.Contains(s.details, o.File()) {
			files = append(files, inputFile(o.number))
			lines = append(lines, read)
		} else {
			lines = append(lines, read+" && rm -f "+inputFile(o.number))
		}
	}
	if len(files) > 0 {
		lines = slices.Insert(lines, 0, "trap 'rm -f "+strings.Join(files, " ")+"' EXIT")
	}
	for _, arg := range args {
		words = append(words, wordWithOutputs(arg))
	}
	run := strings.Join(words, " ")
	if s.output == nil && len(files) > 0 { // the shell has to outlive the command
		return strings.Join(append(lines, "(exec "+run+")"), " && ")
	}
	if s.output == nil {
		return strings.Join(append(lines, "exec "+run), " && ")
	}
	lines = append(lines, "rm -f "+outputFile, "(umask 077 && : >"+outputFile+")", "(exec "+run+") >"+outputFile)
	return strings.Join(lines, " && ") + " || { status=$?; rm -f " + outputFile + `; exit "$status"; }`
}

// wordWithOutputs quotes an argument, with a variable or a path in the place of each output.
func wordWithOutputs(arg string) string {
	matches := placeholder.FindAllStringSubmatch(arg, -1)
	var word strings.Builder
	for i, text := range placeholder.Split(arg, -1) {
		if text != "" || len(matches) == 0 {
			word.WriteString(shell.Join(text))
		}
		if i == len(matches) {
			break
		}
		if number, isFile := matches[i][1], matches[i][2] != ""; isFile {
			word.WriteString(inputPrefix + number)
		} else {
			word.WriteString(`"${output` + number + `}"`)
		}
	}
	return word.String()
}

func (e *execution) sendInputs(ctx context.Context, s *Step, v view.View) error {
	for _, o := range s.inputs() {
		text, err := o.Text()
		if err != nil {
			return err
		}
		file := host.WriteFile{Path: inputFile(o.number), Content: []byte(text), Owner: "root", Group: "root", Mode: 0o600, Secret: true}
		if err := perform.ApplyOnHost(ctx, e.site, s.host, file, v); err != nil {
			return err
		}
	}
	return nil
}

// fetchOutput reads what a command has printed, and has it recorded together with the step's success.
func (e *execution) fetchOutput(s *Step, record func() error) error {
	ctx, stop := context.WithTimeout(e.reads.ctx, e.site.Deadlines[plan.Acting])
	defer stop()
	v := e.site.LastObservation()
	facts, err := e.site.QueryHost(ctx, v, s.host, host.Question{Files: []string{outputFile}})
	if err != nil {
		return fmt.Errorf("the command has run, and its output cannot be read: %w", err)
	}
	text, err := textOf(facts.Files[outputFile])
	if err == nil {
		s.progress.Output = text
		err = record()
	}
	err = errors.Join(err, perform.ApplyOnHost(ctx, e.site, s.host, host.RemoveFile{Path: outputFile}, v))
	if err != nil || s.output.isSecret {
		return err
	}
	return e.parts.Note(fmt.Sprintf("the output of %s is %q", s.describe(), text))
}

func textOf(f host.File) (string, error) {
	text := strings.TrimRight(string(f.Content), "\n")
	switch {
	case !f.Exists:
		return "", errors.New("the command has run, and the file with its output is gone")
	case f.Problem != "":
		return "", errors.New("the command has run, and its output cannot be read: " + f.Problem)
	case len(text) > maxOutput:
		return "", fmt.Errorf("the command has printed %d bytes, and at most %d are kept: print less", len(text), maxOutput)
	case !utf8.ValidString(text), strings.ContainsRune(text, 0):
		return "", errors.New("the output of the command is not text: encode it, for example with base64")
	}
	return text, nil
}

// Redact implements engine.Sequence. A message may have only some lines of a secret, or have it in Go's quotes.
func (e *execution) Redact(text string) string {
	var secrets []string
	for _, o := range e.outputs {
		if !o.isSecret {
			continue
		}
		for line := range strings.Lines(o.step.progress.Output) {
			if line = strings.TrimSpace(line); line != "" {
				quoted := strconv.Quote(line)
				secrets = append(secrets, quoted[1:len(quoted)-1], line)
			}
		}
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // one may be a part of another
	var pairs []string
	for _, secret := range secrets {
		pairs = append(pairs, secret, "(secret)")
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
