package pghistory

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	consentOption = regexp.MustCompile(`-confirm=[0-9a-f]+`)
	waiveOption   = regexp.MustCompile(`-waive=([\w:.,-]*\w)`)
	// etcdrillCall matches a command line that only calls etcdrill, and captures its arguments.
	etcdrillCall = regexp.MustCompile(`^(?:\w+=\S+ )*\S*etcdrill\S* ([^|;&#]+)(?:#.*)?$`)
	shellWord    = regexp.MustCompile(`(?:'[^']*'|\S)+`)
	// newHost matches the placeholder for a spare host, which no site has.
	newHost = regexp.MustCompile(`\b[A-Z_]*HOST\w*\b`)
)

func waiversIn(text string) (waivers []string) {
	for _, option := range waiveOption.FindAllStringSubmatch(text, -1) {
		waivers = append(waivers, strings.Split(option[1], ",")...)
	}
	return waivers
}

// answerRefusal returns a command with the consent and the acceptable waivers that its refusal
// names. The command is unchanged if there is nothing to add.
func answerRefusal(command []string, output string, accepts func(waiver string) bool) []string {
	_, refusal, _ := strings.Cut(output, "Error:")
	if waived := withWaivers(command, refusal, accepts); !slices.Equal(waived, command) {
		return waived
	}
	if consent := consentOption.FindString(refusal); consent != "" && !slices.Contains(command, consent) {
		return withOption(command, consent)
	}
	return command
}

// withWaivers returns a command with the acceptable waivers that a text names.
func withWaivers(command []string, text string, accepts func(waiver string) bool) []string {
	waivers := waiversOf(command)
	given := len(waivers)
	for _, waiver := range waiversIn(text) {
		hasNarrowerForm := strings.Contains(text, waiver+":") // for one host
		if accepts(waiver) && !hasNarrowerForm && !slices.Contains(waivers, waiver) {
			waivers = append(waivers, waiver)
		}
	}
	if len(waivers) == given {
		return command
	}
	command = withOption(command, "-waive="+strings.Join(waivers, ","))
	return withOption(command, "-reason=disaster")
}

// withOption returns a command with an option of the form -NAME=VALUE, in place of an earlier one.
func withOption(command []string, option string) []string {
	name, _, _ := strings.Cut(option, "=")
	others := slices.DeleteFunc(slices.Clone(command), func(word string) bool { return strings.HasPrefix(word, name+"=") })
	return append(others, option)
}

// A remedy is a list of commands, each as the arguments for etcdrill.
type remedy [][]string

// adviceIn returns the remedies and choices in a report of status that the operator can follow.
func adviceIn(report string, accepts func(waiver string) bool) (advice []remedy, err error) {
	var status struct {
		Diagnoses []struct {
			Severity string
			Manual   string
			Remedy   []string
			Choices  []struct{ Commands []string }
		}
	}
	if err := json.Unmarshal([]byte(report), &status); err != nil {
		return nil, fmt.Errorf("read the output of status: %w", err)
	}
	for _, d := range status.Diagnoses {
		if d.Severity == "info" {
			continue
		}
		alternatives := [][]string{d.Remedy}
		for _, c := range d.Choices {
			alternatives = append(alternatives, c.Commands)
		}
		for _, lines := range alternatives {
			commands := commandsOf(lines, accepts)
			if len(commands) == 0 {
				continue
			}
			last := &commands[len(commands)-1]
			*last = withWaivers(*last, d.Manual, accepts) // the remedy goes on from the manual step
			advice = append(advice, commands)
		}
	}
	return advice, nil
}

// commandsOf converts the lines of a remedy, up to the first that the operator cannot or will
// not run. It leaves out status.
func commandsOf(lines []string, accepts func(waiver string) bool) (commands remedy) {
	for _, line := range lines {
		declined := slices.ContainsFunc(waiversIn(line), func(waiver string) bool { return !accepts(waiver) })
		if declined || newHost.MatchString(line) {
			break
		}
		if command := argumentsOf(line); command[0] != "status" {
			commands = append(commands, command)
		}
	}
	return commands
}

// argumentsOf returns etcdrill's arguments for a line of advice. Any other program runs on the
// lab's admin host, which reaches only the lab.
func argumentsOf(line string) (words []string) {
	call := etcdrillCall.FindStringSubmatch(line)
	if call == nil {
		return []string{"lab:exec", line}
	}
	for _, word := range shellWord.FindAllString(call[1], -1) {
		if word == "FILE" {
			word = snapshotFile
		}
		words = append(words, strings.ReplaceAll(word, "'", ""))
	}
	return words
}
