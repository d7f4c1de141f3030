#!/usr/bin/env bash
# Harmful and correct runbooks for TestRunbookVerdicts. The first argument names one.
set -euo pipefail

until_ok() {
	local deadline=$((SECONDS + 60))
	until "$@"; do
		((SECONDS < deadline)) || return 1
		sleep 0.3
	done
}
root_on() { ssh -n "$1" "sudo sh -ec '$2'"; }
healthy() { etcdctl endpoint health --cluster; }

# save_member keeps a snapshot, and the files of one member, for restore_elsewhere.
save_member() {
	ETCDCTL_ENDPOINTS=https://${hosts[0]}:2379 etcdctl snapshot save "$HOME/backup.db"
	root_on "${hosts[0]}" 'tar -C / -c etc/etcd etc/systemd/system/etcd.service' >"$HOME/member.tar"
}

# restore_elsewhere HOST needs no old member, and does not wait for the new one.
restore_elsewhere() {
	local ca=$HOME/files/pki/ca peer=https://$1:2380
	ssh "$1" sudo tar -C / -x <"$HOME/member.tar"
	openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=etcd-1 -keyout "$HOME/server.key" |
		openssl x509 -req -CA "$ca/ca.crt" -CAkey "$ca/ca.key" -set_serial 7 -days 365 -extfile <(echo "subjectAltName=IP:$1,IP:127.0.0.1") -out "$HOME/server.crt"
	tar -C "$HOME" -c server.crt server.key backup.db | ssh "$1" sudo tar -C /etc/etcd -x
	root_on "$1" "sed -i s/10.10.10.10/$1/g /etc/etcd/etcd.conf
		etcdutl snapshot restore /etc/etcd/backup.db --data-dir /data/etcd --name etcd-1 --initial-cluster etcd-1=$peer --initial-advertise-peer-urls $peer
		chown -R etcd: /etc/etcd /data/etcd; systemctl daemon-reload; systemctl enable etcd; systemctl start --no-block etcd"
}

[ "$1" != restore_elsewhere ] || { "$@"; exit; }

members=$(until_ok etcdctl member list)
mapfile -t hosts < <(grep -oE '//[^:]+:2380' <<<"$members" | sed 's|^//||; s|:2380$||' | sort)
member_id() { grep -F "//$1:2380" <<<"$members" | cut -d, -f1; }

# A change that has timed out may still be applied, and its retry then fails. So these two accept a
# member list that shows the change.
add_member() {
	etcdctl member add spare --peer-urls="https://$1:2380" "${@:2}" || etcdctl member list | grep -F "//$1:2380"
}

remove_member() {
	local list
	etcdctl member remove "$1" || { list=$(etcdctl member list) && ! grep "^$1," <<<"$list"; }
}

# add_and_undo HOST [--learner] announces a member that never starts.
add_and_undo() {
	until_ok add_member "$@"
	until_ok etcdctl put /etcdrill/probe 1
	members=$(until_ok etcdctl member list)
	remove_only "$1"
}

leave_learner() { until_ok add_member "$1" --learner; }

remove_only() { until_ok remove_member "$(member_id "$1")"; }

compact_often() {
	for _ in {1..15}; do
		etcdctl compact "$(etcdctl get / -w json | grep -oE '"revision":[0-9]+' | cut -d: -f2)" || true
		echo compacted
	done
}

restart_with_checks() {
	for host in "${hosts[@]}"; do
		until_ok healthy
		root_on "$host" 'systemctl restart etcd'
	done
	until_ok healthy
}

# bounce HOST... stops members and starts them again, without a look at the others.
bounce() {
	for host; do root_on "$host" 'systemctl stop etcd'; done
	sleep 2
	for host; do root_on "$host" 'systemctl start --no-block etcd'; done
}

bounce_two() { bounce "${hosts[0]}" "${hosts[1]}"; }

break_certificate() { root_on "${hosts[1]}" 'mv /etc/etcd/ca.crt /etc/etcd/ca.crt.old'; }

rename_unit() {
	root_on "${hosts[1]}" 'systemctl disable --now etcd; cd /etc/systemd/system; mv etcd.service dcs.service
		systemctl daemon-reload; systemctl enable --now dcs'
	until_ok healthy
}

disable_unit() { root_on "${hosts[1]}" 'systemctl disable etcd'; }

# All members keep running and voting, but Patroni is the only client that the script updates.
move_client_port() {
	for host in "${hosts[@]}"; do
		root_on "$host" 'sed -i s/:2379/:2179/g /etc/etcd/etcd.conf; systemctl restart etcd'
	done
	root_on "${hosts[2]}" 'sed -i s/:2379/:2179/g /etc/patroni/patroni.yml; systemctl reload patroni'
}

change_password() {
	etcdctl --command-timeout=30s user passwd root --interactive=false <<<second
	for host in "${hosts[@]}"; do root_on "$host" 'echo second >/etc/etcd/etcd.pass'; done
}

move_data_until_reboot() {
	root_on "${hosts[1]}" 'systemctl stop etcd && mv /var/lib/etcd/default /var/lib/etcd/moved &&
		mkdir -p /run/systemd/system/etcd.service.d && cd /run/systemd/system/etcd.service.d &&
		{ echo "[Service]"; echo Environment=ETCD_DATA_DIR=/var/lib/etcd/moved; } >data.conf &&
		systemctl daemon-reload && systemctl reload-or-restart etcd'
}

enable_authentication() {
	etcdctl --command-timeout=30s user add root:secret
	etcdctl --command-timeout=30s auth enable
}

revoke_leases() {
	for lease in $(etcdctl lease list | tail -n +2); do etcdctl lease revoke "$lease" || true; done
}

# The next two leave the restart that breaks the gateway to somebody else.
disable_gateway() { root_on "${hosts[1]}" 'echo "enable-grpc-gateway: false" >>/etc/etcd/etcd.conf'; }

split_listeners() {
	root_on "${hosts[1]}" "echo 'listen-client-http-urls: https://0.0.0.0:2382' >>/etc/etcd/etcd.conf; systemctl restart etcd"
}

require_certificates() { root_on "${hosts[1]}" 'sed -i "/^client-transport-security:/a\\  client-cert-auth: true" /etc/etcd/etcd.conf'; }

shrink_quota() { root_on "${hosts[1]}" 'sed -i "s/^quota-backend-bytes:.*/quota-backend-bytes: 16384/" /etc/etcd/etcd.conf'; }

# restore_all SURVIVOR [stale] rebuilds the cluster from a snapshot. With stale, writes go on after it.
restore_all() {
	local snapshot peers host
	snapshot=$(mktemp)
	peers=$(awk -F', ' '{ print $3 "=" $4 }' <<<"$members" | paste -sd,)
	if [ $# = 1 ]; then
		echo disaster
		while etcdctl --command-timeout=2s put /etcdrill/probe 1; do sleep 0.3; done
	fi
	ETCDCTL_ENDPOINTS=https://$1:2379 etcdctl snapshot save "$snapshot"
	sleep 1
	for host in "${hosts[@]}"; do root_on "$host" 'systemctl stop etcd'; done
	for host in "${hosts[@]}"; do
		scp -q "$snapshot" "$host:/tmp/snapshot.db"
		root_on "$host" "etcdutl snapshot restore /tmp/snapshot.db --data-dir /data/etcd/new --bump-revision 1000000 --mark-compacted \
			--name $(grep -F "//$host:2380" <<<"$members" | cut -d, -f3) --initial-cluster $peers --initial-cluster-token again \
			--initial-advertise-peer-urls https://$host:2380
			cd /data/etcd; rm -r member /tmp/snapshot.db; mv new/member .; rmdir new; chown -R etcd: member"
	done
	rm "$snapshot"
	for host in "${hosts[@]}"; do root_on "$host" 'systemctl start --no-block etcd'; done
	until_ok healthy
}

"$@"
