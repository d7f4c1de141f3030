// Package postgres sets up highly available PostgreSQL in a container lab, as Pigsty
// does, and monitors it while procedures change its etcd.
//
//	trio, err := postgres.Up(ctx, postgres.Spec{
//		Cluster: "pg-test", Machines: machines, VIP: vip,
//		Endpoints: endpoints, CA: ca, Random: rand.Reader, Clock: time.Now,
//	})
//	load, err := trio.Load(ctx, postgres.LoadSpec{})
//	watch, err := trio.Watch(ctx)
//	...
//	writes := load.Stop()
//	evidence, err := watch.Stop(ctx)
//	evidence.Writes = writes
//	evidence.Rows, err = trio.Rows(ctx)
//	findings := check.Judge(ctx, evidence ...)
//
// Each host has PostgreSQL, Patroni and vip-manager from Debian's packages. Patroni is
// that of Debian testing, unless [Settings] selects the stable release's. Patroni keeps
// its leader key in etcd, and vip-manager puts the virtual IP (VIP) on the host that the
// key names. With an [Installation], the hosts keep the units and files of another installer.
//
// # Measurements
//
// Every inserted row has a unique number. An acknowledged row must exist at the end; one
// with an unknown outcome may. The clients connect to the VIP from the checking process.
// So acknowledgements from PostgreSQL and etcd share one clock, and the protocol shows
// whether an insert failed or is undecided, which psql would not.
//
// The VIP is not polled: each host's kernel reports every address change, and all hosts
// share one clock. So even a brief overlap on two hosts is seen, and a gap is measured to
// the microsecond. The monitor tests itself with an address of its own at the start and
// at the end; if that is not reported, its result is discarded. After a reboot of a host,
// its monitor starts again as soon as the host runs commands.
//
// A failover shows in the timeline, which PostgreSQL increases with each promotion, so
// none can be missed between two checks. A restart of the primary shows in the start time
// of its postmaster.
package postgres
