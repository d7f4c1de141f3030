package incidents

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	cryptorand "crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// An edit is what a person does on one host.
type edit struct {
	words   string
	act     host.Act
	subject subject
	file    string
	// names are the texts that identify the edit besides its file: the setting, and a wrong value.
	names []string
}

// An editKind draws an edit from the files of a host.
type editKind struct {
	draw func(*editor) edit
	fits func(layout.Layout) bool // nil for all layouts
}

// editKinds are used in turn, so that consecutive seeds cover them all.
func editKinds() []editKind {
	return []editKind{
		{draw: (*editor).deleteSetting},
		{draw: (*editor).misspellSetting},
		{draw: (*editor).misspellValue},
		{draw: (*editor).changeURL},
		{draw: (*editor).editHarmlessly},
		{draw: (*editor).changeValue},
		{draw: (*editor).addSetting},
		{draw: (*editor).damageFile},
		{draw: (*editor).editHostsFile, fits: func(l layout.Layout) bool { return l.NamedURLs }},
		{draw: (*editor).denyAccess, fits: func(l layout.Layout) bool { return l.User != "root" }},
		{draw: (*editor).replaceCertificate, fits: layout.Layout.TLS},
	}
}

// An editor has the files of one host. Editors with the same random source make the same edit on
// the hosts of one cluster.
type editor struct {
	t      *testing.T
	random *rand.Rand

	paths    fault.Paths
	files    map[string]host.File
	settings []settingLine
	siblings []settingLine // the settings of another member
	hostname string        // of a member; empty if URLs have addresses
	spare    string        // the address of a host without a member
	keys     pki.Dir
}

func pick[T string | int | edit | settingLine | layout.Layout](random *rand.Rand, from ...T) T {
	return from[random.IntN(len(from))]
}

// A settingLine is a line with a YAML key, a variable, a flag or a directive of the unit.
type settingLine struct {
	file                                 string
	number                               int // from 0
	before, key, separator, value, after string
}

var (
	aSettingLine = regexp.MustCompile(`^(\s*(?:Environment=|--)?)([A-Za-z][\w-]*)((?:[:=] *| )?["']?)([^\\]*?)(["']?(?: \\| *#.*)?)$`)
	// startsEtcd matches the directives of a unit that decide how etcd is started.
	startsEtcd = regexp.MustCompile(`^(User|ExecStart|EnvironmentFile|WorkingDirectory)$`)
)

// settingLines returns the lines of a file that concern etcd's server.
func settingLines(file string, content []byte) (all []settingLine) {
	for i, line := range strings.Split(string(content), "\n") {
		m := aSettingLine.FindStringSubmatch(line)
		if m != nil && (m[2] == strings.ToLower(m[2]) || strings.HasPrefix(m[2], "ETCD_") || startsEtcd.MatchString(m[2])) {
			all = append(all, settingLine{file, i, m[1], m[2], m[3], m[4], m[5]})
		}
	}
	return all
}

func (l settingLine) String() string { return l.before + l.key + l.separator + l.value + l.after }

// flagName returns the name that a setting has as a flag.
func flagName(key string) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(key, "ETCD_")), "_", "-")
}

// pickSetting returns a setting whose line matches a pattern.
func (e *editor) pickSetting(pattern string) settingLine {
	differs := func(l settingLine) bool { return !regexp.MustCompile(pattern).MatchString(l.String()) }
	return pick(e.random, slices.DeleteFunc(slices.Clone(e.settings), differs)...)
}

// write replaces the content of a file, and keeps its owner and mode.
func (e *editor) write(file, content string) host.WriteFile {
	f := e.files[file]
	return host.WriteFile{Path: file, Content: []byte(content), Owner: f.Owner, Group: f.Group, Mode: f.Mode}
}

func (e *editor) lines(file string) []string {
	return strings.Split(string(e.files[file].Content), "\n")
}

// replaceLine puts other lines in the place of a setting.
func (e *editor) replaceLine(l settingLine, with ...string) host.WriteFile {
	return e.write(l.file, strings.Join(slices.Replace(e.lines(l.file), l.number, l.number+1, with...), "\n"))
}

func (e *editor) change(old, changed settingLine, wrong string) edit {
	return edit{
		words: fmt.Sprintf("change `%s` to `%s`", old, changed), act: e.replaceLine(old, changed.String()),
		subject: subjectOf(old.key), file: old.file, names: []string{old.key, wrong},
	}
}

func (e *editor) setValue(l settingLine, value string) edit {
	changed := l
	changed.value = value
	return e.change(l, changed, value)
}

// misspell leaves out or doubles a letter or a digit in the second half of a text.
func (e *editor) misspell(text string) string {
	places := regexp.MustCompile(`[[:alnum:]]`).FindAllStringIndex(text, -1)
	i := places[len(places)-1-e.random.IntN((len(places)+1)/2)][0]
	return text[:i] + pick(e.random, "", text[i:i+1]+text[i:i+1]) + text[i+1:]
}

func (e *editor) deleteSetting() edit {
	l := e.pickSetting(``)
	return edit{fmt.Sprintf("delete `%s`", l), e.replaceLine(l), subjectOf(l.key), l.file, []string{l.key}}
}

func (e *editor) misspellSetting() edit {
	l := e.pickSetting(``)
	changed := l
	changed.key = e.misspell(l.key)
	return e.change(l, changed, changed.key)
}

func (e *editor) misspellValue() edit {
	l := e.pickSetting(`\w[:= ] *["']?[-/%]*\w`)
	return e.setValue(l, e.misspell(l.value))
}

var aURL = regexp.MustCompile(`(https?)://([\w.-]+):(\d+)`)

// changeURL changes the scheme, the host or the port of the first URL of a setting.
func (e *editor) changeURL() edit {
	l := e.pickSetting(aURL.String())
	url := aURL.FindStringSubmatch(l.value)
	scheme, name, port := url[1], url[2], url[3]
	wrong := pick(e.random,
		map[string]string{"http": "https", "https": "http"}[scheme]+"://"+name+":"+port,
		name+":"+port,
		scheme+"://"+pick(e.random, "127.0.0.1", e.spare)+":"+port,
		scheme+"://"+name+":"+pick(e.random, "2390", map[string]string{"2379": "2380", "2380": "2379"}[port]))
	return e.setValue(l, strings.Replace(l.value, url[0], wrong, 1))
}

// changeValue takes a value from another member, inverts a switch, or scales a number.
func (e *editor) changeValue() edit {
	var edits []edit
	for i, l := range e.settings {
		switch {
		case i < len(e.siblings) && e.siblings[i].key == l.key && e.siblings[i].value != l.value:
			edits = append(edits, e.setValue(l, e.siblings[i].value))
		case l.value == "true" || l.value == "false":
			edits = append(edits, e.setValue(l, fmt.Sprint(l.value == "false")))
		case l.value != "" && strings.Trim(l.value, "0123456789") == "":
			edits = append(edits, e.setValue(l, pick(e.random, l.value+"000", l.value[:1]+"0", l.value+"ms")))
		}
	}
	return pick(e.random, edits...)
}

// add writes a new setting in the form that the other settings have.
func (e *editor) add(name, value string, about subject) edit {
	model := e.pickSetting(`(?i)listen.client.urls`)
	added := model
	if added.key, added.value = name, value; strings.HasPrefix(model.key, "ETCD_") {
		added.key = "ETCD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	}
	act := e.replaceLine(model, model.String(), added.String())
	return edit{fmt.Sprintf("add `%s`", added), act, about, model.file, []string{added.key}}
}

func (e *editor) addSetting() edit {
	name, value, _ := strings.Cut(pick(e.random, "quota-backend-bytes=8GB", "auto-compaction-mode=hourly",
		"enable-v2=true", "log-level=verbose", "log-outputs=/var/log/etcd/etcd.log", "max-request-bytes=10",
		"listen-metrics-urls=http://0.0.0.0:2379", "tls-min-version=1.2", "wal-dir=/var/lib/etcd/wal"), "=")
	return e.add(name, value, subjectOf(name))
}

func (e *editor) editHarmlessly() edit {
	l := e.pickSetting(`(?i)listen.client.urls`)
	other := e.pickSetting(`(?i)listen.peer.urls`)
	text, swapped := string(e.files[l.file].Content), e.lines(l.file)
	swapped[l.number], swapped[other.number] = swapped[other.number], swapped[l.number]
	backup := e.write(l.file, text)
	backup.Path += ".bak"
	hosts := string(e.files[hostsFile].Content) + e.spare + " backup\n"
	chosen := pick(e.random,
		e.add("log-level", pick(e.random, "warn", "error"), harmless),
		edit{words: "add a comment", file: l.file, act: e.write(l.file, "# "+l.key+"=http://old:2379\n\n"+text)},
		edit{words: "swap two settings", file: l.file, act: e.write(l.file, strings.Join(swapped, "\n"))},
		edit{words: "keep a copy", file: backup.Path, act: backup},
		edit{words: "add another host", file: hostsFile, act: e.write(hostsFile, hosts)})
	chosen.subject = harmless
	return chosen
}

// tlsFiles returns the member's certificate, key and CA file, if it has them.
func (e *editor) tlsFiles() []string {
	return slices.DeleteFunc([]string{e.paths.Cert, e.paths.Key, e.paths.CA}, func(f string) bool { return f == "" })
}

// damageFile deletes a file, pastes only its beginning, or copies the wrong file over it.
func (e *editor) damageFile() edit {
	file := pick(e.random, append(e.tlsFiles(), e.paths.Conf)...)
	content := string(e.files[file].Content)
	edits := []edit{
		{words: "delete the file", act: host.RemoveFile{Path: file}},
		{words: "lose the second half", act: e.write(file, content[:len(content)/2])},
	}
	about := aboutAllSettings
	if i := slices.Index(e.tlsFiles(), file); i >= 0 {
		other := e.tlsFiles()[(i+1+e.random.IntN(2))%3]
		edits = append(edits, edit{words: "overwrite it with " + other, act: e.write(file, string(e.files[other].Content))})
		about = aboutTLS
	}
	chosen := pick(e.random, edits...)
	chosen.subject, chosen.file = about, file
	return chosen
}

const hostsFile = "/etc/hosts"

// editHostsFile deletes, misspells or changes the line of a member.
func (e *editor) editHostsFile() edit {
	text := string(e.files[hostsFile].Content)
	old := regexp.MustCompile(`(?m)^\S+ ` + e.hostname + `$`).FindString(text)
	require.NotEmpty(e.t, old)
	address, _, _ := strings.Cut(old, " ")
	changed := pick(e.random, "", address+" "+e.misspell(e.hostname), "127.0.1.1 "+e.hostname, e.spare+" "+e.hostname)
	act := e.write(hostsFile, strings.Replace(text, old, changed, 1))
	return edit{fmt.Sprintf("change `%s` to `%s`", old, changed), act, aboutHostNames, hostsFile, nil}
}

// denyAccess takes from etcd's user something that it must open at its start.
func (e *editor) denyAccess() edit {
	targets := append(e.tlsFiles(), e.paths.DataDir)
	if strings.HasPrefix(e.pickSetting(`(?i)listen.client.urls`).separator, ":") { // systemd reads the other forms
		targets = append(targets, e.paths.Conf)
	}
	file := pick(e.random, targets...)
	if file == e.paths.DataDir {
		act := host.MakeDir{Path: file, Owner: "root", Group: "root", Mode: 0o700}
		return edit{"give the directory to root", act, aboutAccess, file, nil}
	}
	act := e.write(file, string(e.files[file].Content))
	if act.Mode = 0o200; e.random.IntN(3) > 0 {
		act.Owner, act.Group, act.Mode = "root", "root", 0o600
	}
	return edit{fmt.Sprintf("set the owner %s and the mode %04o", act.Owner, act.Mode), act, aboutAccess, file, nil}
}

// replaceCertificate issues a certificate with one flaw for the member's key.
func (e *editor) replaceCertificate() edit {
	pair, err := tls.X509KeyPair(e.files[e.paths.Cert].Content, e.files[e.paths.Key].Content)
	require.NoError(e.t, err)
	ca, err := tls.LoadX509KeyPair(e.keys.CACertPath(), e.keys.CAKeyPath())
	require.NoError(e.t, err)
	cert := *pair.Leaf
	cert.SignatureAlgorithm = x509.UnknownSignatureAlgorithm // the CA's key decides
	flaw := pick(e.random, "has expired", "names another host", "is for servers only", "is of another CA")
	switch flaw {
	case "has expired":
		cert.NotBefore, cert.NotAfter = time.Now().Add(-48*time.Hour), time.Now().Add(-time.Minute)
	case "names another host":
		cert.DNSNames, cert.IPAddresses = []string{"backup"}, nil
	case "is for servers only":
		cert.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	default:
		ca.Leaf = &x509.Certificate{Subject: pkix.Name{CommonName: "another-ca"}}
		ca.PrivateKey, err = ecdsa.GenerateKey(elliptic.P256(), cryptorand.Reader)
		require.NoError(e.t, err)
	}
	der, err := x509.CreateCertificate(cryptorand.Reader, &cert, ca.Leaf, cert.PublicKey, ca.PrivateKey)
	require.NoError(e.t, err)
	act := e.write(e.paths.Cert, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	return edit{"install a certificate that " + flaw, act, aboutTLS, e.paths.Cert, nil}
}

// readFiles returns the files that configure the member on a host, and the settings in them.
func (s *simulation) readFiles(h string) (map[string]host.File, []settingLine) {
	facts, err := s.Rig.Lab.Host(h).Look(s.t.Context(), host.Question{Units: []string{layout.Unit}})
	require.NoError(s.t, err)
	unit, p := facts.Units[layout.Unit], s.Rig.Paths(h)
	texts := slices.Concat([]string{unit.Path, p.Conf}, unit.DropIns, unit.EnvFiles)
	texts = slices.Compact(slices.Sorted(slices.Values(texts)))
	files := append([]string{hostsFile}, texts...)
	if p.Cert != "" {
		files = append(files, p.Cert, p.Key, p.CA)
	}
	facts, err = s.Rig.Lab.Host(h).Look(s.t.Context(), host.Question{Files: files})
	require.NoError(s.t, err)
	var settings []settingLine
	for _, file := range texts {
		settings = append(settings, settingLines(file, facts.Files[file].Content)...)
	}
	return facts.Files, settings
}
