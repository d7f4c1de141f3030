// Package config reads, renders and edits the files of etcd and its clients:
// etcd.conf, the systemd unit, the etcdctl environment, and the endpoint lists of
// Patroni and vip-manager.
//
// Its functions take bytes and return bytes. They do not access hosts, so a plan
// can show a change before it is made, and tests need no host.
//
// A new file is rendered in Pigsty's format, so that Pigsty's playbooks can
// continue from it:
//
//	content := config.Member{Name: "etcd-1", ...}.Render()
//
// An existing file is edited in place. Only the values of the named keys change;
// comments, order, quoting and line endings stay.
//
//	after, err := config.EditMember(before, config.MemberEdit{State: &existing})
//
// Each edit parses its own result and checks that nothing else has changed. If a
// file cannot be edited safely, the error gives the line and the reason. An edit
// that changes nothing returns its input, so bytes.Equal shows whether a reload
// is needed.
package config
