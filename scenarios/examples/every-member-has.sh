#!/usr/bin/env bash
# Usage: every-member-has.sh KEY VALUE
# A check for scenarios: each member returns this value for the key.
set -euo pipefail
key=$1 want=$2
IFS=, read -ra endpoints <<<"$ETCDCTL_ENDPOINTS"
for endpoint in "${endpoints[@]}"; do
	got=$(ETCDCTL_ENDPOINTS=$endpoint etcdctl get "$key" --print-value-only)
	if [ "$got" != "$want" ]; then
		echo "$endpoint returns '$got' for $key; expected '$want'" >&2
		exit 1
	fi
done
