#!/usr/bin/env bash
# Adds a member by hand: add a learner, start it, promote it.
#
#     add-member.sh ADDRESS NAME
#
# This is an example of a script to test under faults. Do not run it on a real cluster:
# it does not check that the members answer before it promotes, and it cannot be run twice.
#
# It needs etcdctl with its environment, openssl, SSH with sudo on the hosts, and the CA in
# files/pki beside $INVENTORY.
set -euo pipefail

new=${1:?usage: add-member.sh ADDRESS NAME}
name=${2:?usage: add-member.sh ADDRESS NAME}
ca=$(dirname "$INVENTORY")/files/pki/ca
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# on HOST COMMAND runs a shell command as root on a host.
on() {
	# shellcheck disable=SC2029 # the command is quoted here, for the remote shell
	ssh "$1" "sudo bash -ec $(printf %q "$2")"
}

# retry SECONDS COMMAND... runs a command until it succeeds or the time is up.
retry() {
	local deadline=$((SECONDS + $1))
	shift
	until "$@"; do
		((SECONDS < deadline)) || return 1
		sleep 0.5
	done
}

# member_urls COLUMN prints the peer URLs (4) or the client URLs (5) of the members.
member_urls() { etcdctl member list | cut -d, -f"$1" | tr -d ' '; }

# host_of prints the host of each URL on its standard input.
host_of() { sed -E 's|.*//(.*):[0-9]+$|\1|'; }

echo "Copying the configuration of a member to $new"
model_url=$(member_urls 4 | sed -n 1p)
model=$(host_of <<<"$model_url")
on "$model" 'tar -C / -c etc/etcd/etcd.conf etc/etcd/ca.crt etc/systemd/system/etcd.service etc/profile.d/etcdctl.sh' >"$work/files.tar"
data=$(tar -xOf "$work/files.tar" etc/etcd/etcd.conf | sed -n 's/^data-dir: *//p')
on "$new" "install -d -o etcd -g etcd -m 0700 /etc/etcd $data; tar -C / -x" <"$work/files.tar"

echo "Issuing a certificate"
openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$name" \
	-keyout "$work/server.key" -out "$work/server.csr"
openssl x509 -req -in "$work/server.csr" -CA "$ca/ca.crt" -CAkey "$ca/ca.key" -set_serial "0x$(openssl rand -hex 16)" \
	-days 365 -extfile <(echo "subjectAltName=IP:$new,IP:127.0.0.1") -out "$work/server.crt"
tar -C "$work" -c server.crt server.key | on "$new" 'cd /etc/etcd; tar -x; chown etcd: server.crt server.key'

echo "Adding $name as a learner"
peer_url=${model_url/$model/$new}
added=$(retry 15 etcdctl member add "$name" --learner --peer-urls="$peer_url")
id=$(awk '$1 == "Member" { print $2 }' <<<"$added")
cluster=$(sed -n 's/^ETCD_INITIAL_CLUSTER=//p' <<<"$added")

echo "Starting $name"
on "$new" "sed -i -e 's|//$model:|//$new:|g' -e 's|^name:.*|name: $name|' \
	-e 's|^initial-cluster:.*|initial-cluster: $cluster|' \
	-e 's|^initial-cluster-state:.*|initial-cluster-state: existing|' /etc/etcd/etcd.conf
	systemctl enable --now etcd"

echo "Promoting $name"
retry 30 etcdctl member promote "$id"

echo "Checking the cluster"
retry 30 etcdctl endpoint health --cluster

echo "Updating the endpoints on every member"
endpoints=$(member_urls 5 | paste -sd,)
for host in $(member_urls 4 | host_of); do
	on "$host" "sed -i 's|^export ETCDCTL_ENDPOINTS=.*|export ETCDCTL_ENDPOINTS=\"$endpoints\"|' /etc/profile.d/etcdctl.sh"
done
