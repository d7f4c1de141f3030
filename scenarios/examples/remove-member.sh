#!/usr/bin/env bash
# Removes a member with etcdctl alone. If it is the leader, another member takes over first.
#
#     remove-member.sh ADDRESS
#
# This is an example of a script to test under faults. It leaves the host as it is.
set -euo pipefail

host=${1:?usage: remove-member.sh ADDRESS}
members=$(etcdctl member list)
id=$(grep -F "//$host:" <<<"$members" | cut -d, -f1)
other=$(grep -vF "//$host:" <<<"$members" | sed -n 1p)

echo "Moving the leadership away from $host"
etcdctl move-leader "${other%%,*}"

echo "Removing $host"
ETCDCTL_ENDPOINTS=$(cut -d, -f5 <<<"$other" | tr -d ' ')
export ETCDCTL_ENDPOINTS
# etcd refuses until the members have been connected for five seconds.
for _ in {1..30}; do
	etcdctl member remove "$id" && break
	sleep 0.5
done

echo "Checking the cluster"
etcdctl --command-timeout=20s endpoint health
