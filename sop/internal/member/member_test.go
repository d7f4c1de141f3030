package member

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

type files = map[string]string

// observe reads a host with some files, and answers only what Read asks for.
func observe(n int, has files, facts host.Facts, vars map[string]any) Host {
	spec := inventory.Host{Name: fmt.Sprintf("10.0.0.%d", n), ClientPort: 2379, PeerPort: 2380, DataDir: "/data/etcd", Vars: vars}
	h := Host{Spec: spec, Declared: Declared(&inventory.Group{Cluster: "etcd"}, spec)}
	facts.Files, facts.Dirs, facts.Globs = map[string]host.File{}, map[string]host.Dir{}, map[string][]string{}
	for asked := (host.Question{Globs: UnitPatterns()}); ; {
		for _, file := range asked.Files {
			text, exists := has[file]
			facts.Files[file] = host.File{Exists: exists, Content: []byte(text)}
		}
		clear(facts.Dirs)
		clear(facts.Globs)
		for _, file := range slices.Sorted(maps.Keys(has)) {
			if dir := path.Dir(file); slices.Contains(asked.Dirs, dir) {
				facts.Dirs[dir] = host.Dir{Exists: true, Entries: append(facts.Dirs[dir].Entries, path.Base(file))}
			}
			for _, pattern := range asked.Globs {
				if ok, _ := path.Match(pattern, file); ok {
					facts.Globs[pattern] = append(facts.Globs[pattern], file)
				}
			}
		}
		h.Facts, h.Reading = facts, Read(spec.Name, facts, h.Declared, false)
		if more := Extend(&asked, h.Reading.Needed); len(more.Files)+len(more.Dirs)+len(more.Globs) == 0 {
			return h
		}
	}
}

const (
	peerVariable = "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://10.0.0.1:2380\n"
	peerFlag     = " --initial-advertise-peer-urls http://10.0.0.1:2380"
	envUnit      = "[Service]\nEnvironmentFile=-/etc/default/%p\nExecStart=/usr/bin/etcd $ARGS\n"
)

func TestRead(t *testing.T) {
	const start = "[Service]\nExecStart=/opt/etcd"
	for name, c := range map[string]struct {
		files files
		want  string
	}{
		"behind a shell": {files{config.UnitPath: "[Service]\nUser=db\nEnvironment=D=/d\nExecStart=/bin/bash -c \"cd /var/lib/etcd && P=$(nproc) exec /opt/etcd --name=%l --data-dir=$D/x" + peerFlag + " >> /log/etcd\"\n"},
			"etcd.service db /opt/etcd flags /etc/systemd/system/etcd.service n1 /d/x"},
		"flags in a variable": {files{config.UnitPath: envUnit, "/etc/default/etcd": "ARGS=\"--data-dir /d/x" + peerFlag + "\"\n;ARGS=\n"},
			"etcd.service root /usr/bin/etcd env /etc/default/etcd default /d/x"},
		"variables in a drop-in": {files{config.UnitPath: start + " --name a\nWorkingDirectory=/w\n", config.JoinDropInDir + "/o.conf": "[Service]\nEnvironment=" + peerVariable},
			"etcd.service root /opt/etcd flags /etc/systemd/system/etcd.service.d/o.conf a /w/a.etcd"},
		"kept copies": {files{config.KeptPath(config.UnitPath): envUnit, config.KeptPath("/etc/default/etcd"): peerVariable + "ETCD_DATA_DIR=/d/x\n"},
			"etcd.service root /usr/bin/etcd env /etc/default/etcd default /d/x"},
		"another unit beside the package's": {files{config.Pigsty().PackagedUnitPath(): envUnit, "/etc/systemd/system/etcd3.service": start + " --data-dir=/d/x" + peerFlag},
			"etcd3.service root /opt/etcd flags /etc/systemd/system/etcd3.service default /d/x"},
		"a stopped unit with Pigsty's file": {files{"/etc/systemd/system/etcd3.service": start + " --config-file=" + config.ConfPath, config.ConfPath: "initial-cluster: a=http://a:1"},
			"etcd3.service root /opt/etcd yaml /etc/etcd/etcd.conf default /default.etcd"},
		"a lost environment file": {files{config.UnitPath: "[Service]\nEnvironmentFile=/etc/environment\n" + envUnit, "/etc/environment": "A=1"}, "etcd.service root /usr/bin/etcd env /etc/default/etcd"},
		"a package's sample":      {files{config.ConfPath: "initial-advertise-peer-urls: http://localhost:2380"}, "etcd.service"},
		"a removed override": {files{config.UnitPath: start + " --name old" + peerFlag, StartBlock(config.Pigsty()): "[Unit]\nAssertPathExists=" + config.JoinDropInDir + "/o.conf\n",
			config.KeptPath(config.JoinDropInDir + "/o.conf"): "[Service]\nExecStart=\n" + start + " --name new" + peerFlag},
			"etcd.service root /opt/etcd flags /etc/systemd/system/etcd.service.d/o.conf new /new.etcd"},
		"another cluster's unit": {files{"/etc/systemd/system/etcd-events.service": start + " --data-dir=/d/x --initial-advertise-peer-urls=http://10.0.0.1:2382"}, "etcd.service"},
		"a container":            {files{config.UnitPath: "[Service]\nExecStart=/usr/bin/docker run image /opt/etcd --data-dir=/d/x" + peerFlag}, "etcd.service root yaml /etc/etcd/etcd.conf"},
	} {
		r := observe(1, c.files, host.Facts{System: host.System{Hostname: "n1.test"}}, nil).Reading
		require.Equal(t, c.want, strings.Join(nonEmpty(r.Unit, r.User, r.Binary, string(r.Form), r.Conf, r.Name, r.DataDir), " "), name)
	}
}

func TestRunningAndNextStart(t *testing.T) {
	r := observe(1, files{config.UnitPath: envUnit, "/etc/default/etcd": peerVariable + "ETCD_DATA_DIR=/d/next\nETCD_ROOT_PASSWORD=secret\n", "/d/now/member": ""}, host.Facts{
		System:    host.System{Env: []string{"ETCD_FORCE_NEW_CLUSTER=true"}},
		Units:     map[string]host.Unit{config.UnitName: {Active: "active", PID: 7, Since: time.Unix(1, 0)}},
		Processes: map[string][]host.Process{Program: {{PID: 7, Args: []string{"etcd"}, Env: []string{"ETCD_DATA_DIR=/d/now"}}}},
	}, nil).Reading
	require.Equal(t, "/d/now", r.DataDir)
	require.Equal(t, settings.Values{"data-dir": "/d/now"}, r.Running.Values)
	require.Equal(t, settings.Values{"data-dir": "/d/next", "force-new-cluster": "true", peerURLs: "http://10.0.0.1:2380"}, r.Next.Values)
}

// grown returns three members and two new hosts. # stands for a host's number.
func grown(name, hostname, address string) Cluster {
	var c Cluster
	for n := 1; n <= 5; n++ {
		own := strings.NewReplacer("#", fmt.Sprint(n)).Replace
		has, peer := files{}, own("https://"+address+":12380")
		if n <= 3 {
			has = files{config.UnitPath: envUnit, "/d/x/member": "", config.JoinDropInDir + "/all.conf": "[Service]\nNice=-5\n", own(config.JoinDropInDir + "/only#.conf"): "",
				"/etc/default/etcd": own("ETCD_NAME=" + name + "\nETCD_DATA_DIR=/d/x\nETCD_CERT_FILE=/tls/" + hostname + ".pem\nETCD_INITIAL_ADVERTISE_PEER_URLS=" + peer + "\nFIRST=10.0.0.1\n")}
			c.Members = append(c.Members, Listed{Name: own(name), PeerURLs: []string{peer}})
		}
		h := observe(n, has, host.Facts{System: host.System{Hostname: own(hostname)}, Addrs: []string{own("10.0.0.#"), own("192.168.7.#0")}}, nil)
		h.Outside = n > 3
		c.Hosts = append(c.Hosts, h)
	}
	return c
}

func TestNewMemberIsLikeItsSiblings(t *testing.T) {
	for _, c := range [][3]string{{"pgnode0#", "vm#x", "10.0.0.#"}, {"h#h#", "h#h#", "h#h#.test"}, {"etcd-h#h#", "h#h#", "192.168.7.#0"}} {
		all := grown(c[0], c[1], c[2]).Installations()
		for _, n := range []string{"4", "5"} {
			in, own := all["10.0.0."+n], strings.NewReplacer("#", n).Replace
			peer := own("https://" + c[2] + ":12380")
			require.Equal(t, []string{own(c[0]), peer, "/d/x", own("/tls/" + c[1] + ".pem"), "root"}, []string{in.Name, in.PeerURL, in.DataDir, in.Cert, in.User})
			require.Equal(t, envUnit, string(in.Template.Unit.Content))
			require.Len(t, in.Template.Files, 2, "the shared drop-in and the configuration")
			conf, _ := in.Template.File("/etc/default/etcd")
			require.Equal(t, "ETCD_NAME="+in.Name+"\nETCD_DATA_DIR=/d/x\nETCD_CERT_FILE="+in.Cert+"\nETCD_INITIAL_ADVERTISE_PEER_URLS="+peer+"\nFIRST=10.0.0.1\n", string(conf.Content))
		}
	}
}

func TestVariablesApplyOnlyToNewHosts(t *testing.T) {
	c := grown("n#", "h#", "10.0.0.#")
	for i := range c.Hosts {
		h := &c.Hosts[i]
		h.Spec.Vars, h.Spec.MemberName, h.Declared.Name = map[string]any{"etcd_data": "/data/etcd"}, "given", "given"
	}
	all := c.Installations()
	require.Equal(t, []string{"n1", "/d/x", "given", "/data/etcd"}, []string{all["10.0.0.1"].Name, all["10.0.0.1"].DataDir, all["10.0.0.4"].Name, all["10.0.0.4"].DataDir})
}

func TestLostHostIsMatchedByItsAddress(t *testing.T) {
	c := grown("n#", "h#", "h#.test")
	c.Hosts[2].Reading, c.Hosts[2].Facts, c.Addresses = Reading{}, host.Facts{}, map[string][]string{"h3.test": {"10.0.0.3"}}
	in := c.Installations()["10.0.0.3"]
	require.Equal(t, []string{"n3", "https://h3.test:12380"}, []string{in.Name, in.PeerURL})
}

func TestRebuildKeepsTheNameOfAHostWithoutFiles(t *testing.T) {
	c := grown("node#", "pg-#x", "10.0.0.#")
	c.Hosts, c.Vacate, c.Recall = c.Hosts[:3], true, true
	c.Hosts[1] = observe(2, nil, host.Facts{}, nil)
	c.Hosts[0].Reading.Values["initial-cluster"] = "node2=https://10.0.0.2:12380"
	require.Equal(t, "node2", c.Installations()["10.0.0.2"].Name)
}

func TestEdit(t *testing.T) {
	changes := settings.Values{"initial-cluster": "b=http://b:1", "force-new-cluster": "", "max-wals": "9"}
	for before, after := range map[string]string{
		"ExecStart=/bin/etcd \\\n  --initial-cluster-token t \\\n# --max-wals 1\n  --name a \\\n  --initial-cluster a=http://a:1 \\\n  --force-new-cluster\n": "ExecStart=/bin/etcd \\\n  --initial-cluster-token t \\\n# --max-wals 1\n  --name a \\\n  --max-wals=9 \\\n  --initial-cluster b=http://b:1\n",

		`ExecStart=/bin/sh -c "exec etcd --force-new-cluster=true --initial-cluster=\"a=http://a:1\""`: `ExecStart=/bin/sh -c "exec etcd --max-wals=9 --initial-cluster=\"b=http://b:1\""`,

		"Environment=\"ETCD_INITIAL_CLUSTER=a=http://a:1\"\nEnvironment=\"ETCD_FORCE_NEW_CLUSTER=true\"\nExecStart=/bin/etcd\n": "Environment=ETCD_MAX_WALS=9\nEnvironment=\"ETCD_INITIAL_CLUSTER=b=http://b:1\"\nExecStart=/bin/etcd\n",
	} {
		r := observe(1, files{config.UnitPath: "[Service]\n" + before}, host.Facts{}, nil).Reading
		got, err := r.Edit(r.Template.Unit.Content, changes)
		require.NoError(t, err)
		require.Equal(t, "[Service]\n"+after, string(got))
		_, err = r.Edit(got, settings.Values{"name": "a; reboot"})
		require.ErrorContains(t, err, "needs quotes")
	}
}

// etcd exits if a setting is both a flag and a variable.
func TestEditAddsNoVariableBesideAFlag(t *testing.T) {
	r := observe(1, files{config.UnitPath: strings.Replace(envUnit, "$ARGS", "--max-wals=2", 1), "/etc/default/etcd": peerVariable}, host.Facts{}, nil).Reading
	_, err := r.Edit([]byte(peerVariable), settings.Values{"max-wals": "9"})
	require.ErrorContains(t, err, "it comes from the unit's command line")
}

func TestUnitThatOnlyItsProcessShowsIsLostWhenStopped(t *testing.T) {
	h := observe(1, files{"/etc/systemd/system/dcs.service": "[Service]\nExecStart=/opt/etcd" + peerFlag},
		host.Facts{Processes: map[string][]host.Process{Program: {{PID: 7, Unit: "dcs.service"}}}}, nil)
	require.Equal(t, "dcs.service", h.Reading.Unit)
	require.False(t, ReadStopped("h", h.Facts, h.Reading.Installation, h.Declared, false).Own())
	h.Declared.Unit = "dcs.service"
	require.Equal(t, FromCopies, ReadStopped("h", h.Facts, h.Reading.Installation, h.Declared, true).Origin)
}

func TestOtherFiles(t *testing.T) {
	d := host.Dir{Entries: []string{".bashrc", "0.tmp", "member-old", "member.bak", "members.csv", "wal.tmp"}}
	require.Equal(t, []string{"members.csv"}, OtherFiles(d))
	require.Equal(t, []string{"member-old", "member.bak"}, RenamedData(d))
}
