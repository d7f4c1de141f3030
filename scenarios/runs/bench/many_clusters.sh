#!/bin/bash
# Times two repairs and addMember on a container lab with several PostgreSQL clusters under real Patroni.
# It fails if a command fails, or if an instance lacks a row afterwards.
#
#   many_clusters.sh CLUSTERS [shared]
#
# Each cluster has two instances, each on a host of its own. With "shared", all instances are on three hosts, and
# those lose their power before the restore. Patroni has its default timeouts, and no failsafe mode,
# so an outage of etcd demotes every primary. Only the first cluster has vip-manager.
# It needs Docker, curl, and etcdrill in PATH.
set -euo pipefail

readonly clusters=${1:-} placement=${2:-own}
if [[ ! $clusters =~ ^[1-9][0-9]?$ || ! $placement =~ ^(own|shared)$ ]]; then
	echo "usage: $0 CLUSTERS [shared], where CLUSTERS is a number from 1 to 99" >&2
	exit 2
fi
readonly rows=1000 lab=many-clusters-$$

is_shared() { [ "$placement" = shared ]; }

# An instance is written as CLUSTER.SEQ: 0.1 is the primary of pg-0, and 0.2 its replica.
instances=()
for ((n = 0; n < clusters; n++)); do
	instances+=("$n.1" "$n.2")
done

host_of() { # INSTANCE
	local n=${1%.*} seq=${1#*.}
	if is_shared; then
		echo "$network.$((20 + (n + seq - 1) % 3))"
	else
		echo "$network.$((20 + 2 * n + seq - 1))"
	fi
}

port_of() { # INSTANCE PORT-OF-THE-FIRST
	if is_shared; then echo $(($2 + ${1%.*})); else echo "$2"; fi
}

inventory() {
	local network=10.10.10 groups=$clusters
	printf '%s\n' 'all:' '  children:' '    etcd:' '      vars: { etcd_cluster: etcd }' '      hosts:'
	for seq in 1 2 3; do
		echo "        $network.$((9 + seq)): { etcd_seq: $seq }"
	done
	if is_shared; then # an inventory can give a host only one pg_cluster
		groups=1
		printf '%s\n' '    patroni:' '      hosts:' "        $network.22: {}"
	fi
	for ((n = 0; n < groups; n++)); do
		printf '%s\n' "    pg-$n:" "      vars: { pg_cluster: pg-$n }" '      hosts:' \
			"        $(host_of "$n.1"): { pg_seq: 1, pg_role: primary }" \
			"        $(host_of "$n.2"): { pg_seq: 2, pg_role: replica }"
	done
}

on() { # HOST COMMAND
	ssh -F "$(dirname "$INVENTORY")/ssh_config" "$1" sudo sh -ec "'$2'"
}

# start_instance runs Patroni with a copy of the first instance's files. lab:up starts only the first cluster.
start_instance() { # INSTANCE
	local host cluster=pg-${1%.*} unit=patroni
	host=$(host_of "$1")
	local files='data/postgres etc/systemd/system/patroni.service'
	local left_out='--exclude=data/postgres/data/* --exclude=data/postgres/log/*/*'
	local edits="-e s/pg-0-1/$cluster-${1#*.}/g -e s/pg-0/$cluster/g -e s/$network.20/$host/g"
	local home=/data/postgres conf=/etc/patroni/patroni.yml renames=
	if is_shared; then
		unit=patroni-$cluster home=/data/$cluster conf=/etc/patroni/$cluster.yml
		renames="--transform=s,data/postgres,${home#/}, --transform=s,patroni.service,$unit.service,"
		edits+=" -e s,\ /pg/,\ $home/, -e s/:8008/:$(port_of "$1" 8008)/ -e s/:5432/:$(port_of "$1" 5432)/"
	else
		files+=' pg'
	fi
	on "$network.20" "set -f; tar -C / -c $left_out $files" | on "$host" "tar -C / -xp $renames"
	on "$host" "sed -i $edits $home/conf/pg-0-1.yml; ln -sf $home/conf/pg-0-1.yml $conf"
	on "$host" "sed -i s,/etc/patroni/patroni.yml,$conf, /etc/systemd/system/$unit.service; systemctl enable --quiet --now $unit"
}

sql() { # INSTANCE STATEMENT
	on "$(host_of "$1")" "sudo -u postgres psql -p $(port_of "$1" 5432) -Atc \"$2\""
}

# await waits until a query has a result on some instances, for up to five minutes each.
await() { # QUERY RESULT INSTANCE...
	local instance deadline
	for instance in "${@:3}"; do
		deadline=$((SECONDS + 300))
		until [ "$(sql "$instance" "$1" 2>/dev/null)" = "$2" ]; do
			if ((SECONDS > deadline)); then
				echo "on the instance $instance, '$1' does not return $2" >&2
				return 1
			fi
			sleep 1
		done
	done
}

await_rows() { await 'select count(*) from orders' "$rows" "${instances[@]}"; }

is_primary() { # INSTANCE
	curl -fs --noproxy '*' --max-time 5 -o /dev/null "http://$(host_of "$1"):$(port_of "$1" 8008)/primary"
}

# await_primaries asks Patroni, which takes less processor time from the lab than a login.
await_primaries() {
	local n deadline=$((SECONDS + 900))
	for ((n = 0; n < clusters; n++)); do
		until is_primary "$n.1" || is_primary "$n.2"; do
			if ((SECONDS > deadline)); then
				echo "pg-$n has no primary" >&2
				return 1
			fi
			sleep 0.5
		done
	done
}

inject() { # FAULT NUMBER-OF-A-HOST...
	local faults=("${@:2}")
	etcdrill lab:fault "$(IFS=, && echo "${faults[*]/#/$1:$network.}")" >>faults.log
}

# outage injects a fault into all members, and waits until every primary is demoted.
outage() { # FAULT
	inject "$1" 10 11 12
	await 'select pg_is_in_recovery()' t "${instances[@]}"
}

start_by_hand() {
	for member in 10 11 12; do
		on "$network.$member" 'systemctl start etcd' &
	done
	wait
}

# timed prints how long a command took, and when all clusters had a primary.
timed() { # NAME COMMAND...
	local began=$SECONDS
	("${@:2}" >"$1.log" 2>&1 && echo "$1: the command took $((SECONDS - began)) s") &
	local command=$!
	await_primaries
	echo "$1: all clusters had a primary after $((SECONDS - began)) s"
	wait "$command"
	await_rows
}

create_clusters() {
	for ((n = 0; n < clusters; n++)); do
		if ((n > 0)); then
			start_instance "$n.1"
			await 'select pg_is_in_recovery()' f "$n.1"
			start_instance "$n.2"
		fi
		sql "$n.1" "create table orders as select generate_series(1, $rows)" >/dev/null
	done
	await_rows
}

work=$(mktemp -d)
cd "$work"
echo "the output of each command is in $work"
inventory >site.yml
INVENTORY=$(etcdrill lab:up -name="$lab" -inventory=site.yml -hosts=10.10.10.13 -patroni=failsafe_mode=false 2>lab.log)
export INVENTORY
trap 'etcdrill lab:down -name="$lab"' EXIT

# The lab has a network of its own, and keeps the last byte of each address.
network=$(sed -nE 's/^ *([0-9.]+)\.10:.*/\1/p' "$INVENTORY")
create_clusters
etcdrill snapshot before.db >snapshot.log 2>&1
cluster_id=$(printf '%x' "$(sed -nE 's/^ *"cluster_id": ([0-9]+),/\1/p' before.db.json)")

outage crash
timed by-hand start_by_hand
outage crash
timed startMember etcdrill startMember "$network.10,$network.11,$network.12"
outage wipe
if is_shared; then
	inject reboot 20 21 22
fi
timed restore etcdrill restore before.db -confirm="$cluster_id"
timed addMember etcdrill addMember "$network.13"
