package incidents

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// The oracle of the mistakes knows the edit, and reads etcd's log and the JSON of status.

// A subject is what an edit concerns. Its value matches the IDs of the diagnoses that can then be true.
type subject string

const (
	harmless       subject = ""
	aboutHostNames subject = `host-name-.*`
	aboutSetting   subject = `config-unusable|settings-.*`
	aboutListener          = aboutSetting + `|member-port-taken`
	aboutPeerURL           = aboutListener + `|peer-url-wrong|addresses-changed|inventory-urls-wrong|endpoints-outdated`
	aboutClientURL         = aboutListener + `|client-url-wrong|inventory-urls-wrong|endpoints-.*`
	aboutTLS               = aboutSetting + `|tls-.*|ca-mismatch|client-certificate-unusable`
	aboutAccess            = aboutSetting + `|member-permission-denied`
	// The data is still in the old directory, so it is neither lost nor damaged.
	aboutDataDir = aboutAccess +
		`|data-not-on-disk|member-foreign|split-cluster|data-rolled-back|cluster-changed`
	aboutAllSettings = aboutPeerURL + `|` + aboutClientURL + `|` + aboutTLS + `|` + aboutDataDir +
		`|member-binary-unusable`

	// symptoms are the diagnoses that say what fails, and not why.
	symptoms = `quorum-lost|cluster-unreachable|member-(stopped|crash-loop|unresponsive|partitioned)|peer-link-down|` +
		`client-(rejected|cannot-connect)|procedures-blocked`
)

func subjectOf(key string) subject {
	has := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(flagName(key)) }
	switch {
	case startsEtcd.MatchString(key):
		return aboutAllSettings
	case has(`peer-urls$|^initial-cluster$`):
		return aboutPeerURL
	case has(`client-urls$`):
		return aboutClientURL
	case has(`-urls$`):
		return aboutListener
	case has(`cert|key-file|ca-file|tls|transport`):
		return aboutTLS
	case has(`-dir$`):
		return aboutDataDir
	}
	return aboutSetting
}

var (
	admitsIgnorance = regexp.MustCompile(`(?i)cause is (not known|unknown)`)
	isCompound      = regexp.MustCompile(`[-_/]|[a-z][A-Z]`)
	// No edit touches the network.
	blamesNetwork = regexp.MustCompile(`(?i)firewall|open (the )?(peer |client )?port|restore the connections`)
	// anyRestartCauses matches the errors that etcd logs whenever a peer stops.
	anyRestartCauses = regexp.MustCompile(`refused|reset by peer|EOF|cancel|deadline|timed? ?out|closed|stopped`)
)

// otherCause returns an error for the first diagnosis that states a cause which the edit is not.
func otherCause(about subject, diagnoses []report.Diagnosis) error {
	possible := regexp.MustCompile(`^(` + symptoms + `|` + string(about) + `)$`)
	for _, d := range diagnoses {
		switch {
		case !d.NeedsAction() || admitsIgnorance.MatchString(d.Cause):
		case !possible.MatchString(d.ID):
			return fmt.Errorf("status names another cause: %s", d.ID)
		case blamesNetwork.MatchString(d.Cause + d.Manual):
			return fmt.Errorf("status blames the network: %s", d.ID)
		}
	}
	return nil
}

// explanation says how the diagnoses that need action account for the edits, or returns "". Notes do not
// count, because they name the same files for other reasons.
func explanation(edits []edit, log string, diagnoses []report.Diagnosis) string {
	var text string
	for _, d := range diagnoses {
		if d.NeedsAction() {
			text += strings.Join(append([]string{d.Message, d.Cause, d.Manual}, textfmt.Strings(d.Evidence)...), "\n") + "\n"
		}
	}
	for _, e := range edits {
		for _, name := range append([]string{e.file}, e.names...) {
			if isMentioned(name, text) || isMentioned(flagName(name), text) {
				return "names " + name
			}
		}
	}
	for _, reason := range reasonsIn(log) {
		if strings.Contains(text, reason) {
			return "quotes " + reason
		}
	}
	if admitsIgnorance.MatchString(text) {
		return "does not know"
	}
	return ""
}

// isMentioned reports whether a text has a name as a whole. A plain word such as "name" proves nothing.
func isMentioned(name, text string) bool {
	whole := regexp.MustCompile(`(^|[^\w/-]|--)` + regexp.QuoteMeta(name) + `($|[^\w-])`)
	return isCompound.MatchString(name) && whole.MatchString(text)
}

// reasonsIn returns the end of each error in a unit's log. That is where Go puts the reason.
func reasonsIn(log string) (reasons []string) {
	const length = 24
	for line := range strings.Lines(log) {
		var entry struct{ Level, Msg, Error string }
		reason := strings.TrimSpace(line)
		if json.Unmarshal([]byte(line), &entry) == nil {
			if reason = entry.Error; reason == "" && (entry.Level == "fatal" || entry.Level == "panic") {
				reason = entry.Msg
			}
		}
		if len(reason) >= length && !anyRestartCauses.MatchString(reason) {
			reasons = append(reasons, reason[len(reason)-length:])
		}
	}
	return reasons
}

func TestOracleOfMistakes(t *testing.T) {
	edits := []edit{{file: "/etc/etcd.env", names: []string{"ETCD_CERT_FILE", "ExecStart", "name"}}}
	const log = `{"level":"warn","error":"dial tcp 10.10.10.11:2380: connect: connection refused"}
{"level":"fatal","msg":"discovery failed","error":"cannot listen on TLS: KeyFile and CertFile are not presented"}`
	for message, isExplained := range map[string]bool{
		"/etc/etcd.env is incomplete":                             true,
		"the unit has no ExecStart":                               true,
		"cert-file is not set":                                    true,
		"etcd exits: KeyFile and CertFile are not presented":      true,
		"etcd exits: discovery failed: cannot listen on TLS: Key": false,
		"peer-cert-file is not set":                               false,
		"the name is not found":                                   false,
		"dial tcp 10.10.10.11:2380: connect: connection refused":  false,
	} {
		require.Equal(t, isExplained, explanation(edits, log, []report.Diagnosis{{Message: message}}) != "", message)
	}
	require.NotEmpty(t, explanation(edits, log, []report.Diagnosis{{Cause: "The cause is not known.", CauseUnknown: true}}))
	require.Empty(t, explanation(edits, log, []report.Diagnosis{{Message: "/etc/etcd.env", Severity: advice.SeverityInfo}}))

	for _, c := range []struct {
		report.Diagnosis
		isWrong bool
	}{
		{report.Diagnosis{ID: "tls-file-missing"}, false},
		{report.Diagnosis{ID: "member-crash-loop"}, false},
		{report.Diagnosis{ID: "member-slow", Cause: "The cause is not known.", CauseUnknown: true}, false},
		{report.Diagnosis{ID: "peer-url-wrong"}, true},
		{report.Diagnosis{ID: "member-wiped"}, true},
		{report.Diagnosis{ID: "quorum-lost", Manual: "Restore the connections."}, true},
	} {
		require.Equal(t, c.isWrong, otherCause(subjectOf("ETCD_CERT_FILE"), []report.Diagnosis{c.Diagnosis}) != nil, c.ID)
	}
}
