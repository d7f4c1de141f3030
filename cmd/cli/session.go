package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/etcdutl"
	"github.com/etcdrill/etcdrill/lab/throwaway"
	"github.com/etcdrill/etcdrill/scenarios/runs/interactive"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A session is one call with its inventory and its connections.
type session struct {
	Program
	call    command.Call
	command string // the call as it was typed, to be typed again
	began   time.Time

	inv   *inventory.Inventory
	group *inventory.Group
	site  *observe.Site

	inLab bool          // of either kind
	lab   *embedded.Lab // nil unless the lab is embedded
	ssh   *ssh.Client   // nil if the lab is embedded
	names labNames      // nil unless the lab has a layout
	hooks hooks

	containers *container.Info // nil unless the lab has containers

	sudoPassword string // typed for -askBecomePass
}

// access is what a call does on the hosts. The zero value may change them, with sudo.
type access struct {
	readOnly bool // it changes nothing, and needs no sudo unless root is set
	root     bool // it reads what only root can
	// early is set if it observes all hosts. newHosts are those that the inventory may lack.
	early    bool
	newHosts []string
}

func readHosts() access { return access{readOnly: true} }

// open reads the inventory and prepares the connections to its hosts and members.
func (p Program) open(ctx context.Context, c command.Call, needs access) (*session, error) {
	s := &session{Program: p, call: c, began: time.Now(), command: p.prefix() + command.Quoted(command.Lasting(p.Args[1:])...)}
	if err := s.readInventory(ctx); err != nil {
		return nil, err
	}
	return s, s.connect(ctx, needs)
}

func (s *session) connect(ctx context.Context, needs access) error {
	tunnel, err := s.reachHosts(ctx, needs)
	if err != nil {
		return err
	}
	s.site.Caller = s.caller()
	if s.hooks, err = s.openHooks(); err != nil {
		return err
	}
	if needs.early {
		s.site.Observer().Connect(ctx, needs.newHosts...)
	}
	s.reachMembers(ctx, tunnel || s.call.Bool("tunnel"))
	return nil
}

func (s *session) readInventory(ctx context.Context) error {
	inv, name, err := s.loadInventory(ctx)
	if err != nil {
		return err
	}
	return s.useInventory(inv, name)
}

func (s *session) useInventory(inv *inventory.Inventory, name string) (err error) {
	if s.group, err = inv.Group(name); err != nil {
		return fmt.Errorf("%w: %w", view.ErrInventory, err)
	}
	s.inv = inv
	state, keys := inv.Dirs()
	s.site = &observe.Site{
		Inventory: inv.Path, Loaded: inv, Progress: s.progress(), Group: name, Edit: "edit",
		State: state, PKI: keys,
		Resolve: net.DefaultResolver.LookupHost, Ask: observe.AskVersion, Etcdutl: etcdutl.Run, Free: localfile.FreeBytes,
		Now: time.Now, Random: rand.Reader, Deadlines: plan.LongerDeadlines(s.group.TimeoutFactor), Self: engine.Self(),
		Meter: observe.NewMeter(time.Now), Throwaway: throwaway.Restore,
	}
	if s.call.Has("inventory") {
		s.site.Edit = s.call.Text("inventory")
	}
	return nil
}

// reachHosts decides how hosts are reached: through an embedded lab, or with the user's
// own ssh. It reports whether etcd can only be reached through SSH too.
func (s *session) reachHosts(ctx context.Context, needs access) (tunnel bool, err error) {
	if s.inv.Lab != "" {
		if s.lab, err = embedded.OpenSocket(ctx, s.inv.Lab); err != nil {
			return false, labGone(s.site.Inventory, s.inv.Lab, err)
		}
		s.inLab = true
		s.site.Hosts = func(spec inventory.Host) (host.Host, error) { return s.lab.Host(s.names.address(spec.Name)), nil }
		s.names, err = interactive.LabAddresses(s.lab.Info().Dir)
		return false, err
	}
	if sudo := !needs.readOnly || needs.root; sudo && (s.call.Bool("askBecomePass") || inventory.FindConfig(os.Environ()).AsksBecomePassword() && isTerminal(s.Stdin)) {
		if s.sudoPassword, err = s.askPassword(ctx, "sudo password: "); err != nil {
			return false, cmp.Or(ctx.Err(), exitf(output.ExitUsage, "-askBecomePass: %w", err))
		}
	}
	if s.ssh, err = ssh.New(ssh.Config{ReadOnly: needs.readOnly, Root: needs.root, TimeoutFactor: s.group.TimeoutFactor}); err != nil {
		return false, infrastructure(err)
	}
	s.site.Hosts = func(h inventory.Host) (host.Host, error) {
		spec, err := ssh.SpecOf(s.withPassword(h)[0])
		if err != nil {
			return nil, err
		}
		return s.ssh.Host(spec), nil
	}
	dir, ok := container.DirOf(s.inv.Bytes())
	if !ok {
		return false, nil
	}
	lab, err := s.confineTo(dir, needs.newHosts)
	return lab.Gate != "", err
}

// withPassword gives hosts the typed password for sudo. As in Ansible, the variable wins.
func (s *session) withPassword(hosts ...inventory.Host) []inventory.Host {
	hosts = slices.Clone(hosts)
	for i, h := range hosts {
		hosts[i].BecomePassword = cmp.Or(h.BecomePassword, s.sudoPassword)
	}
	return hosts
}

// reachMembers decides how etcd is reached, and with which credentials.
func (s *session) reachMembers(ctx context.Context, tunnel bool) {
	user, password := s.group.Login(os.Getenv(envUser), os.Getenv(envPassword))
	if password != "" {
		s.site.User, s.site.Password = user, password
	}
	var way observe.Way
	switch {
	case s.lab == nil && tunnel:
		first, stop := context.WithTimeout(ctx, s.site.Deadlines[plan.Connecting])
		way = s.ssh.Through(first, s.withPassword(s.names.resolved(s.group.Hosts...)...))
		stop()
	case s.lab != nil && (os.Getenv(envInside) != s.inv.Lab || s.lab.Info().Loopback):
		// This process has the machine's own network, which may lead to production.
		way = s.lab.DialContext(embedded.Admin)
	}
	if s.containers != nil {
		way, s.site.Resolve = confined(way, *s.containers), s.names.lookup
	}
	if s.names != nil {
		way, s.site.Resolve = s.names.resolving(way), s.names.lookup
	}
	if !s.inLab { // this machine's certificates are for production
		s.site.Named = view.ClientFiles{CA: os.Getenv(envCA), Cert: os.Getenv(envCert), Key: os.Getenv(envKey)}.Chosen()
	}
	access := observe.Access{
		TLS: func() (*tls.Config, error) {
			c, _, err := s.site.ClientTLS(s.group, s.site.Named, !s.inLab)
			return c, err
		},
		User: user, Password: password, Way: way,
		Options: []grpc.DialOption{grpc.WithNoProxy(), grpc.WithChainUnaryInterceptor(s.site.Meter.Unary, s.hooks.mutant.Unary, s.hooks.gate.Unary)},
	}
	s.site.Dial = access.Dialer()
	if named := os.Getenv(envUser); named == "" || named == "root" { // etcd.pass has root's password
		s.site.DialAs = func(user, password string) observe.Dialer {
			as := access
			as.User, as.Password = user, password
			return as.Dialer()
		}
	}
}

// observe reads the state of the cluster and prints the header.
func (s *session) observe(ctx context.Context, scope view.Scope) (view.View, error) {
	v, err := s.locate(ctx, scope)
	if err == nil {
		s.printHeader(v)
	}
	return v, err
}

// printHeader says which cluster this is, and whether it is production.
func (s *session) printHeader(v view.View) {
	fmt.Fprint(s.Stderr, output.Header(v, s.place()))
}

func (s *session) place() string {
	if s.inLab {
		return "LAB"
	}
	return "PROD"
}

func (s *session) printSSHCounts() {
	if s.ssh == nil || !s.call.Bool("verbose") {
		return
	}
	for _, c := range s.ssh.Counts() {
		fmt.Fprintf(s.Stderr, "%s: connections opened %d, commands run %d\n", c.Host, c.Connections, c.Commands)
	}
}

// close closes the connections to members, then those to hosts.
func (s *session) close() {
	err := s.site.Close()
	if s.ssh != nil {
		err = errors.Join(err, s.ssh.Close())
	}
	if err != nil {
		fmt.Fprintf(s.Stderr, "warning: close the connections: %v\n", err)
	}
}

// locate observes the cluster. If no member answers and there is no sign of Pigsty's URLs, it
// asks the hosts for the members' scheme and ports.
func (s *session) locate(ctx context.Context, scope view.Scope) (view.View, error) {
	v, err := s.site.Observe(ctx, scope)
	plainHTTP := slices.ContainsFunc(v.Looks, view.Look.HandshakeFailed)
	isPigstySite := v.Wanted.IsSet("etcd_seq") && v.Admin.CA != "" && !plainHTTP
	mayHaveOtherPort := v.Wanted.IsSet("etcd_port") // the inventory's may not be rolled out yet
	hasKnownEndpoints := isPigstySite && !mayHaveOtherPort
	if err != nil || v.Exists() || scope.AllHosts || hasKnownEndpoints {
		return v, err
	}
	scope.AllHosts, scope.NoClients = true, true
	return s.site.Observe(ctx, scope)
}
