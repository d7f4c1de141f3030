package clients

import (
	"cmp"
	"path"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Title returns the name of the program for a message.
func (k Kind) Title() string {
	if k == Patroni {
		return "Patroni"
	}
	return string(k)
}

// SettingNames are the settings with which a client connects to etcd.
type SettingNames struct{ Endpoints, Scheme, CA, Cert, Key, User, Password string }

// SettingNames returns the names in the program's configuration file.
func (k Kind) SettingNames() SettingNames {
	if k == Patroni {
		return SettingNames{"hosts", "protocol", "cacert", "cert", "key", "username", "password"}
	}
	return SettingNames{
		"dcs-endpoints", "dcs-endpoints", "etcd-ca-file", "etcd-cert-file", "etcd-key-file", "etcd-user", "etcd-password",
	}
}

// MainPID returns the ID of the client's process, or 0 if it has none.
func (c Client) MainPID(facts host.Facts) int {
	return cmp.Or(c.process(facts).PID, facts.Units[c.Unit].PID)
}

// LogFiles returns the files that the client is configured to log to.
func (c Client) LogFiles(facts host.Facts) []string {
	if c.Kind != Patroni {
		return nil
	}
	settings, _ := c.patroniSettings(facts) // a Patroni that cannot read its settings logs to standard error
	dir := settings["log.dir"]
	if dir == "" {
		return nil
	}
	if !path.IsAbs(dir) {
		dir = path.Join("/", cmp.Or(c.process(facts).Dir, facts.Units[c.Unit].Dir), dir)
	}
	return []string{path.Join(dir, "patroni.log")}
}

// ConfigurationText returns the client's files and variables. It holds passwords.
func (c Client) ConfigurationText(facts host.Facts) string {
	texts := c.startEnv(facts)
	for _, name := range c.Files(facts) {
		texts = append(texts, string(facts.Files[name].Content))
	}
	return strings.Join(texts, "\n")
}
