#!/usr/bin/env bash
# The jobs that manage etcd through pull requests, for any CI system. Each writes summary.md.
#
#   review   shows the plan, rehearses it, and fails unless etcd.hash has its hash
#   apply    runs the plan whose hash is in etcd.hash
#   drift    fails if the cluster differs from the inventory
#
# INVENTORY names the inventory. ETCD_STATE is a private directory of the runner that outlasts the job. It has pki,
# with the CA, and gets the journals and the snapshots that are saved before a change.
set -euo pipefail
: "${INVENTORY:?set it to the inventory}" "${ETCD_STATE:?set it to a directory that outlasts the job}"

site=$(dirname "$INVENTORY")
reviewed=$(cat "$site/etcd.hash" 2>/dev/null || true)
output=$(mktemp)
trap 'rm -f "$output"' EXIT

# link TARGET NAME puts a directory of the runner beside the inventory, unless the checkout has its own.
link() { [ -e "$2" ] || { mkdir -p "$1" "$(dirname "$2")" && ln -sfn "$1" "$2"; }; }

# section TITLE COMMAND... runs etcdrill, and adds its output to the summary.
section() {
	local title=$1 status=0
	shift
	etcdrill "$@" </dev/null 2>&1 | tee "$output" || status=$?
	{
		printf '### %s: exit status %d\n\n' "$title" "$status"
		sed 's/^/    /' "$output"
		echo
	} >>summary.md
	return "$status"
}

review() {
	section Plan apply -plan
	local hash
	hash=$(sed -n 's/^reviewed: .* -expect=\([0-9a-f]*\)$/\1/p' "$output")
	[ -n "$hash" ] || return 0 # there is no difference
	section Rehearsal apply -rehearse
	[ "$hash" != "$reviewed" ] || return 0
	printf '**To accept this plan, commit its hash:**\n\n    echo %s > %s\n' "$hash" "$site/etcd.hash" | tee -a summary.md
	return 1
}

: >summary.md
link "$ETCD_STATE/pki" "$site/files/pki"
link "$ETCD_STATE/records" "$site/.etcdrill"
case ${1:-} in
review) review ;;
apply) section Apply apply ${reviewed:+"-expect=$reviewed"} "-reason=commit $(git rev-parse HEAD)" ;;
drift) section Drift apply -plan -check ;;
*)
	echo "usage: $0 review|apply|drift" >&2
	exit 2
	;;
esac
