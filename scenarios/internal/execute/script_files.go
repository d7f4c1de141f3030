package execute

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/internal/backend"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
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
	dottedNumbers = regexp.MustCompile(`\d+(\.\d+)+`)
	shellComment  = regexp.MustCompile(`(?m)(^|\s)#.*`)
)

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
		if !strings.HasPrefix(string(text), "#!") && filepath.Ext(path) != ".sh" {
			continue // the lab replaces an inventory
		}
		if hint := foreign(filepath.Base(path), shellComment.ReplaceAllString(string(text), ""), true); hint != "" {
			return hint
		}
	}
	return foreign("the script's output", output, false)
}
