package servicelog_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/servicelog"
)

const (
	start = "Started patroni.service - Patroni.\n"
	exit  = "patroni.service: Main process exited, code=exited, status=1/FAILURE\n" +
		"patroni.service: Failed with result 'exit-code'.\n"
	traceback = "Traceback (most recent call last):\n" +
		"  File \"/usr/bin/patroni\", line 33, in <module>\n" +
		"    raise ValueError('not this line')\n"
	earlierRun = start + "2026-01-01 10:00:00,000 CRITICAL: an error of an earlier run\n" + exit
)

// withPrefix formats a journal as journalctl -o short-iso does.
func withPrefix(journal string) string {
	var b strings.Builder
	for line := range strings.Lines(journal) {
		b.WriteString("2026-01-01T10:00:05+00:00 db1 patroni[7]: " + line)
	}
	return b.String()
}

func TestDecisiveLine(t *testing.T) {
	for name, c := range map[string]struct{ run, want string }{
		"a level": {
			"2026-01-01 10:00:01,000 CRITICAL: system ID mismatch\n2026-01-01 10:00:02,000 ERROR: cannot clean up\n",
			"CRITICAL: system ID mismatch"},
		"a traceback": {
			traceback + "KeyError: 'x'\n\nDuring handling of the above exception, another exception occurred:\n\n" +
				traceback + "OSError: [Errno 98] Address already in use\n",
			"OSError: [Errno 98] Address already in use"},
		"YAML in Python": {
			traceback + "yaml.scanner.ScannerError: while scanning a simple key\n" +
				"  in \"/etc/patroni.yml\", line 5, column 1:\n    pasword hush\n    ^\ncould not find expected ':'\n",
			`yaml.scanner.ScannerError: while scanning a simple key in "/etc/patroni.yml", line 5, column 1: ` +
				`could not find expected ':'`},
		"YAML in Go": {
			"2026/01/01 10:00:01 yaml: unmarshal errors:\n  line 3: mapping key \"ip\" already defined\n",
			`yaml: unmarshal errors: line 3: mapping key "ip" already defined`},
		"colors": {
			"2026-01-01T10:00:01.000Z\t\x1b[31mFATAL\x1b[0m\tno such network interface\n",
			"FATAL no such network interface"},
		"JSON of Patroni": {
			`{"levelname":"ERROR","message":"no etcd","exc_info":"Traceback\n  File\nOSError: no route"}` + "\n",
			"no etcd: OSError: no route"},
		"a panic": {
			`{"level":"panic","msg":"failed to open","error":"permission denied"}` + "\npanic: failed to open\n",
			"failed to open: permission denied"},
		"a warning among consequences": {
			`{"level":"warn","msg":"prober","error":"dial tcp: lookup db2: no such host"}` + "\n" +
				`{"level":"warn","msg":"failed to publish","error":"context deadline exceeded"}` + "\n" +
				`{"level":"warn","msg":"slow fdatasync"}` + "\n",
			"prober: dial tcp: lookup db2: no such host"},
		"PostgreSQL": {
			"2026-01-01 10:00:01.000 UTC [9] FATAL:  could not load pg_hba.conf\n" +
				"2026-01-01 10:00:01.000 UTC [9] FATAL:  the database system is starting up\n" +
				"2026-01-01 10:00:02,000 ERROR: postmaster is not running\n",
			"[9] FATAL: could not load pg_hba.conf"},
		"why Patroni does not lead": {
			"2026-01-01 10:00:01,000 WARNING: Postgresql is not running.\n" +
				"2026-01-01 10:00:02,000 INFO: My wal position exceeds maximum replication lag\n" +
				"2026-01-01 10:00:02,000 INFO: following a different leader because i am not the healthiest node\n",
			"INFO: My wal position exceeds maximum replication lag"},
		"PostgreSQL runs again": {
			"2026-01-01 10:00:01,000 WARNING: Postgresql is not running.\n" +
				"2026-01-01 10:00:02,000 INFO: following a different leader because i am not the healthiest node\n",
			""},
		"a reason at a lower level": {
			"2026-01-01T10:00:01.000Z\tINFO\tGot error RTNETLINK answers: Operation not permitted\n" +
				"2026-01-01T10:00:01.000Z\tERROR\tFailed to configure\n",
			"ERROR Failed to configure (before it: INFO Got error RTNETLINK answers: Operation not permitted)"},
		"csvlog": {
			`2026-01-01 10:00:01.000 UTC,,,9,,6a.9,1,,2026-01-01 10:00:01 UTC,,0,LOG,F0000,"invalid CIDR mask in ""/33""",,,` + "\n" +
				`2026-01-01 10:00:01.000 UTC,,,9,,6a.9,2,,2026-01-01 10:00:01 UTC,,0,FATAL,XX000,"could not load it",,,"a query"` + "\n",
			`FATAL: could not load it (before it: LOG: invalid CIDR mask in "/33")`},
		"an exception without its subject": {
			traceback + "  File \"api.py\", line 1\n    ctx.load_cert_chain(certfile)\n    ~~~^^^\nFileNotFoundError: No such file\n",
			"FileNotFoundError: No such file (in ctx.load_cert_chain(certfile))"},
		"systemd": {
			"patroni.service: Failed at step EXEC spawning /usr/bin/patroni: Permission denied\n",
			"Failed at step EXEC spawning /usr/bin/patroni: Permission denied"},
		"the last words":  {"checking\nthe disk is not mounted\n", "the disk is not mounted"},
		"not the last":    {"a banner\n2026-01-01 10:00:01,000 INFO: no error\n", ""},
		"a heading":       {"This is the config:\n        ip : 10.0.0.1\n", ""},
		"an error passed": {"ERROR: no etcd\nINFO: no action. I am (pg-1), the leader with the lock\n", ""},
		"silence":         {"", ""},
		"a secret":        {"ERROR: cannot use host=db1 password=hush\n", "ERROR: cannot use host=db1 password=********"},
	} {
		journal := earlierRun + start + c.run + exit
		require.Equal(t, c.want, decisiveLine(journal), name)
		require.Equal(t, c.want, decisiveLine(withPrefix(journal)), name)
	}
}

func TestRunsOfAJournal(t *testing.T) {
	const (
		old     = "CRITICAL: an error of an earlier run"
		noFile  = "Failed to load environment files: No such file or directory"
		noUser  = "Failed at step USER spawning /usr/bin/patroni: No such process"
		limited = "patroni.service: Scheduled restart job, restart counter is at 5.\n" +
			"patroni.service: Start request repeated too quickly.\n" +
			"patroni.service: Failed with result 'start-limit-hit'.\nFailed to start patroni.service - Patroni.\n"
	)
	for rest, want := range map[string]string{
		limited:                                 old,
		start:                                   old,
		"Starting Patroni...\nno disk\n" + exit: "no disk",
		"Starting Patroni...\nERROR: early\n" + start + exit: "ERROR: early",
		"patroni.service: " + noFile + "\n" + exit:           noFile,
		"patroni.service: " + noUser + "\n" + start + exit:   noUser + " (the error is about User= in the unit)",
	} {
		require.Equal(t, want, decisiveLine(earlierRun+rest), rest)
	}
	require.Equal(t, start, servicelog.LastRun(earlierRun+start))
}

func TestOldMessagesOfAFileAreLeftOut(t *testing.T) {
	const log = "2026-01-01 11:00:00,000 CRITICAL: old\n" + traceback + "KeyError: 'old'\n" +
		"2026-01-01 12:00:00,000 ERROR: new\n"
	since := time.Date(2026, 1, 1, 11, 30, 0, 0, time.FixedZone("", 2*60*60))
	require.Equal(t, "ERROR: new", servicelog.Decisive(log, since).Text)
	require.Zero(t, servicelog.Decisive(log, since.Add(time.Hour)))
	require.Equal(t, "OSError: now", servicelog.Decisive(log+traceback+"OSError: now\n", since.Add(time.Hour)).Text)
}

func TestLongLineKeepsWholeWords(t *testing.T) {
	text := servicelog.Line{Text: "failed: " + strings.Repeat("membership ", 100) + "is unequal"}.String()
	require.Regexp(t, `^failed: (membership )+\.\.\. (membership )+is unequal$`, text)
	require.Less(t, len(text), 310)
}

func TestSecretsAreMasked(t *testing.T) {
	known := servicelog.SecretsIn("etcd3:\n  password: *hush\n  broken: [\nrewind: { password: 'hush hush' }\n")
	require.Equal(t, []string{"hush", "hush hush"}, known)
	require.Equal(t, "found undefined alias '********'", servicelog.Mask("found undefined alias 'hush'", known...))
	for _, line := range []string{
		"postgres://replicator:hush@db1/postgres", `{'password': 'a hush'}`, `{"etcd-password":"a hush"}`,
		`{\"password\":\"a hush\"}`, "PGPASSWORD=hush psql", "--etcd-password hush", "--etcd-password=hush",
		"etcdctl --user root:hush", "Authorization: Bearer hush", "ALTER ROLE a PASSWORD 'hush'",
		"AWS_SECRET_ACCESS_KEY=hush wal-g", "PGBACKREST_REPO1_CIPHER_PASS=hush", "--repo1-s3-key-secret hush",
		"curl -u admin:hush http://db1", "curl -fsSu 'admin:a hush' http://db1", "curl -uadmin:hush", "sshpass -p hush ssh",
		"yaml: unknown anchor 'hush' referenced", "line 3: cannot unmarshal !!str `hush` into int",
	} {
		require.NotContains(t, servicelog.Mask(line), "hush")
	}
	for _, line := range []string{"open /etc/passwd: permission denied", "password authentication failed for user"} {
		require.Equal(t, line, servicelog.Mask(line))
	}
}

func TestDeclinedStart(t *testing.T) {
	const declined = "Dependency failed for patroni.service - Patroni."
	require.Equal(t, declined, servicelog.WhyNotStarted(withPrefix(earlierRun+declined+"\n")))
	require.Empty(t, servicelog.WhyNotStarted(withPrefix(declined+"\n"+earlierRun)))
}

// decisiveLine returns the line of a unit's journal that best says why the unit fails, or "". It reads
// only the last run, or the one before it if the last is still running and has logged no error.
func decisiveLine(journal string) string {
	line := servicelog.Decisive(servicelog.LastRun(journal), time.Time{})
	if line.Level < servicelog.Error {
		line = servicelog.Decisive(servicelog.SinceLastExit(journal), time.Time{})
	}
	return line.String()
}

func TestPasswordThatIsANameIsNotGivenAway(t *testing.T) {
	for _, configuration := range []string{
		"scope: pg-shop\netcd3: {password: 'pg-shop'}\n",
		"trigger-key: \"/pg/pg-shop/leader\"\netcd-password: pg-shop\n",
		"PATRONI_NAME=pg-shop-1\nPATRONI_ETCD3_PASSWORD=pg-shop\n",
	} {
		known := servicelog.SecretsIn(configuration + "password: hush # was hush\n")
		masked := servicelog.Mask("node pg-shop-1 has hush and password=pg-shop", known...)
		require.Equal(t, "node pg-shop-1 has ******** and password=********", masked)
	}
}

func TestClientsNeitherDisplaceTheReasonNorAreQuoted(t *testing.T) {
	const (
		reason   = "ERROR: the watchdog cannot be activated"
		at       = "2026-01-01 10:00:02.000 UTC"
		request  = traceback + "  File \"socketserver.py\", line 691, in process_request_thread\n    self.finish_request()\n"
		announce = at + " WARNING: Exception happened during processing of request from 10.0.0.9:4242\n"
	)
	for name, noise := range map[string]string{
		"a login":        at + " [9] FATAL:  role \"private\" does not exist\n",
		"a row":          at + " [9] ERROR:  invalid input \"private\"\n" + at + " [9] DETAIL:  Failing row (private)\n",
		"a statement":    at + " [9] a b c d STATEMENT:  select error\n\tfrom private where a = 'FATAL: failed'\n",
		"a slow one":     at + " [9] LOG:  duration: 9 ms  statement: select error from private\n",
		"in German":      at + " [9] ANWEISUNG:  select error from private\n",
		"csvlog":         at + `,,,9,,6a.9,1,,,,0,ERROR,22P02,"invalid private",,,"select` + "\nFATAL error from private\",,\n",
		"jsonlog":        `{"error_severity":"ERROR","message":"invalid private"}` + "\n",
		"a health check": announce + at + " WARNING: " + request + "ConnectionResetError: private\n",
		"a chain": announce + traceback + "KeyError: private\n\nDuring handling of the above exception, another:\n\n" +
			request + "BrokenPipeError: private\n",
	} {
		require.Equal(t, reason, decisiveLine(noise+at+" "+reason+"\n"+noise), name)
		require.Empty(t, decisiveLine(noise), name)
		require.Empty(t, servicelog.Last(noise, time.Time{}).Text, name)
	}
	require.Equal(t, reason, decisiveLine(reason+"\n"+at+" [9] FATAL:  a new kind of failed login\n"))
	require.Equal(t, "SyntaxError: at 'x'", decisiveLine(traceback+"SyntaxError: at 'x'\nLINE 1: select private\n"))
}

func TestWarningBeforeFatal(t *testing.T) {
	const warning = `{"level":"warn","msg":"no response","error":"Get https://db1:2380: x509: unknown authority"}` + "\n"
	const fatal = `{"level":"fatal","msg":"discovery failed"}` + "\n"
	require.Contains(t, servicelog.WarningBeforeFatal(start+warning+fatal+exit+start).Text, "x509")
	require.Zero(t, servicelog.WarningBeforeFatal(start+warning+exit+start+fatal+exit))
}
