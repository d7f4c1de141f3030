package execute

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// namedFiles returns the files in a command line that may be scripts. It runs in dir.
func namedFiles(line, dir string) (files []string) {
	const largestScript = 1 << 20
	for _, path := range rig.ScriptWord.FindAllString(line, -1) {
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() > 0 && info.Size() <= largestScript {
			files = append(files, path)
		}
	}
	return files
}

var (
	// dottedNumbers includes the start of an expansion, as in 10.0.0.1{1,2}, which makes it no address.
	dottedNumbers = regexp.MustCompile(`\d+(\.\d+)+[{$]?`)
	shellComment  = regexp.MustCompile(`(?m)(^|\s)#.*`)
)

func isProgram(path, text string) bool {
	return strings.HasPrefix(text, "#!") || filepath.Ext(path) == ".sh"
}

// commandTexts returns the shell commands of a scenario, and those of the files that they name for which
// wanted is true. Comments are left out, except for a line that names the interpreter.
func commandTexts(sc scenario.Scenario, wanted func(path, text string) bool) (texts []string) {
	for _, command := range slices.Concat(sc.Start.Before, []string{sc.Procedure}, sc.Ending.Then) {
		line := strings.TrimPrefix(strings.TrimPrefix(command, scenario.ShellPrefix), scenario.ScriptVerb+" ")
		texts = append(texts, line)
		for _, path := range namedFiles(line, sc.Dir) {
			content, _ := os.ReadFile(path) // the script reports an unreadable file
			if text := string(content); wanted(path, text) {
				texts = append(texts, shellComment.ReplaceAllString(strings.TrimPrefix(text, "#!"), ""))
			}
		}
	}
	return texts
}

// AnsibleLimit is why a scenario that CallsAnsible runs on the container lab.
const AnsibleLimit = "the " + rig.EmbeddedLab + " lab does not support Ansible"

var ansibleCall = regexp.MustCompile(`(?m)\bansible-playbook(\s|$)|(^|[;&|(])\s*(\w+=\S*\s+)*ansible\s`)

// CallsAnsible reports whether a shell command of a scenario, or a script that one names, calls Ansible.
// The embedded lab notices a call that is further down.
func CallsAnsible(sc scenario.Scenario) bool {
	return slices.ContainsFunc(commandTexts(sc, isProgram), ansibleCall.MatchString)
}

// addressHint names an address that a script has probably hard-coded, and that is no host of the
// lab. It is empty if there is none. The output shows those that came from other files.
func addressHint(lab backend.Lab, line, dir, output string) string {
	const advice = "; pass addresses as arguments, or read them from $INVENTORY"
	foreign := func(where, text string, private bool) string {
		for _, word := range dottedNumbers.FindAllString(text, -1) {
			switch a, err := netip.ParseAddr(word); {
			case err != nil || slices.Contains(lab.Hosts(), word):
			case lab.Here(word) != word:
				return fmt.Sprintf("%s has the address %s, which is %s in this lab%s", where, word, lab.Here(word), advice)
			case private && a.IsPrivate():
				return fmt.Sprintf("%s has the address %s, which is not a host of this lab%s", where, word, advice)
			}
		}
		return ""
	}
	for _, path := range namedFiles(line, dir) {
		text, _ := os.ReadFile(path) // an unreadable file gives no hint
		if !isProgram(path, string(text)) {
			continue // the lab replaces an inventory
		}
		if hint := foreign(filepath.Base(path), shellComment.ReplaceAllString(string(text), ""), true); hint != "" {
			return hint
		}
	}
	return foreign("the script's output", output, false)
}
