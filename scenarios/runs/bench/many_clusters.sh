#!/bin/bash
# Times two repairs and addMember on a container lab with several PostgreSQL clusters under real Patroni.
# It fails if a command fails, or if an instance lacks a row afterwards.
#
#   many_clusters.sh CLUSTERS
#
# Each cluster has two instances, each on a host of its own. Patroni has its default timeouts, and no failsafe mode,
# so an outage of etcd demotes every primary. Only the first cluster has vip-manager.
# It needs Docker, and etcdrill in PATH.
set -euo pipefail

readonly clusters=${1:-}
if [[ ! $clusters =~ ^[1-9][0-9]?$ ]]; then
	echo "usage: $0 CLUSTERS, a number from 1 to 99" >&2
	exit 2
fi
readonly rows=1000 lab=many-clusters-$$
work=$(mktemp -d)
cd "$work"
echo "the output of each command is in $work"

inventory() {
	printf '%s\n' 'all:' '  children:' '    etcd:' '      vars: { etcd_cluster: etcd }' '      hosts:'
	for seq in 1 2 3; do
		echo "        10.10.10.$((9 + seq)): { etcd_seq: $seq }"
	done
	for ((n = 0; n < clusters; n++)); do
		printf '%s\n' "    pg-$n:" "      vars: { pg_cluster: pg-$n }" '      hosts:' \
			"        10.10.10.$((20 + 2 * n)): { pg_seq: 1, pg_role: primary }" \
			"        10.10.10.$((21 + 2 * n)): { pg_seq: 2, pg_role: replica }"
	done
}

on() { # HOST COMMAND
	ssh -F "$(dirname "$INVENTORY")/ssh_config" "$1" sudo sh -ec "'$2'"
}

# start_instance runs Patroni on a host, with the files of the first instance. lab:up starts only the first cluster.
start_instance() { # HOST CLUSTER SEQ
	local files='data/postgres pg etc/patroni/patroni.yml etc/systemd/system/patroni.service'
	local left_out='--exclude=data/postgres/data/* --exclude=data/postgres/log/*/*'
	local edits="-e s/pg-0-1/$2-$3/g -e s/pg-0/$2/g -e s/$network.20/$1/g"
	on "$network.20" "set -f; tar -C / -c $left_out $files" | on "$1" 'tar -C / -xp'
	on "$1" "sed -i --follow-symlinks $edits /etc/patroni/patroni.yml; systemctl enable --quiet --now patroni"
}

sql() { # HOST STATEMENT
	etcdrill lab:exec "sudo -u postgres psql -Atc '$2'" -host="$1"
}

# await waits until a query has a result on some hosts, for up to two minutes each.
await() { # QUERY RESULT HOST...
	local host deadline
	for host in "${@:3}"; do
		deadline=$((SECONDS + 120))
		until [ "$(sql "$host" "$1" 2>/dev/null)" = "$2" ]; do
			if ((SECONDS > deadline)); then
				echo "on $host, '$1' does not return $2" >&2
				return 1
			fi
			sleep 1
		done
	done
}

await_rows() { await 'select count(*) from orders' "$rows" "${instances[@]}"; }

# outage injects a fault into all members, and waits until every primary is demoted.
outage() { # FAULT
	etcdrill lab:fault "$1:$network.10,$1:$network.11,$1:$network.12" >>faults.log
	await 'select pg_is_in_recovery()' t "${instances[@]}"
}

timed() { # TARGET ARGUMENT...
	local began=$SECONDS
	etcdrill "$@" >"$1.log" 2>&1
	echo "$1: $((SECONDS - began)) s"
	await_rows
}

inventory >site.yml
INVENTORY=$(etcdrill lab:up -name="$lab" -inventory=site.yml -hosts=10.10.10.13 -patroni=failsafe_mode=false 2>lab.log)
export INVENTORY
trap 'etcdrill lab:down -name="$lab"' EXIT

# The lab has a network of its own, and keeps the last byte of each address.
network=$(sed -nE 's/^ *([0-9.]+)\.10:.*/\1/p' "$INVENTORY")
instances=()
for ((n = 0; n < clusters; n++)); do
	primary=$network.$((20 + 2 * n)) replica=$network.$((21 + 2 * n))
	instances+=("$primary" "$replica")
	if ((n > 0)); then
		start_instance "$primary" "pg-$n" 1
		await 'select pg_is_in_recovery()' f "$primary"
		start_instance "$replica" "pg-$n" 2
	fi
	sql "$primary" "create table orders as select generate_series(1, $rows)" >/dev/null
done
await_rows
etcdrill snapshot before.db >snapshot.log 2>&1
cluster_id=$(printf '%x' "$(sed -nE 's/^ *"cluster_id": ([0-9]+),/\1/p' before.db.json)")

outage crash
timed startMember "$network.10,$network.11,$network.12"
outage wipe
timed restore before.db -confirm="$cluster_id"
timed addMember "$network.13"
