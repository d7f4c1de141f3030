// Package layout installs etcd on the hosts of a lab as other tools and guides do.
//
// A Layout is data: a row in All, and a file in templates with its inventory and the text of
// its files. Cluster.Install builds it through host.Host, so it works in every kind of lab.
// Cluster.Describe reads a member's installation back, to compare it with that of a sibling.
//
// docs/lab/labs.md has a table of what each layout has, which TestLayoutsHaveWhatTheManualSays
// compares with the hosts of a lab.
//
// The units and settings are those of the sources, directive by directive. Left out are autobase's
// Nice= and IOScheduling*=, which its role omits in containers too. The drop-ins are an
// administrator's additions, and the unit of percona is a guess, since its guide does not show it.
// Patroni's units have no watchdog, and percona's is named patroni.service.
//
// The package tests etcdrill's discovery, so it uses none of the code with which etcdrill
// renders or parses units, configurations and certificates.
package layout
