# Functions that change a host. Each makes one change and is safe to retry. Messages go to
# standard error.
#
# A check that cannot run is a refusal. So test the status of each program that a check calls:
# the shell drops it early in a pipeline, and in an argument.

# need PROGRAM...: for programs whose failure is also an answer
need() {
	for needed; do
		command -v "$needed" >/dev/null 2>&1 || die "$needed is not installed; install it and run the command again"
	done
}

# resolve PATH: sets $real to the path with all symbolic links resolved
resolve() {
	at=$1 real=$1
	while [ "$at" ]; do
		if [ -L "$at" ]; then
			real=$(readlink -fv -- "$1" 2>&1) || die "$real"
			return
		fi
		at=${at%/*}
	done
}

# check_owner OWNER GROUP: fails as install does if either does not exist
check_owner() {
	need id getent
	id -u -- "$1" >/dev/null 2>&1 || die "install: invalid user '$1'"
	getent group -- "$2" >/dev/null 2>&1 || die "install: invalid group '$2'"
}

# stage PATH: creates an empty file $tmp beside $real, with the owner, mode, ACL and label of
# the file that it will replace. It removes the staged files of interrupted runs, because
# they may hold a key.
stage() {
	resolve "$1"
	case $real in
	/dev/* | /proc/* | /sys/*) die "install: cannot replace '$1' ($real): not a regular file" ;;
	esac
	[ -d "$real" ] && die "install: cannot overwrite directory '$1' with non-directory"
	[ -e "$real" ] && ! [ -f "$real" ] && die "install: cannot replace '$1' ($real): not a regular file"
	dir=${real%/*}
	dir=${dir:-/}
	if ! [ -d "$dir" ]; then
		at=$dir
		until [ -e "$at" ]; do at=${at%/*} at=${at:-/}; done
		[ -d "$at" ] || die "install: failed to access '$1': Not a directory"
		die "install: cannot create regular file '$1': No such file or directory"
	fi
	is_new=y
	for old in "$dir/.${real##*/}".new-??????; do
		[ -e "$old" ] && rm -f -- "$old"
	done
	tmp=$(umask 077 && mktemp -- "$dir/.${real##*/}.new-XXXXXX") || exit 1
	if [ -e "$real" ]; then
		is_new=
		cp --attributes-only --preserve=all -- "$real" "$tmp" || discard
	fi
}

discard() { # [MESSAGE]: removes the staged file and fails
	rm -f -- "$tmp"
	[ $# = 0 ] || printf '%s\n' "$*" >&2
	exit 1
}

# set_owner_and_mode OWNER GROUP MODE: applies them to the staged file
set_owner_and_mode() {
	if ! chown -- "$1:$2" "$tmp"; then
		rm -f -- "$tmp"
		check_owner "$1" "$2"
		exit 1
	fi
	chmod -- "$3" "$tmp" || discard
}

# commit_file: replaces the target with the staged file, atomically and durably
commit_file() {
	sync -- "$tmp" || discard
	mv -fT -- "$tmp" "$real" || discard
	if [ "$is_new" ] && command -v restorecon >/dev/null 2>&1; then
		restorecon -- "$real" >/dev/null 2>&1 # only where SELinux is on
	fi
	sync -- "$dir" || exit 1
}

write_file() { # PATH OWNER GROUP MODE, and $content in base64
	stage "$1"
	set_owner_and_mode "$2" "$3" "$4"
	printf %s "$content" | base64 -d >"$tmp" || discard
	commit_file
}

rewrite_file() { # as write_file, but OWNER, GROUP and MODE apply only to a new file
	stage "$1"
	[ -z "$is_new" ] || set_owner_and_mode "$2" "$3" "$4"
	printf %s "$content" | base64 -d >"$tmp" || discard
	commit_file
}

put_program() { # PATH LENGTH SHA256, and the program on standard input
	receive "$@"
	set_owner_and_mode root root 0755
	commit_file
}

receive() { # PATH LENGTH SHA256
	stage "$1"
	head -c "$2" >"$tmp" || discard
	got=$(sha256sum <"$tmp") || discard
	[ "${got%% *}" = "$3" ] || discard "$1: its sha256 is ${got%% *} on arrival, and not $3"
}

put_file() { # PATH LENGTH SHA256, and the file on standard input
	receive "$@"
	set_owner_and_mode root root 0600
	commit_file
}

copy_program() { # FROM PATH
	[ -f "$1" ] || die "install: cannot stat '$1': No such file or directory"
	stage "$2"
	cat -- "$1" >"$tmp" || discard
	set_owner_and_mode root root 0755
	commit_file
}

have_file() { # PATH SHA256: status 3 when it has to be sent
	[ -f "$1" ] || exit 3
}

# restore_data PROGRAM WORK WALWORK DATA WAL OWNER GROUP ARGUMENTS: moves the output of
# etcdutl into place once it is complete, and never over other data. Each call has its own
# scratch directory, because an interrupted one may still be running.
restore_data() {
	program=$1 work=$2 walwork=$3 data=$4 wal=$5 owner=$6 group=$7
	shift 7
	check_owner "$owner" "$group"
	[ -d "$data" ] || die "restore: $data: No such directory"
	if [ -e "$data/member" ]; then
		die "restore: cannot overwrite '$data/member': File exists"
	fi
	scratch=$(umask 077 && mktemp -d -- "$work/made-XXXXXX") || exit 1
	log=
	trap 'rm -rf -- "$scratch" ${log:+"$log"}' EXIT
	if [ "$wal" ]; then
		log=$(umask 077 && mktemp -d -- "$walwork/made-XXXXXX") || exit 1
		set -- "$@" "--wal-dir=$log/wal"
	fi
	n=$#
	while [ "$n" -gt 0 ]; do
		a=$1
		shift
		case $a in --data-dir=@DATA@) a=--data-dir=$scratch/data ;; esac
		set -- "$@" "$a"
		n=$((n - 1))
	done
	if [ "$program" ]; then
		output=$("$program" "$@" 2>&1 </dev/null) || die "$(printf '%s\n' "$output" | tail -n 5)"
	else # the argument is a data directory that was restored elsewhere
		mv -T -- "$1" "$scratch/data" || exit 1
		[ -z "$log" ] || mv -T -- "$scratch/data/member/wal" "$log/wal" || exit 1
	fi
	chown -R -- "$owner:$group" "$scratch/data" ${log:+"$log/wal"} || exit 1
	find "$scratch" ${log:+"$log"} -type f -exec "${gnu}sync" -- {} + || exit 1
	if [ "$log" ]; then
		if [ -e "$wal" ]; then # left by an interrupted restore
			for f in "$log/wal"/*; do
				mv -fT -- "$f" "$wal/${f##*/}" || exit 1
			done
		else
			mv -T -- "$log/wal" "$wal" || exit 1
		fi
		sync -- "$wal" "${wal%/*}/" || exit 1
	fi
	if ! mv -nT -- "$scratch/data/member" "$data/member" || [ -e "$scratch/data/member" ]; then
		die "mv: cannot overwrite '$data/member': File exists"
	fi
	restore_labels "$data/member"
	sync -- "$data" || exit 1
}

# replay_log PROGRAM DATA WAL WORK SEGMENT OFFSET PATH, and $record and $conf in base64:
# runs etcd on a copy of the data until it is ready. The etcd of an interrupted call is
# harmless: it has its own directory and a timeout.
replay_log() {
	program=$1 data=$2 wal=$3 work=$4 segment=$5 offset=$6 to=$7
	[ -e "$to" ] && return
	[ -x "$program" ] || die "$program: not found"
	need grep sleep
	scratch=$(umask 077 && mktemp -d -- "$work/made-XXXXXX") || exit 1
	trap 'rm -rf -- "$scratch"' EXIT
	# Without -L, etcd would follow a symbolic link and change the original data.
	mkdir -- "$scratch/data" && cp -aL -- "$data/member" "$scratch/data/member" || exit 1
	if [ "$wal" ]; then
		mkdir -p -- "$scratch/data/member/wal" && cp -aL -- "$wal"/*.wal "$scratch/data/member/wal/" || exit 1
	fi
	if [ "$record" ]; then
		last=$scratch/data/member/wal/$segment
		truncate -s "$offset" -- "$last" && printf %s "$record" | base64 -d >>"$last" || exit 1
	fi
	cd -- "$scratch" && printf %s "$conf" | base64 -d >etcd.yml || exit 1
	timeout -k 5 1500 "$program" --config-file=etcd.yml >log 2>&1 </dev/null &
	pid=$!
	until grep -q "$serves" log; do
		if ! kill -0 "$pid" 2>/dev/null; then
			die "$(grep -m 1 '^panic: ' log || tail -n 5 log)" # a stack trace hides the cause
		fi
		sleep 0.1
	done
	kill "$pid"
	wait "$pid"
	chown root:root -- data/member/snap/db && chmod 0600 -- data/member/snap/db || exit 1
	sync -- data/member/snap/db && mv -nT -- data/member/snap/db "$to" || exit 1
	sync -- "${to%/*}" || exit 1
}

# copy_dir FROM PATH WORK OWNER GROUP: each call has its own scratch directory, because an
# interrupted one may still be running. That one gives up if a later call has made its copy.
copy_dir() {
	from=$1 to=$2 work=$3
	check_owner "$4" "$5"
	[ -d "$from" ] || die "cp: cannot stat '$from': No such directory"
	! is_directory_itself "$to" "$from" || die "cp: '$from' and '$to' are the same file"
	before=$(inode_of "$to") || exit 1
	[ -d "$work" ] || mkdir -m 0700 -- "$work" || exit 1
	scratch=$(mktemp -d -- "$work/copy-XXXXXX") || exit 1
	trap 'rm -rf -- "$scratch/new"; rmdir -- "$scratch" "$work" 2>/dev/null' EXIT
	cp -aLT -- "$from" "$scratch/new" && chown -R -- "$4:$5" "$scratch/new" || exit 1
	find "$scratch/new" -exec "${gnu}sync" -- {} + || exit 1
	copied=$(sums_in "$scratch/new") && original=$(sums_in "$from") || exit 1
	[ "$copied" = "$original" ] || die "the copy of '$from' differs from the original"
	after=$(inode_of "$to") || exit 1
	[ "$before" = "$after" ] || die "'$to' was replaced during the copy"
	if [ -L "$to" ]; then
		rm -f -- "$to" || exit 1
	elif [ -e "$to" ]; then
		mv -T -- "$to" "$scratch/replaced" || exit 1
	fi
	mv -T -- "$scratch/new" "$to" || exit 1
	restore_labels "${to%/*}"
	sync -- "${to%/*}" || exit 1
}

inode_of() { # PATH: prints nothing if it does not exist
	[ -e "$1" ] || [ -L "$1" ] || return 0
	stat -c %i -- "$1"
}

# is_directory_itself PATH OTHER: whether OTHER leads to PATH, and PATH is no link
is_directory_itself() {
	! [ -L "$1" ] || return 1
	one=$(readlink -m -- "$1") && other=$(readlink -m -- "$2") || die "cannot check whether '$1' is '$2'"
	[ "$one" = "$other" ]
}

restore_labels() { # PATH: only where SELinux is on
	if command -v restorecon >/dev/null 2>&1; then
		restorecon -R -- "$1" >/dev/null 2>&1
	fi
}

# link_dir PATH TARGET ASIDE: the new link is made first, so that only two renames are left
link_dir() {
	parent=${1%/*} name=${1##*/}
	[ -d "$2" ] || die "ln: failed to access '$2': No such directory"
	! is_directory_itself "$1" "$2" || die "ln: '$2' and '$1' are the same file"
	ln -sfT -- "$2" "$parent/.$name.new" || exit 1
	trap 'rm -f -- "$parent/.$name.new"' EXIT
	if [ -e "$1" ] && ! [ -L "$1" ]; then
		real=$(readlink -m -- "$1") || exit 1
		! is_mount_point "$real" || die "mv: cannot move '$1' to '$3': Device or resource busy"
		! [ -e "$3/$name" ] || die "mv: cannot overwrite '$3/$name': File exists"
		[ -d "$3" ] || mkdir -m 0700 -- "$3" || exit 1
		mv -T -- "$1" "$3/$name" || exit 1
	fi
	mv -fT -- "$parent/.$name.new" "$1" || exit 1
	restore_labels "$parent"
	sync -- "$parent" || exit 1
}

sums_in() { # DIRECTORY: prints the name and the checksum of each file, sorted
	sums=$(cd -- "$1" && find -L . -type f -exec sha256sum -- {} +) || return
	printf '%s\n' "$sums" | sort
}

have_program() { # PATH SHA256: status 3 when it has to be sent
	[ -f "$1" ] || exit 3
	got=$(sha256sum <"$1") || exit 3
	[ "${got%% *} $(stat -L -c '%a %U %G' -- "$1")" = "$2 755 root root" ] || exit 3
}

remove_file() { # PATH
	if [ -d "$1" ] && ! [ -L "$1" ]; then
		die "rm: cannot remove '$1': Is a directory"
	fi
	rm -f -- "$1" || exit 1
	if [ -d "${1%/*}/" ]; then
		sync -- "${1%/*}/" || exit 1
	fi
}

make_dir() { # PATH OWNER GROUP MODE
	resolve_new "$1"
	install -d -o "$2" -g "$3" -m "$4" -- "$real" || exit 1
	sync -- "$real" || exit 1
}

# resolve_new PATH: like resolve, and parts of the path may be missing
resolve_new() {
	real=$(readlink -m -- "$1") || die "install: cannot create directory '$1'"
}

unit() { # VERB UNIT [OPTION ...]
	if [ "$2" ]; then
		verb=$1 name=$2
		shift 2
		systemctl --no-ask-password "$verb" "$@" -- "$name" >&2 && return
	else
		systemctl --no-ask-password "$1" >&2
		exit
	fi
	status=$?
	case $verb in
	start | restart | reload) systemctl --no-pager -l -n 20 status -- "$name" >&2 ;;
	esac
	exit "$status"
}

# read_mounts PATH: sets $mounts to the mount points, each between newlines, and $escaped to the
# path as it would stand there. mountinfo escapes a space as \040.
read_mounts() {
	mounts=$(cut -d ' ' -f 5 /proc/self/mountinfo) && [ "$mounts" ] &&
		escaped=$(printf %s "$1" | sed -z -e 's/\\/\\134/g' -e 's/ /\\040/g' -e 's/\t/\\011/g' -e 's/\n/\\012/g') ||
		die "cannot check for mounts in '$1': that needs cut, sed and /proc/self/mountinfo"
	mounts=$newline$mounts$newline
}

is_mount_point() { # PATH
	read_mounts "$1"
	case $mounts in *"$newline$escaped$newline"*) return 0 ;; esac
	return 1
}

has_mount_below() { # PATH: sets $mount to the first such mount point
	read_mounts "$1"
	mount=
	case $mounts in *"$newline$escaped"/*) ;; *) return 1 ;; esac
	mount=$escaped/${mounts#*"$newline$escaped"/}
	mount=$(printf %s "${mount%%"$newline"*}" | sed -e 's/\\040/ /g' -e 's/\\011/\t/g' -e 's/\\134/\\/g')
	return 0
}

set_aside() { # PATH STAMP
	[ -e "$1" ] || [ -L "$1" ] || return 0
	resolve "$1"
	[ -e "$real" ] || return 0
	[ -d "$real" ] || die "set aside $1: Not a directory"
	[ "$real" != / ] || die "set aside $1: it is the root of the host"
	to=$real/.removed-$2
	cd -- "$real" || exit 1
	for f in * .[!.]* ..?*; do
		[ -e "$f" ] || [ -L "$f" ] || continue
		case $f in .removed-*) continue ;; esac
		if has_mount_below "$real/$f" || is_mount_point "$real/$f"; then # a nested mount would move too, until the next boot
			die "mv: cannot move '${mount:-$real/$f}' to '$to': Device or resource busy"
		fi
		if [ -e "$to/$f" ] || [ -L "$to/$f" ]; then
			die "mv: cannot overwrite '$to/$f': File exists"
		fi
		if ! [ -d "$to" ]; then
			mkdir -m 0700 -- "$to" || exit 1
		fi
		mv -nT -- "./$f" "$to/$f" || exit 1
	done
	[ -d "$to" ] || return 0
	detach_wal "$to"
	sync -- "$to" "$real" || exit 1
}

# detach_wal ASIDE: renames a link to a WAL outside it, where another member may write later
detach_wal() {
	[ -L "$1/member/wal" ] && ! [ -L "$1/member" ] || return 0
	wal=$(readlink -m -- "$1/member/wal") || die "cannot check where '$1/member/wal' leads"
	case $wal in "$1"/*) return 0 ;; esac
	mv -T -- "$1/member/wal" "$1/member/wal.link" && sync -- "$1/member" || exit 1
}

delete_in() { # PATH
	[ -e "$1" ] || [ -L "$1" ] || return 0
	resolve "$1"
	[ -e "$real" ] || return 0
	case $real in
	/*/*) ;;
	*) die "delete what is in $1: $real is less than two levels deep" ;;
	esac
	[ -d "$real" ] || die "delete what is in $1: Not a directory"
	! has_mount_below "$real" || die "find: cannot delete '$mount': Device or resource busy"
	find "$real" -xdev -mindepth 1 -delete || exit 1
	sync -- "$real" || exit 1
}

# The lock file has two lines: the token and the holder. An empty lock file could never be
# released, so the file is written first and then hard-linked, which is also exclusive.
# Takeovers are serialized.
serialize() {
	need flock
	exec 9</run
	flock -w 2 9 || die "another process holds /run for more than 2 s"
}

claim() { # LOCK TOKEN OWNER SUPERSEDED...
	lock=$1 token=$2 owner=$3
	shift 3
	serialize
	new=$(mktemp -- "$lock.new-XXXXXX") || exit 1
	chmod 0644 -- "$new" && printf '%s\n%s\n' "$token" "$owner" >"$new" || { rm -f -- "$new"; exit 1; }
	if ln -T -- "$new" "$lock" 2>/dev/null; then
		rm -f -- "$new"
		return
	fi
	held= holder=
	{ read -r held; read -r holder; } <"$lock" || { rm -f -- "$new"; die "the lock $lock cannot be read"; }
	for t in "$token" "$@"; do
		if [ "$held" = "$t" ]; then
			mv -fT -- "$new" "$lock" || { rm -f -- "$new"; exit 1; }
			return
		fi
	done
	rm -f -- "$new"
	printf '%s\n' "$holder" >&2
	exit 75
}

require_token() { # LOCK TOKEN: ends the script unless the lock has that token
	[ -e "$1" ] || exit 76
	held= holder=
	{ read -r held; read -r holder; } <"$1" || [ "$held" ] || die "the lock $1 cannot be read"
	[ "$held" != "$2" ] || return 0
	printf '%s\n' "$holder" >&2
	exit 75
}

release() { # LOCK TOKEN
	[ -e "$1" ] || return 0
	serialize
	held=
	read -r held <"$1" || [ -e "$1" ] || return 0
	[ "$held" = "$2" ] || return 0
	rm -f -- "$1"
}

add_user() { # NAME HOME
	id -u -- "$1" >/dev/null 2>&1 && return
	useradd --system --user-group --no-create-home --home-dir "${2:-/nonexistent}" --shell /usr/sbin/nologin -- "$1" >&2
}

note() { # $line; a journal that hangs must not delay the change that follows
	if command -v logger >/dev/null 2>&1; then
		printf '%s\n' "$line" | timeout 2 logger -t etcdrill
	else
		printf '%s\n' "$line" | timeout 2 systemd-cat -t etcdrill
	fi
}

# run_command LOG [PROGRAM ARGUMENT...]: a program can outlive its connection, so it holds a lock. It does
# not wait for that lock, because its safeguards were checked for now. The output goes to a file, so that a
# daemon that it leaves behind holds nothing up. Its own status could be taken for one of ours.
run_command() {
	log=$1
	shift
	need flock tail wc
	(umask 077 && : >>"$log") && exec 9<"$log" && cd / || exit 1
	if [ $# = 0 ]; then
		flock 9
		return
	fi
	flock -w 2 9 || die "another command still runs on this host; its output is in $log"
	size=$(wc -c <"$log") || exit 1
	(exec "$@") </dev/null >>"$log" 2>&1 9<&- && return
	status=$?
	tail -c "+$((size + 1))" -- "$log" | tail -c 2000 >&2
	echo "(exit status $status)" >&2
	[ "$status" -gt 128 ] && exit 128
	exit 1
}

# Debian starts the services that it installs, unless policy-rc.d forbids it. Our policy
# forbids it only while this process runs, so a leftover file is harmless. Otherwise it
# calls the previous policy.
policy=/usr/sbin/policy-rc.d
forbid_starts() {
	start_time=$(cut -d ' ' -f 22 "/proc/$$/stat") || exit 1
	cat >"$policy.new" <<END || exit 1
#!/bin/sh
# written by etcdrill while it installs a package; means nothing afterwards
[ "\$(cut -d ' ' -f 22 /proc/$$/stat 2>/dev/null)" = $start_time ] && exit 101
[ ! -x $policy.etcdrill ] || exec $policy.etcdrill "\$@"
END
	chmod 0755 "$policy.new" || exit 1
	if [ -e "$policy" ]; then
		grep -q 'written by etcdrill' "$policy"
		case $? in
		0) ;;
		1) mv -fT -- "$policy" "$policy.etcdrill" || exit 1 ;;
		*) die "cannot check who wrote $policy" ;;
		esac
	fi
	mv -fT -- "$policy.new" "$policy" || exit 1
}
allow_starts() {
	if [ -e "$policy.etcdrill" ]; then
		mv -fT -- "$policy.etcdrill" "$policy"
	else
		rm -f -- "$policy"
	fi
}

# apt_version PACKAGE VERSION: resolves a version that ends in *. apt's own matching would
# accept 3.6.13 for 3.6.1*.
apt_version() {
	case $2 in
	*[0-9]\*) ;;
	*) printf %s "$2" && return ;;
	esac
	prefix=${2%?}
	found=$(apt-cache madison -- "$1" | while IFS='| ' read -r _ v _; do
		case $v in "$prefix" | "$prefix"[!0-9]* | *:"$prefix" | *:"$prefix"[!0-9]*) printf '%s\n' "$v" ;; esac
	done)
	found=${found%%"$newline"*}
	printf '%s\n' "${found:-$prefix}"
}

# A package's scripts may call systemctl directly, which ignores policy-rc.d. SYSTEMD_OFFLINE
# prevents those restarts. On Ubuntu, needrestart runs after apt and restarts every service
# with an outdated library or program, including etcd, Patroni and PostgreSQL.
# NEEDRESTART_MODE is for versions without NEEDRESTART_SUSPEND.
apt_install() { # PACKAGE VERSION, which may be older than the installed one
	package=$1 downgrade=
	if [ "$2" ]; then
		package=$1=$(apt_version "$1" "$2") downgrade=--allow-downgrades
	fi
	SYSTEMD_OFFLINE=1 DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 NEEDRESTART_MODE=l \
		apt-get -q -y $downgrade --no-install-recommends -o DPkg::Lock::Timeout=60 \
		-o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold install -- "$package" </dev/null >&2
}

install_package() { # PACKAGE VERSION
	if command -v apt-get >/dev/null 2>&1; then
		need dpkg-query apt-cache
		case $(dpkg-query -W -f '${db:Status-Status} ${Version}' -- "$1" 2>/dev/null) in
		"installed ${2:-}") return ;;
		'installed '*) [ "$2" ] || return 0 ;;
		esac
		forbid_starts
		# Outdated or missing package lists are the usual cause of a failure.
		apt_install "$1" "$2" || { apt-get -q update </dev/null >&2 && apt_install "$1" "$2"; }
		status=$?
		allow_starts
		return "$status"
	fi
	if command -v dnf >/dev/null 2>&1; then
		need rpm
		have=$(rpm -q --qf '%{VERSION}-%{RELEASE} %{VERSION}\n' -- "$1" 2>/dev/null) && case "$2" in
		'' | "${have%% *}" | "${have##* }") return ;;
		esac
		version=$2
		case $version in
		*-*) ;;
		*.*.*[0-9]\*) version=${version%?}-* ;; # in dnf too, 3.6.1* matches 3.6.13
		esac
		# A package may restart its service on an upgrade, as Fedora's etcd does.
		# SYSTEMD_OFFLINE prevents that, and still lets it enable and disable units.
		SYSTEMD_OFFLINE=1 dnf -y install "$1${version:+-$version}" </dev/null >&2
		return
	fi
	die "cannot install $1: neither apt-get nor dnf is on this host"
}

# Patroni answers a restart when PostgreSQL accepts connections, which a crash recovery can delay for long.
post() { # URL CURL-CONFIG CERT KEY
	command -v curl >/dev/null 2>&1 || exit 127
	curl_as "$2" "$3" "$4" --connect-timeout $((10 * timeout_factor)) --max-time 3600 -X POST "$1"
	printf '\netcdrill:%s\n' "$?"
}
