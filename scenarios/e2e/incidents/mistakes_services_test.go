package incidents

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// TestMistakesInServices breaks Patroni or vip-manager in each way in turn, and then a limit of etcd's unit.
// The clients are stubs with real files and units, which status probes against real members.
func TestMistakesInServices(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	const mistakesPerSeed = 2 // a seed takes about as long as that many of TestMistakes
	for seed := *firstMistake; seed < *firstMistake+(*mistakeSeeds+1)/mistakesPerSeed; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 2))
			m := &mistake{simulation: simulationOf(t, "", incident.Cluster{Records: true})}
			members := m.hosts[:mistakeMembers]
			c := m.installClient(pick(random, members...), []string{"patroni", "vip-manager"}[seed%2])
			report := m.status()
			require.False(t, report.NeedsAction(), report.Text())
			for _, e := range c.edits(&editor{t: t, random: random}) {
				c.apply(e.file, e.content)
				report = m.status()
				assert.NoError(t, e.judge(report.Diagnoses), "%s of %s; status said:\n%s", e.words, c.name, report.Text())
				c.apply(e.file, c.files[e.file])
			}
			if seed%2 == 0 {
				members = []string{pick(random, members...)}
			}
			limit := m.leakConnections(members, 170+random.IntN(50))
			report = m.status()
			assert.NoError(t, limit.judge(report.Diagnoses), "%s; status said:\n%s", limit.words, report.Text())
		})
	}
}

// A serviceEdit is a mistake that surely breaks a service, unless named is empty.
type serviceEdit struct {
	words         string
	file, content string // an empty content deletes the file
	named         string // status must say this
}

// blamesOthers matches the causes that no serviceEdit has.
var blamesOthers = regexp.MustCompile(`(?i)password|login|firewall|no quorum`)

// judge is the oracle. Only the cause, the evidence and the advice count as naming something, because the
// message of a client names its file in any case.
func (e serviceEdit) judge(diagnoses []report.Diagnosis) error {
	var all, explained string
	for _, d := range diagnoses {
		if d.NeedsAction() {
			explained += strings.Join(append([]string{d.Cause, d.Manual}, textfmt.Strings(d.Evidence)...), "\n") + "\n"
			all += d.Message + "\n" + d.Cause + d.Manual + "\n"
		}
	}
	switch {
	case e.named == "" && all != "":
		return errors.New("status raises a false alarm")
	case e.named != "" && all == "":
		return errors.New("status -check passes")
	case blamesOthers.MatchString(all):
		return fmt.Errorf("status names another cause: %s", blamesOthers.FindString(all))
	case !strings.Contains(explained, e.named):
		return fmt.Errorf("status does not name %s", e.named)
	}
	return nil
}

// A stubClient is a Patroni or a vip-manager whose program does nothing.
type stubClient struct {
	*mistake
	host, name, conf, unit string
	files                  map[string]string // as they are when it works
	caKey, certKey, keyKey string            // the names of its settings
}

const clientCA, clientCert, clientKey = "/etc/client/ca.crt", "/etc/client/client.crt", "/etc/client/client.key"

func (m *mistake) installClient(h, name string) stubClient {
	c := stubClient{mistake: m, host: h, name: name, unit: "/etc/systemd/system/" + name + ".service"}
	addresses := strings.Join(m.hosts[:mistakeMembers], ":2379,") + ":2379"
	var conf, arguments string
	if name == "patroni" {
		c.conf, c.caKey, c.certKey, c.keyKey = "/etc/patroni/patroni.yml", "cacert", "cert", "key"
		conf = "scope: shop\nname: shop-1\netcd3:\n  hosts: " + addresses + "\n  protocol: https\n" +
			"  cacert: " + clientCA + "\n  cert: " + clientCert + "\n  key: " + clientKey + "\n"
		arguments = c.conf
	} else {
		c.conf, c.caKey, c.certKey, c.keyKey = "/etc/vip-manager/shop.yml", "etcd-ca-file", "etcd-cert-file", "etcd-key-file"
		conf = "trigger-key: /service/shop/leader\ntrigger-value: shop-1\nip: 127.0.0.9\nnetmask: 24\ninterface: lo\n" +
			"dcs-type: etcd\ndcs-endpoints:\n  - https://" + strings.ReplaceAll(addresses, ",", "\n  - https://") +
			"\netcd-ca-file: " + clientCA + "\netcd-cert-file: " + clientCert + "\netcd-key-file: " + clientKey + "\n"
		arguments = "--config=" + c.conf
	}
	own, _ := m.readFiles(h)
	paths := m.Rig.Paths(h)
	c.files = map[string]string{
		c.conf:     conf,
		c.unit:     "[Service]\nStartLimitBurst=0\nExecStart=/usr/bin/" + name + " " + arguments + "\n",
		clientCA:   string(own[paths.CA].Content),
		clientCert: string(own[paths.Cert].Content),
		clientKey:  string(own[paths.Key].Content),
	}
	m.writeAsRoot(h, "/usr/bin/"+name, "etcdrill embedded idle\n")
	for file, content := range c.files {
		m.writeAsRoot(h, file, content)
	}
	c.apply(c.unit, c.files[c.unit])
	return c
}

func (m *mistake) writeAsRoot(h, file, content string) {
	m.do(h, host.MakeDir{Path: path.Dir(file), Owner: "root", Group: "root", Mode: 0o755},
		host.WriteFile{Path: file, Content: []byte(content), Owner: "root", Group: "root", Mode: 0o755})
}

// apply replaces a file, and restarts the client if that is its unit.
func (c stubClient) apply(file, content string) {
	if content == "" {
		c.do(c.host, host.RemoveFile{Path: file})
		return
	}
	c.writeAsRoot(c.host, file, content)
	if file == c.unit {
		c.do(c.host, host.Systemctl{Verb: host.DaemonReload}, host.Systemctl{Verb: host.Restart, Unit: path.Base(c.unit)})
	}
}

// edits draws one mistake of each kind.
func (c stubClient) edits(e *editor) []serviceEdit {
	ca, err := pki.NewCA(cryptorand.Reader, time.Now())
	require.NoError(c.t, err)
	foreign, err := ca.Issue(cryptorand.Reader, time.Now(), pki.Leaf{Name: "other", Host: c.host})
	require.NoError(c.t, err)
	replace := func(file, old, wrong, named string) serviceEdit {
		words := fmt.Sprintf("change `%s` to `%s`", old, wrong)
		return serviceEdit{words, file, strings.ReplaceAll(c.files[file], old, wrong), named}
	}
	n := e.random.IntN(3)
	file, key := []string{clientCA, clientCert, clientKey}[n], []string{c.caKey, c.certKey, c.keyKey}[n]
	setting := pick(e.random, "User=missing", "Group=missing", "WorkingDirectory=/missing")
	directive, _, _ := strings.Cut(setting, "=")
	all := []serviceEdit{
		{"add a comment", c.conf, "# cacert: /old\n" + c.files[c.conf], ""},
		{"trust another CA", clientCA, string(ca.CertPEM), clientCA},
		{"install another key", clientKey, string(foreign.KeyPEM), c.keyKey},
		{"delete " + file, file, "", key},
		{"lose the second half of " + file, file, c.files[file][:len(c.files[file])/2], key},
		replace(c.conf, file, e.misspell(file), key),
		replace(c.conf, "https", "http", "listen-client-urls"),
		replace(c.unit, "/usr/bin/", "/usr/sbin/", "ExecStart="),
		replace(c.unit, "[Service]\n", "[Service]\n"+setting+"\n", directive+"="),
	}
	if c.name == "patroni" {
		all = append(all, replace(c.conf, "etcd3:", "etcd:", "etcd3"))
	}
	return all
}

// leakConnections restarts some members with a limit of open files, and then holds more connections to each
// than it accepts.
func (m *mistake) leakConnections(members []string, limit int) serviceEdit {
	const dropIn = "/etc/systemd/system/" + layout.Unit + ".d/limit.conf"
	for _, h := range members {
		m.writeAsRoot(h, dropIn, fmt.Sprintf("[Service]\nLimitNOFILE=%d\n", limit))
		m.do(h, host.Systemctl{Verb: host.DaemonReload}, host.Systemctl{Verb: host.Restart, Unit: layout.Unit})
	}
	for _, h := range members {
		from := m.Rig.Lab.Host(m.hosts[mistakeMembers]).(forwarder)
		for range limit - 100 {
			conn, err := from.DialContext(m.t.Context(), h+":2379")
			require.NoError(m.t, err)
			m.t.Cleanup(func() { _ = conn.Close() })
		}
	}
	words := fmt.Sprintf("LimitNOFILE=%d on %s, and a client that leaks connections", limit, strings.Join(members, ", "))
	return serviceEdit{words: words, named: "LimitNOFILE"}
}

// A forwarder is a host that opens connections for this process.
type forwarder interface {
	DialContext(ctx context.Context, address string) (net.Conn, error)
}

func TestOracleOfServiceMistakes(t *testing.T) {
	wrongCA := serviceEdit{named: clientCA}
	for _, c := range []struct {
		edit    serviceEdit
		said    report.Diagnosis
		verdict string
	}{
		{wrongCA, report.Diagnosis{Manual: "Check " + clientCA}, ""},
		{wrongCA, report.Diagnosis{Manual: "Check " + clientCA, Severity: advice.SeverityInfo}, "passes"},
		{wrongCA, report.Diagnosis{Manual: "Check " + clientCA + ", the user or the password"}, "another cause"},
		{wrongCA, report.Diagnosis{Message: "Patroni is rejected"}, "does not name"},
		{serviceEdit{}, report.Diagnosis{Message: "Patroni is rejected"}, "false alarm"},
	} {
		if err := c.edit.judge([]report.Diagnosis{c.said}); c.verdict == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.verdict)
		}
	}
}
