package clients

// This table has each key of Patroni 5.0 in the sections etcd, etcd3, restapi, ctl and tags, the paths in
// postgresql, and the other keys that etcdrill reads. Its sources are patroni/validator.py, and Patroni's code
// for the keys that the validator lacks. It says which variables set a key, and it is the only way to a value:
// merged settings have no key that is missing here or is irrelevant. docs/reference/patroni-settings.md is generated
// from it.

// A treatment is what etcdrill does about a key.
type treatment string

const (
	followed   treatment = "followed"
	irrelevant treatment = "not needed"
	// unfollowed keys are reported by status, and by the procedures that update endpoints.
	unfollowed treatment = "**not followed**"
)

// A valueKind says how Patroni reads a value, if that is not as plain text.
type valueKind int

const (
	listValue    valueKind = iota + 1 // a variable holds YAML, whose brackets are optional
	numberValue                       // a variable with other text is ignored
	booleanValue                      // likewise
	truthValue                        // in a file, any text in quotes is true, even "false"
)

// A patroniKey is a row of the table.
type patroniKey struct {
	name      string // dotted; a key of etcd3 also stands for that of etcd
	variable  string // without "PATRONI_"; empty if there is none
	treatment treatment
	// note says what follows from the key, or why nothing does. That of an unfollowed key is also printed.
	note  string
	kind  valueKind
	byCtl bool // patronictl uses it, and gets it from no argument
}

func follow(name, variable, note string) patroniKey {
	return patroniKey{name: name, variable: variable, treatment: followed, note: note}
}

func ignore(name, variable, note string) patroniKey {
	return patroniKey{name: name, variable: variable, treatment: irrelevant, note: note}
}

func report(name, variable, note string) patroniKey {
	return patroniKey{name: name, variable: variable, treatment: unfollowed, note: note}
}

func (k patroniKey) as(kind valueKind) patroniKey {
	k.kind = kind
	return k
}

func (k patroniKey) forCtl() patroniKey {
	k.byCtl = true
	return k
}

// The notes that several keys share.
const (
	usesDNS     = "etcdrill neither reads nor changes SRV records, so keep them in step with the members yourself"
	onlyServer  = "only the server uses it"
	staysOnHost = "a request does not leave the API's host, so its certificate is not verified"
	comparesWAL = "a primary is chosen by the WAL that it has, however it got that"
	readsSync   = "etcdrill reads which standbys are synchronous, and does not choose them"
	rulesOfRole = "like `pg_hba`; the file may have the rules of any role"
	neverRun    = "etcdrill neither runs nor prints it"
)

// keyNamed returns a row of the table, or the zero row.
func keyNamed(name string) patroniKey {
	for _, k := range patroniKeys {
		if k.name == name {
			return k
		}
	}
	return patroniKey{}
}

var patroniKeys = []patroniKey{
	// patronictl uses all keys of the store.
	report("etcd", "", "etcdrill can neither update the endpoints of a Patroni on etcd's v2 API nor pause it, "+
		"and a snapshot lacks its keys"),
	follow("etcd3.host", "ETCD3_HOST", "one endpoint, if there is no `hosts`"),
	follow("etcd3.hosts", "ETCD3_HOSTS", "the endpoints, which are probed and updated").as(listValue),
	follow("etcd3.port", "ETCD3_PORT", "the default port in `hosts`; it replaces the port in `host`").as(numberValue),
	follow("etcd3.url", "ETCD3_URL", "one endpoint; it replaces `hosts`, `host`, `protocol` and the login"),
	follow("etcd3.proxy", "ETCD3_PROXY", "like `url` with `use_proxies`; the probe goes through the proxy, "+
		"whose own list of members you update"),
	report("etcd3.srv", "ETCD3_SRV", usesDNS),
	report("etcd3.discovery_srv", "", usesDNS),
	report("etcd3.srv_domain", "", usesDNS),
	ignore("etcd3.srv_suffix", "ETCD3_SRV_SUFFIX", "it matters only with `srv`"),
	follow("etcd3.use_proxies", "ETCD3_USE_PROXIES", "Patroni learns of new members only at its start, "+
		"which `patroni-knows` checks").as(booleanValue),
	follow("etcd3.protocol", "ETCD3_PROTOCOL", "the scheme of the probe"),
	follow("etcd3.username", "ETCD3_USERNAME", "the login of the probe, and the user that `enableAuth` creates"),
	follow("etcd3.password", "ETCD3_PASSWORD", "that user's password"),
	follow("etcd3.cacert", "ETCD3_CACERT", "the CA that the probe trusts"),
	follow("etcd3.cert", "ETCD3_CERT", "the certificate that the probe presents"),
	follow("etcd3.key", "ETCD3_KEY", "its key"),
	follow("etcd3.verify", "ETCD3_VERIFY", "if it is false, the probe does not blame the instance's CA file").as(booleanValue),
	follow("etcd3.verify_hostname", "ETCD3_VERIFY_HOSTNAME", "if it is false, the probe accepts a certificate for another host").as(booleanValue),
	ignore("etcd3.hostname_checks_common_name", "ETCD3_HOSTNAME_CHECKS_COMMON_NAME", "etcd itself needs the names as SANs"),
	follow("etcd3.namespace", "ETCD3_NAMESPACE", "the namespace, if there is none at the top of the file"),

	follow("restapi.listen", "RESTAPI_LISTEN", "the address at which the API is asked"),
	follow("restapi.connect_address", "RESTAPI_CONNECT_ADDRESS", "that address, if `listen` has a wildcard"),
	follow("restapi.authentication.username", "RESTAPI_USERNAME", "the login for a change, if `ctl` has none").forCtl(),
	follow("restapi.authentication.password", "RESTAPI_PASSWORD", "its password").forCtl(),
	follow("restapi.auth", "", "the same login as USER:PASSWORD, if there is no `authentication`"),
	follow("restapi.certfile", "RESTAPI_CERTFILE", "the API uses HTTPS. It is also the client certificate if `ctl` has none"),
	follow("restapi.keyfile", "RESTAPI_KEYFILE", "its key, if it is the client certificate"),
	follow("restapi.keyfile_password", "RESTAPI_KEYFILE_PASSWORD", "the password of that key"),
	follow("restapi.verify_client", "RESTAPI_VERIFY_CLIENT", "which requests get a client certificate"),
	follow("restapi.allowlist", "RESTAPI_ALLOWLIST", "`status` says if it excludes the instance's own host, and `SwitchOver` refuses. "+
		"Host names in it are resolved only through the host's `/etc/hosts`").as(listValue),
	follow("restapi.allowlist_include_members", "RESTAPI_ALLOWLIST_INCLUDE_MEMBERS",
		"the own host then counts as allowed").as(booleanValue),
	ignore("restapi.cafile", "RESTAPI_CAFILE", "a request shows whether the API accepts the client certificate").forCtl(),
	ignore("restapi.ciphers", "RESTAPI_CIPHERS", "the host's curl negotiates the cipher"),
	ignore("restapi.http_extra_headers", "RESTAPI_HTTP_EXTRA_HEADERS", "etcdrill reads no header"),
	ignore("restapi.https_extra_headers", "RESTAPI_HTTPS_EXTRA_HEADERS", "etcdrill reads no header"),
	ignore("restapi.server_tokens", "RESTAPI_SERVER_TOKENS", "etcdrill reads no header"),
	ignore("restapi.request_queue_size", "RESTAPI_REQUEST_QUEUE_SIZE", onlyServer),
	ignore("restapi.thread_pool_size", "", onlyServer),

	follow("ctl.certfile", "CTL_CERTFILE", "the client certificate for the API").forCtl(),
	follow("ctl.keyfile", "CTL_KEYFILE", "its key").forCtl(),
	follow("ctl.keyfile_password", "CTL_KEYFILE_PASSWORD", "the password of that key").forCtl(),
	follow("ctl.authentication.username", "CTL_USERNAME", "the login for a change").forCtl(),
	follow("ctl.authentication.password", "CTL_PASSWORD", "its password").forCtl(),
	follow("ctl.auth", "", "the same login as USER:PASSWORD, if there is no `authentication`"),
	ignore("ctl.cacert", "CTL_CACERT", staysOnHost).forCtl(),
	ignore("ctl.insecure", "CTL_INSECURE", staysOnHost).forCtl(),

	follow("tags.nofailover", "", "a recovery does not promote the instance. As in Patroni, "+
		"`\"false\"` in quotes counts as true").as(truthValue),
	follow("tags.failover_priority", "", "0 is like `nofailover`; otherwise it decides between instances with the same WAL"),
	ignore("tags.nosync", "", readsSync),
	ignore("tags.sync_priority", "", readsSync),
	ignore("tags.replicatefrom", "", comparesWAL),
	ignore("tags.nostream", "", comparesWAL),
	ignore("tags.clonefrom", "", "etcdrill creates no replica"),
	ignore("tags.noloadbalance", "", "etcdrill does not ask the page `/replica`"),

	follow("postgresql.data_dir", "POSTGRESQL_DATA_DIR", "where the role and the WAL of an instance are read"),
	follow("postgresql.config_dir", "POSTGRESQL_CONFIG_DIR", "the directory of `postgresql.conf` and `pg_hba.conf`"),
	follow("postgresql.config_base_name", "", "the name of `postgresql.conf`"),
	follow("postgresql.bin_dir", "POSTGRESQL_BIN_DIR", "the directory of `pg_waldump`, and of the programs in printed commands"),
	follow("postgresql.bin_name.postgres", "POSTGRESQL_BIN_POSTGRES", "the program that systemd starts, "+
		"if the API denies a start and `postmaster.opts` names none"),
	follow("postgresql.bin_name.pg_ctl", "POSTGRESQL_BIN_PG_CTL", "the program in a printed command that stops PostgreSQL"),
	ignore("postgresql.bin_name.initdb", "POSTGRESQL_BIN_INITDB", neverRun),
	ignore("postgresql.bin_name.pg_basebackup", "POSTGRESQL_BIN_PG_BASEBACKUP", neverRun),
	ignore("postgresql.bin_name.pg_rewind", "POSTGRESQL_BIN_PG_REWIND", neverRun),
	ignore("postgresql.bin_name.pg_isready", "POSTGRESQL_BIN_PG_ISREADY", neverRun),
	ignore("postgresql.bin_name.pg_controldata", "POSTGRESQL_BIN_PG_CONTROLDATA", "etcdrill reads `pg_control` itself"),
	ignore("postgresql.pgpass", "POSTGRESQL_PGPASS", "etcdrill does not log in to PostgreSQL"),
	ignore("postgresql.custom_conf", "", "`postgresql.conf` includes that file, and has `primary_conninfo` itself"),
	follow("postgresql.parameters.hba_file", "", "the file that is searched for old addresses"),
	follow("postgresql.parameters.unix_socket_directories", "", "the socket in a printed `psql` command"),
	follow("postgresql.pg_hba", "", "the rules that are searched for old addresses, in place of that file, and compared with it before a reload"),
	follow("postgresql.pg_hba_primary", "", rulesOfRole),
	follow("postgresql.pg_hba_replica", "", rulesOfRole),
	follow("postgresql.pg_hba_standby_leader", "", rulesOfRole),
	follow("postgresql.listen", "POSTGRESQL_LISTEN", "checked for old addresses"),
	follow("postgresql.connect_address", "POSTGRESQL_CONNECT_ADDRESS", "the address by which other instances know it"),
	follow("postgresql.name", "", "the instance's name, if there is none at the top of the file"),

	follow("name", "NAME", "the instance's name in the keys"),
	follow("scope", "SCOPE", "the cluster's name in the keys"),
	follow("namespace", "NAMESPACE", "the start of the keys").forCtl(),
	follow("citus.group", "CITUS_GROUP", "each group has keys and a leader of its own").forCtl(),
	follow("citus.database", "CITUS_DATABASE", "without it or `databases`, `group` is ignored").forCtl(),
	follow("citus.databases", "CITUS_DATABASES", "like `database`").as(listValue).forCtl(),
	follow("log.dir", "LOG_DIR", "where the log of a failing Patroni is read"),
	follow("raft.self_addr", "RAFT_SELF_ADDR", "selects the store raft, unless there is an earlier one"),
	follow("raft.partner_addrs", "RAFT_PARTNER_ADDRS", "likewise"),
}
