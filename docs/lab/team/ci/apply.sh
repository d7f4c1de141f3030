#!/usr/bin/env bash
# The jobs that manage etcd through pull requests, for any CI system. Each writes summary.md.
# Run them only in a checkout of the protected branch.
#
#   review REF   shows the plan for a pull request, rehearses it, and fails unless its etcd.hash has the plan's hash.
#                REF is the pull request after a merge, such as refs/pull/7/merge. Nothing in it is run.
#   apply        runs the plan whose hash is in etcd.hash
#   drift        fails if the cluster differs from the inventory
#
# etcd.hash is beside the inventory. Under the hash, it may have lines such as "waive inventory-agrees: the reason".
#
# INVENTORY names the inventory, by its path in the repository. ETCD_STATE is a private directory of the runner that
# outlasts the job. It has pki, with the CA, and gets the journals and the snapshots that are saved before a change.
set -euo pipefail
: "${INVENTORY:?set it to the inventory}" "${ETCD_STATE:?set it to a directory that outlasts the job}"

site=$(dirname "$INVENTORY")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# link TARGET NAME puts a directory of the runner beside the inventory, unless the checkout has its own.
link() { [ -e "$2" ] || { mkdir -p "$1" "$(dirname "$2")" && ln -sfn "$1" "$2"; }; }

# section TITLE COMMAND... runs etcdrill, and adds its output to the summary.
section() {
	local title=$1 status=0
	shift
	etcdrill "$@" </dev/null 2>&1 | tee "$work/output" || status=$?
	{
		printf '### %s: exit status %d\n\n' "$title" "$status"
		sed 's/^/    /' "$work/output"
		echo
	} >>summary.md
	return "$status"
}

# fail LINE... ends the job, and says why in the summary.
fail() {
	printf '%s\n\n' "$@" | tee -a summary.md
	exit 1
}

# read_review COMMIT sets hash, waivers and reasons from the etcd.hash of a commit.
read_review() {
	hash='' waivers=() reasons=''
	local line
	while IFS= read -r line || [ -n "$line" ]; do
		if [[ $line =~ ^[[:space:]]*([0-9a-f]*)[[:space:]]*$ ]]; then
			hash=${BASH_REMATCH[1]:-$hash}
		elif [[ $line =~ ^waive\ ([a-z][a-z0-9.:=-]*):\ +([[:print:]]+)[[:space:]]*$ ]]; then
			waivers+=("-waive=${BASH_REMATCH[1]}")
			reasons+="; ${BASH_REMATCH[2]}"
		else
			fail '**etcd.hash has a line that is neither a hash nor "waive NAME: REASON".**'
		fi
	done < <(git show "$1:./$site/etcd.hash" 2>/dev/null)
}

# take_proposal gives the checkout's inventory the hosts and the plain values of the fetched one.
take_proposal() {
	git show "FETCH_HEAD:./$INVENTORY" >"$work/proposed.yml"
	etcdrill inventory:check "-proposed=$work/proposed.yml" >"$work/taken.yml" 2>"$work/notes" ||
		fail '**The inventory cannot be reviewed here:**' "$(sed 's/^/    /' "$work/notes")"
	sed 's/^/    /' "$work/notes" >>summary.md
	cp "$work/taken.yml" "$INVENTORY"
}

review() {
	git fetch --quiet origin -- "$1"
	read_review FETCH_HEAD
	take_proposal
	local options=() planned
	if [ ${#waivers[@]} -gt 0 ]; then
		if etcdrill apply -plan </dev/null >/dev/null 2>&1; then
			fail '**This change needs no waiver.** Delete the lines with "waive" from etcd.hash.'
		fi
		options=("${waivers[@]}" "-reason=${reasons#; }")
		printf '### Waivers\n\n    %s\n\n' "${options[*]}" >>summary.md
	fi
	section Plan apply -plan "${options[@]}"
	planned=$(sed -n 's/^reviewed: .* -expect=\([0-9a-f]*\)$/\1/p' "$work/output")
	[ -n "$planned" ] || return 0 # there is no difference
	section Rehearsal apply -rehearse "${options[@]}"
	[ "$planned" = "$hash" ] || fail "**To accept this plan, commit its hash** as the first line of $site/etcd.hash:" "    $planned"
}

apply() {
	read_review HEAD
	section Apply apply ${hash:+"-expect=$hash"} "${waivers[@]}" "-reason=commit $(git rev-parse HEAD)$reasons"
}

: >summary.md
link "$ETCD_STATE/pki" "$site/files/pki"
link "$ETCD_STATE/records" "$site/.etcdrill"
case ${1:-} in
review) review "${2:?give the ref of the pull request}" ;;
apply) apply ;;
drift) section Drift apply -plan -check ;;
*)
	echo "usage: $0 review REF | apply | drift" >&2
	exit 2
	;;
esac
