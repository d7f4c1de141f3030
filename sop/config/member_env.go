package config

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// variable returns etcd's environment variable for an option: its name in upper case, with the
// prefix ETCD_. The variables for certificates have their own names.
func variable(key string) string {
	return "ETCD_" + strings.ToUpper(strings.ReplaceAll(key, "-", "_"))
}

// settingOf returns the option for one of etcd's environment variables. It reports false for
// any other variable.
func settingOf(variable string) (key string, is bool) {
	rest, is := strings.CutPrefix(variable, "ETCD_")
	return strings.ToLower(strings.ReplaceAll(rest, "_", "-")), is
}

const peerPrefix = "ETCD_PEER_"

// ParseConf reads a member's configuration in either form.
func ParseConf(form Form, content []byte) (Member, error) {
	if form != Env {
		return ParseMember(content)
	}
	m, err := parseEnv(content)
	if err != nil {
		return Member{}, fmt.Errorf("read etcd's environment: %w", err)
	}
	return m, nil
}

// parseEnv parses an environment file. Settings that the file lacks come from the unit or from
// etcd's defaults.
func parseEnv(content []byte) (Member, error) {
	var m Member
	var peer TLSFiles
	var listenPeer, listenClient []string
	text := map[string]*string{
		variable(keyName): &m.Name, variable(keyDataDir): &m.DataDir, variable(keyWALDir): &m.WALDir,
		variable(keyToken): &m.Token, variable(keyState): &m.State,
		variable(keyPeerURL): &m.PeerURL, variable(keyClientURL): &m.ClientURL,
		variable(keyCompactionMode): &m.CompactionMode, variable(keyRetention): &m.CompactionRetention,
		variable(keyCA): &m.CAFile, variable(keyCert): &m.CertFile, variable(keyKey): &m.KeyFile,
		peerPrefix + "TRUSTED_CA_FILE": &peer.CAFile, peerPrefix + "CERT_FILE": &peer.CertFile, peerPrefix + "KEY_FILE": &peer.KeyFile,
	}
	for _, a := range envEntries(content) {
		if !strings.HasPrefix(a.name, "ETCD_") {
			continue
		}
		var err error
		switch a.name {
		case variable(keyInitial):
			m.Initial, err = parseInitial(a.value)
		case variable(keyListenPeer):
			listenPeer = textfmt.Items(a.value)
		case variable(keyListenClient):
			listenClient = textfmt.Items(a.value)
		case variable(keyElection):
			m.ElectionMs, err = strconv.Atoi(a.value)
		case variable(keyHeartbeat):
			m.HeartbeatMs, err = strconv.Atoi(a.value)
		case variable(keyQuota):
			m.QuotaBytes, err = strconv.ParseInt(a.value, 10, 64)
		default:
			if at, ok := text[a.name]; ok {
				*at = a.value
				break
			}
			m.Other = append(m.Other, Setting{Key: a.name, Value: a.value})
		}
		if err != nil {
			return Member{}, fmt.Errorf("line %d: %s: %w", a.line, a.name, err)
		}
	}
	if !slices.Equal(listenPeer, derivedListenPeer(m.PeerURL)) {
		m.ListenPeer = listenPeer
	}
	if !slices.Equal(listenClient, derivedListenClient(m.ClientURL)) {
		m.ListenClient = listenClient
	}
	if peer != (TLSFiles{m.CAFile, m.CertFile, m.KeyFile}) {
		m.PeerTLS = &peer
	}
	return m, nil
}

// RenderConf returns a member's configuration in either form.
func (m Member) RenderConf(form Form) []byte {
	if form != Env {
		return m.Render()
	}
	var b bytes.Buffer
	b.WriteString(`# One member of an etcd cluster. Written by etcdrill; read by the unit.
# https://etcd.io/docs/latest/op-guide/configuration/
#
# The variables that begin with ETCD_INITIAL_ are read once, while the data
# directory is empty. Afterwards the cluster knows its members better than this.

`)
	set := func(name, value string) {
		if value != "" {
			fmt.Fprintf(&b, "%s=\"%s\"\n", name, envValue(value))
		}
	}
	number := func(key string, n int64) {
		if n != 0 {
			set(variable(key), strconv.FormatInt(n, 10))
		}
	}
	set(variable(keyName), m.Name)
	set(variable(keyDataDir), m.DataDir)
	set(variable(keyWALDir), m.WALDir)
	set(variable(keyToken), m.Token)
	set(variable(keyState), m.State)
	set(variable(keyInitial), formatInitial(m.Initial))
	set(variable(keyPeerURL), m.PeerURL)
	set(variable(keyListenPeer), strings.Join(orElse(m.ListenPeer, derivedListenPeer(m.PeerURL)), ","))
	set(variable(keyListenClient), strings.Join(orElse(m.ListenClient, derivedListenClient(m.ClientURL)), ","))
	set(variable(keyClientURL), m.ClientURL)
	number(keyElection, int64(m.ElectionMs))
	number(keyHeartbeat, int64(m.HeartbeatMs))
	number(keyQuota, m.QuotaBytes)
	set(variable(keyCompactionMode), m.CompactionMode)
	set(variable(keyRetention), m.CompactionRetention)
	peer := TLSFiles{m.CAFile, m.CertFile, m.KeyFile}
	if m.PeerTLS != nil {
		peer = *m.PeerTLS
	}
	for _, side := range []struct {
		prefix string
		files  TLSFiles
	}{{"ETCD_", TLSFiles{m.CAFile, m.CertFile, m.KeyFile}}, {peerPrefix, peer}} {
		set(side.prefix+"CERT_FILE", side.files.CertFile)
		set(side.prefix+"KEY_FILE", side.files.KeyFile)
		set(side.prefix+"TRUSTED_CA_FILE", side.files.CAFile)
	}
	for _, s := range m.Other {
		set(s.Key, s.Value)
	}
	return b.Bytes()
}

// envValue escapes a value for use between double quotes in a systemd environment file.
func envValue(v string) string {
	return strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", "$", `\$`).Replace(v)
}
