package clients

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// A PatroniInstance is one Patroni with the configuration that it has at its next start: its file
// or the files of its directory, and then its variables. It holds passwords.
type PatroniInstance struct {
	Client
	Scope, Name string
	// Prefix is that of its keys, with a final slash and the Citus group; "" if unknown.
	Prefix string
	// ScopePrefix is Prefix without the Citus group. The groups read each other's keys.
	ScopePrefix string
	DataDir     string // absolute; "" if unknown
	ConfigDir   string // has postgresql.conf; "" if that is DataDir
	BinDir      string // PostgreSQL's programs; "" if they are in Patroni's PATH
	// ConfigName, PostgresName and PgCtlName replace "postgresql" in postgresql.conf, and the names of two
	// programs. They are empty by default.
	ConfigName, PostgresName, PgCtlName string
	SocketDir                           string // the first of unix_socket_directories; "" if the local configuration has none
	hbaFile                             string // see HBAFile
	hbaRules                            string // postgresql.pg_hba, joined by commas
	hbaRulesByRole                      string // likewise, with a line for each key such as pg_hba_primary
	// PostgresConnect is the advertised host:port of PostgreSQL.
	PostgresConnect string
	// NoFailover is set if its tags forbid a promotion.
	NoFailover bool
	// HasFenceTag is set if a file has the lines of WithFenceTag. Without those, it allows a promotion.
	HasFenceTag bool
	// FailoverPriority is the text of that tag; "" if it has none.
	FailoverPriority string
	// RunsAs is the user who opens its files; "" if unknown. RunsAsGroup is its unit's Group=.
	RunsAs, RunsAsGroup string

	Store string     // "etcd3", "etcd", "consul", ...; "" if unknown
	Etcd  EtcdAccess // zero with another store
	REST  RESTAccess
	Ctl   CtlContext

	Unfollowed []UnfollowedKey

	// Unreadable says why its configuration is not fully known; nil if it is. The other fields
	// then hold what could be read.
	Unreadable error
}

// An EtcdAccess is the section etcd3 or etcd of an instance.
type EtcdAccess struct {
	Endpoints      []string // host:port; empty with DNS discovery
	TLS            bool
	CA, Cert, Key  string // paths on the host
	User, Password string
	ByURL          bool // url or proxy names one endpoint
	OneHost        bool // host names one endpoint
	UseProxies     bool // it does not discover the members
	// SkipsVerification is set if it accepts any certificate, and SkipsName if it accepts one for another host.
	SkipsVerification, SkipsName bool
}

// Location says where the files of its PostgreSQL are.
func (i PatroniInstance) Location() pgdata.Location {
	return pgdata.Location{DataDir: i.DataDir, ConfigDir: i.ConfigDir, ConfigName: i.ConfigName, BinDir: i.BinDir}
}

// PostgresProgram returns the path of the server's program, or its name if it is in Patroni's PATH.
func (i PatroniInstance) PostgresProgram() string {
	return i.program(cmp.Or(i.PostgresName, "postgres"))
}

// PgCtlProgram is PostgresProgram for pg_ctl.
func (i PatroniInstance) PgCtlProgram() string { return i.program(cmp.Or(i.PgCtlName, "pg_ctl")) }

func (i PatroniInstance) program(name string) string {
	if path.IsAbs(name) {
		return name
	}
	return path.Join(i.BinDir, name)
}

// UsesEtcd reports whether the instance's store is known to be an etcd.
func (i PatroniInstance) UsesEtcd() bool { return i.Store == "etcd3" || i.Store == "etcd" }

// Patroni reads the configuration of a client that is a Patroni.
func (c Client) Patroni(facts host.Facts) PatroniInstance {
	from := c.patroniSources(facts)
	i, invalid := instanceOf(from)
	i.Client = c
	i.Etcd.Endpoints = slices.Clone(i.Etcd.Endpoints)
	i.Unreadable = cmp.Or(c.checkReadable(facts), invalid, i.checkComplete())

	unit, process := facts.Units[c.Unit], c.process(facts)
	dir := cmp.Or(process.Dir, unit.Dir)
	i.RunsAs, i.RunsAsGroup = cmp.Or(process.User, unit.User), unit.Group
	if c.isStartedDirectly(facts) {
		i.RunsAs, dir = cmp.Or(i.RunsAs, "root"), cmp.Or(dir, "/")
	}
	tlsFiles := []*string{&i.Etcd.CA, &i.Etcd.Cert, &i.Etcd.Key, &i.REST.Credentials.Cert, &i.REST.Credentials.Key}
	isRelative := func(file *string) bool { return *file != "" && !path.IsAbs(*file) }
	i.Ctl = c.ctlContext(facts, from, slices.ContainsFunc(tlsFiles, isRelative))
	for _, file := range append(tlsFiles, &i.DataDir, &i.ConfigDir, &i.BinDir) {
		if isRelative(file) && path.IsAbs(dir) {
			*file = path.Join(dir, *file)
		}
	}
	if path.IsAbs(i.DataDir) {
		i.DataDir = path.Clean(i.DataDir)
	} else {
		i.DataDir = ""
	}
	return i
}

// PatroniInstances returns the instances among the clients of a host. A file that no unit or process
// reads counts unless it is only for patronictl, or describes an instance that is listed already.
func PatroniInstances(facts host.Facts, found []Client) (all []PatroniInstance) {
	var unused []PatroniInstance
	for _, c := range found {
		switch {
		case c.Kind != Patroni:
		case c.Unit != "" || c.PID != 0:
			all = append(all, c.Patroni(facts))
		default:
			unused = append(unused, c.Patroni(facts))
		}
	}
	for _, i := range unused {
		if !i.isOnlyForPatronictl(facts) && !slices.ContainsFunc(all, i.isSameAs) {
			all = append(all, i)
		}
	}
	return all
}

func (i PatroniInstance) isOnlyForPatronictl(facts host.Facts) bool {
	if i.Name != "" || i.DataDir != "" {
		return false
	}
	_, invalid := i.patroniSettings(facts)
	return invalid == nil && i.checkReadable(facts) == nil
}

// IgnoresLoginVariables reports whether the instance has PATRONI_ETCD3_USERNAME, and Patroni ignores it
// because no other variable sets a key of etcd3.
func (i PatroniInstance) IgnoresLoginVariables(facts host.Facts) bool {
	env := i.startEnv(facts)
	return lastValue(env, storeVariable("etcd3", "username")) != "" && len(storeSettingsIn(env, "etcd3")) == 0
}

// HasOldLoginVariables reports whether the instance's unit sets another login than its process has. A
// reload does not change that.
func (i PatroniInstance) HasOldLoginVariables(facts host.Facts) bool {
	running, next := i.process(facts).Env, i.Env(facts)
	return len(running) > 0 && slices.ContainsFunc([]string{"username", "password"}, func(key string) bool {
		wanted := lastValue(next, storeVariable("etcd3", key))
		return wanted != "" && wanted != lastValue(running, storeVariable("etcd3", key))
	})
}

func (i PatroniInstance) isSameAs(other PatroniInstance) bool {
	if i.DataDir != "" && other.DataDir != "" {
		return i.DataDir == other.DataDir
	}
	return i.Prefix == other.Prefix && i.Name == other.Name
}

func (i PatroniInstance) checkComplete() error {
	switch {
	case i.Store == "":
		return fmt.Errorf("%s configures no store, such as etcd3", cmp.Or(i.Dir, i.Path))
	case i.Scope == "":
		return fmt.Errorf("%s has no scope", cmp.Or(i.Dir, i.Path))
	}
	return nil
}

// checkReadable returns an error if a source of the client's settings cannot be read.
func (c Client) checkReadable(facts host.Facts) error {
	unit := facts.Units[c.Unit]
	for _, file := range slices.Concat(c.Files(facts), unit.EnvFiles) {
		if problem := facts.Files[file].Problem; problem != "" {
			return fmt.Errorf("%s cannot be read: %s", file, problem)
		}
	}
	if unit.EnvIncomplete {
		return member.HiddenVariable(c.Unit)
	}
	if p := c.process(facts); !c.isStartedDirectly(facts) && p.Problem != "" && len(p.Env) == 0 {
		return fmt.Errorf("the variables of process %d cannot be read: %s", p.PID, p.Problem)
	}
	return nil
}

// wholeConfiguration is the variable that holds the YAML of a Patroni without a file.
const wholeConfiguration = "PATRONI_CONFIGURATION"

// needsNoFile reports whether the variables of a Patroni can take the place of its file.
func needsNoFile(env []string) bool {
	return lastValue(env, wholeConfiguration) != "" || lastValue(env, "PATRONI_SCOPE") != ""
}

func (s patroniSettings) instance() (i PatroniInstance, invalid error) {
	if at := slices.IndexFunc(patroniStores, s.hasSection); at >= 0 {
		i.Store = patroniStores[at]
	}
	i.Scope = s["scope"]
	i.Name = cmp.Or(s["name"], s["postgresql.name"])
	i.DataDir = s["postgresql.data_dir"]
	i.ConfigDir = s["postgresql.config_dir"]
	i.NoFailover = s.forbidsFailover()
	i.FailoverPriority = s["tags.failover_priority"]
	i.BinDir = s["postgresql.bin_dir"]
	i.ConfigName = s["postgresql.config_base_name"]
	i.PostgresName = s["postgresql.bin_name.postgres"]
	i.PgCtlName = s["postgresql.bin_name.pg_ctl"]
	i.hbaFile = s["postgresql.parameters.hba_file"]
	i.hbaRules = s["postgresql.pg_hba"]
	for _, role := range []string{"primary", "replica", "standby_leader"} {
		if rules := s["postgresql.pg_hba_"+role]; rules != "" {
			i.hbaRulesByRole += rules + "\n"
		}
	}
	i.SocketDir, _, _ = strings.Cut(s["postgresql.parameters.unix_socket_directories"], ",")
	i.Unfollowed = s.unfollowedKeys(i.Store)
	i.PostgresConnect = s["postgresql.connect_address"]
	i.REST = s.restAccess()
	if i.Scope != "" {
		namespace := cmp.Or(s["namespace"], s[i.Store+".namespace"])
		i.ScopePrefix = config.Patroni{Namespace: namespace, Scope: i.Scope}.Prefix()
		i.Prefix = i.ScopePrefix
		if group, err := strconv.Atoi(s["citus.group"]); err == nil && cmp.Or(s["citus.database"], s["citus.databases"]) != "" {
			i.Prefix += strconv.Itoa(group) + "/"
		}
	}
	if i.UsesEtcd() {
		i.Etcd, invalid = s.etcdAccess(i.Store)
	}
	return i, invalid
}

// forbidsFailover reads the tags as Patroni does: nofailover wins over failover_priority.
func (s patroniSettings) forbidsFailover() bool {
	if tag := s["tags.nofailover"]; tag != "" {
		return !isFalse(tag)
	}
	priority, err := strconv.Atoi(s["tags.failover_priority"])
	return err == nil && priority <= 0
}

// etcdAccess has package config interpret the merged section. The keys of etcd and etcd3 are the same.
func (s patroniSettings) etcdAccess(store string) (EtcdAccess, error) {
	content, err := yaml.Marshal(map[string]map[string]string{"etcd3": s.section(store)})
	if err != nil {
		return EtcdAccess{}, fmt.Errorf("merge the section %s: %w", store, err)
	}
	p, invalid := config.ParsePatroni(content)
	endpoints, err := config.PatroniEndpoints(content)
	if invalid != nil || (err != nil && !errors.Is(err, config.ErrNoEndpoints)) {
		return EtcdAccess{}, fmt.Errorf("%s.url or %[1]s.proxy is not a URL of the form https://HOST:PORT", store)
	}
	return EtcdAccess{
		Endpoints:  endpoints,
		TLS:        !p.HTTP,
		CA:         p.CA,
		Cert:       p.Cert,
		Key:        p.Key,
		User:       p.User,
		Password:   p.Password,
		ByURL:      p.ByURL,
		OneHost:    p.OneHost,
		UseProxies: p.UseProxies,

		SkipsVerification: s.isOff(store + ".verify"),
		SkipsName:         s.isOff(store + ".verify_hostname"),
	}, nil
}
