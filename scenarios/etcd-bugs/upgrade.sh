#!/usr/bin/env bash
# Usage: upgrade.sh VERSION
# Installs a version on one member after the other, and waits for the cluster in between.
set -euo pipefail

healthy() {
	for _ in {1..20}; do
		etcdctl endpoint health --command-timeout=1s && return
		sleep 0.5
	done
	return 1
}

for host in $(etcdctl member list | cut -d, -f4 | sed -E 's|.*//(.*):[0-9]+$|\1|' | sort); do
	# shellcheck disable=SC2029 # the version is meant to be expanded here
	ssh "$host" "sudo apt-get -qq -y install 'etcd=$1*' && sudo systemctl restart etcd"
	healthy
done
