# Functions of one host.Trial. They run as the trial's user, in a shell that reads them from its
# standard input. $1 is empty if the user could not be changed. The caller sets $exports, $timeout_factor,
# and $config in base64. The variables may be secret, so they are on no command line.

is_user=$1
cd / || exit 75

impossible() {
	printf '%s\n' "$*"
	exit 75
}

# deny VERB PATH: names the last part of the path that the user can see, which is the obstacle
deny() {
	at=$2
	until [ -e "$at" ]; do at=${at%/*} at=${at:-/}; done
	printf '%s, so the user %s cannot %s %s\n' \
		"$(stat -L -c '%n has the owner %U:%G and mode %04a' -- "$at")" "$(id -un)" "$1" "$2"
	exit 77
}

is_denied() { # COMMAND...
	case $("$@" 2>&1 >/dev/null) in
	*'Permission denied'*) ;;
	*) return 1 ;;
	esac
}

needs_user() {
	[ "$is_user" ] || impossible "it needs root, setpriv and the unit's user"
}

reads() { # PATH...
	[ "$is_user" ] || return 0
	for f; do
		if ! [ -r "$f" ] && is_denied head -c 1 -- "$f"; then deny read "$f"; fi
	done
}

writes() { # PATH...
	[ "$is_user" ] || return 0
	for f; do
		if ! [ -w "$f" ] && { [ -e "$f" ] || is_denied stat -L -- "$f"; }; then deny write "$f"; fi
		for segment in "$f"/*.wal; do
			if ! [ -w "$segment" ] && [ -e "$segment" ]; then deny write "$segment"; fi
		done
	done
}

run() { # SECONDS PROGRAM ARGUMENT...
	seconds=$(($1 * timeout_factor))
	shift
	printf %s "$config" | base64 -d | (eval "$exports" && exec timeout -k 1 "$seconds" "$@")
}

# copy_data DATA WAL: the order leaves each part at least as new as the one before, as a crash does.
# Without -L, etcd would follow a symbolic link and change the original.
copy_data() {
	mkdir -p data/member/snap data/member/wal || return
	for f in "$1"/member/snap/*.snap "$1/member/snap/db"; do
		! [ -e "$f" ] || cp -L -- "$f" data/member/snap/ || return
	done
	cp -L --sparse=always -- "$2"/*.wal data/member/wal/
}

serve() { # DATA WAL SECONDS TEXT PROGRAM ARGUMENT...: stops the program when it has logged TEXT
	data=$1 wal=${2:-$1/member/wal} seconds=$(($3 * timeout_factor)) text=$4
	shift 4
	needs_user
	# A trial that was killed has left its copy of the data.
	find /var/tmp -maxdepth 1 -type d -name 'etcdrill-trial.??????' -user "$(id -u)" -mmin +60 -exec rm -rf -- {} + 2>/dev/null
	{ echo 1000 >/proc/self/oom_score_adj; } 2>/dev/null # the kernel kills the trial before a member or a database
	kib=0
	if [ "$data" ]; then
		kib=$(du -Lck -- "$data/member/snap" "$wal" 2>/dev/null | tail -n 1 | cut -f 1)
		[ "$kib" -le 2097152 ] || impossible 'the data is larger than 2 GiB'
	fi
	need=$((2 * kib + 524288)) # the member may use the same file system
	[ $(($(stat -f -c '%a * %S / 1024' /var/tmp || echo 0))) -ge "$need" ] ||
		impossible "/var/tmp has less than $((need / 1024)) MiB free"
	dir=$(mktemp -d /var/tmp/etcdrill-trial.XXXXXX) || exit 75
	pid=
	trap '[ -z "$pid" ] || { kill "$pid"; wait "$pid"; } 2>/dev/null; rm -rf -- "$dir"' EXIT
	trap 'exit 75' HUP INT TERM PIPE
	cd -- "$dir" && : >log || exit 75
	[ -z "$data" ] || copy_data "$data" "$wal" || exit 75
	(eval "$exports" && exec timeout -k 2 "$seconds" "$@") >log 2>&1 &
	pid=$!
	until grep -q "$text" log; do
		if ! kill -0 "$pid" 2>/dev/null; then
			wait "$pid"
			status=$? pid=
			sed -e '/^goroutine /,$d' -e 's/,"stacktrace":.*/}/' log # a stack trace hides the cause
			exit $((status == 0 ? 1 : status))
		fi
		sleep 0.05
	done
}
