# Functions that read facts from a host. Each result is a line: its kind, the index of the
# request, a keyword and a value. Binary content follows a line that begins with a plus, and
# ends at a line with $mark. look_protocol.go lists the kinds and the keywords.
#
# Hosts are polled often, and a new process costs milliseconds, a subshell most of all. So one
# program handles all files and writes its output itself, and the rest is done by builtins.

# Results are collected until a program runs, because each write becomes a packet.
results=
result() { results=$results$*$newline; } # KIND NUMBER WORD VALUE
flush() {
	printf %s "$results"
	results=
}
begin() { # KIND NUMBER WORD
	results=$results+$*$newline
	flush
}
end() { results=$results$newline$mark$newline; }

# content KIND NUMBER WORD TEXT: for output that is in a variable
content() { results="$results+$1 $2 $3$newline$4$newline$mark$newline"; }

# Without one of these, an answer would look like "there is no such file".
missing_program=
for p in stat head find grep sha256sum readlink id cat timeout cut tr tail base64 sed; do
	command -v "$p" >/dev/null || missing_program=$p
done

start_answer() {
	[ -z "$missing_program" ] ||
		die "$missing_program is not installed, so the host's state is unknown; install coreutils, findutils, grep and sed"
	read -r uptime _ </proc/uptime
}

# b64 encodes the short output of a function that runs in parallel with others.
b64() { [ -z "$1" ] || printf %.2000s "$1" | base64 -w 0; }

# is_not_found TEXT: whether an error message says that a file does not exist
is_not_found() {
	case $1 in
	*': No such file or directory'* | *': Not a directory'*) ;;
	*) return 1 ;;
	esac
}

# existing_parent PATH: sets $at to the longest part of the path that exists
existing_parent() {
	at=$1
	until [ -e "$at" ]; do
		case $at in
		/*/*) at=${at%/*} ;;
		*) at=/ ;;
		esac
	done
}

# exists KIND NUMBER PATH: whether it exists. If that is unknown, it reports stat's error.
exists() {
	[ -e "$3" ] && return
	existing_parent "$3"
	if [ -L "$3" ] || { [ -d "$at" ] && ! [ -x "$at" ]; }; then
		s=$(stat -L -c %F -- "$3" 2>&1)
		is_not_found "$s" || result "$1" "$2" problem "${s##*: }"
	fi
	return 1
}

# has_symlink PATH: whether any component of the path is a symbolic link
has_symlink() {
	at=$1
	while [ "$at" ]; do
		[ -L "$at" ] && return
		at=${at%/*}
	done
	return 1
}

path_result() { # KIND NUMBER WORD PATH: a result is one line
	case $4 in
	'' | *"$newline"*) ;;
	*) result "$@" ;;
	esac
}

real_path() { # KIND NUMBER PATH [-m]: with -m, any part of the path may be missing
	has_symlink "$3" || return 0
	path_result "$1" "$2" real "$(readlink "${4:--f}" -- "$3" 2>/dev/null)"
}

wal_link() { # NUMBER PATH: an absolute target is reported as it is written
	[ -L "$2" ] || return 0
	r=$(readlink -- "$2" 2>/dev/null)
	case $r in
	/*) ;;
	*) r=$(readlink -m -- "$2" 2>/dev/null) ;;
	esac
	path_result dir "$1" link "$r"
}

# stats PATH...: it keeps its output in $file_stats, and a variable cannot hold NUL bytes
file_stats=
stats() {
	file_stats=$(stat -L --printf '%n\037%a\037u=%U\037%u\037%G\037%g\037%s\037%F\037%.9Z\037%d:%i\037' -- "$@" 2>/dev/null)
	content stats 0 are "$file_stats"
}

# in_stats TEXT: whether stats has printed it. TEXT is empty for a file that is not cached.
in_stats() {
	[ "$1" ] && case $file_stats in *"$1"*) ;; *) false ;; esac
}

# One head reads all files, with nothing between them. The parser takes their lengths from
# stats, and checks them against those afterwards.
files() { # PATH FINGERPRINT...
	n=0 count=$(($# / 2))
	while [ "$n" -lt "$count" ]; do
		f=$1 fingerprint=$2
		shift 2
		real_path file "$n" "$f"
		if ! exists file "$n" "$f" || ! [ -f "$f" ]; then
			:
		elif ! [ -r "$f" ]; then
			result file "$n" problem Permission denied
		elif in_stats "$fingerprint"; then
			result file "$n" same
		else
			result file "$n" read
			set -- "$@" "$f"
		fi
		n=$((n + 1))
	done
	[ $# = 0 ] && return
	begin heads 0 are
	head -q -c 8388609 -- "$@" 2>/dev/null
	end
	begin lengths 0 are
	stat -L --printf '%s ' -- "$@" 2>/dev/null
	end
}

sums() { # PATH FINGERPRINT...
	n=0 count=$(($# / 2))
	while [ "$n" -lt "$count" ]; do
		f=$1 fingerprint=$2
		shift 2
		if ! exists sum "$n" "$f"; then
			:
		elif ! [ -f "$f" ] || ! [ -r "$f" ]; then
			result sum "$n" exists
		elif in_stats "$fingerprint"; then
			result sum "$n" same
		else
			result sum "$n" exists
			set -- "$@" "$f"
		fi
		n=$((n + 1))
	done
	[ $# = 0 ] && return
	begin sums 0 are
	sha256sum -- "$@" 2>/dev/null
	end
}

# can_list DIR: false if it is a directory that this user may not read
can_list() {
	! [ -d "$1" ] || { [ -r "$1" ] && [ -x "$1" ]; }
}

list_dirs() { find -H "$@" -printf '%H\0%P\0%y\0%b\0%T@\0' 2>/dev/null; }

dirs() { # LIMIT PATH...: LIMIT is the most bytes of the listing, or empty
	n=0 limit=$1 count=$(($# - 1)) needs_mounts=
	shift
	while [ "$n" -lt "$count" ]; do
		d=$1
		shift
		real_path dir "$n" "$d" -m
		if ! exists dir "$n" "$d"; then
			:
		elif needs_mounts=y && [ -d "$d" ]; then
			wal_link "$n" "$d/member/wal"
			if can_list "$d" && can_list "$d/member" && can_list "$d/member/wal" && can_list "$d/wal"; then
				result dir "$n" listed
				set -- "$@" "$d"
			else
				result dir "$n" problem Permission denied
			fi
			for w in "$d"/member/wal/*.wal "$d"/wal/*.wal "$d"/*.wal; do
				[ -e "$w" ] || continue
				last= from=${w%/*}
				for w in "$from"/*.wal; do last=$w; done
				[ -r "$last" ] || result dir "$n" problem Permission denied
				begin dir "$n" wal
				head -c 512 -- "$last" 2>/dev/null
				end
				break
			done
		fi
		n=$((n + 1))
	done
	if [ $# != 0 ]; then
		begin found 0 are
		if [ "$limit" ]; then list_dirs "$@" | head -c "$limit"; else list_dirs "$@"; fi
		end
	fi
	[ "$needs_mounts" ] || return 0
	begin mounts 0 are
	cat /proc/self/mountinfo
	end
}

file_systems() {
	begin filesystems 0 are
	cat /proc/self/mounts
	end
}

mentions() { # ARGUMENT...: the words and the paths, for grep
	begin mentions 0 are
	timeout $((2 * timeout_factor)) grep -rlZsIwF -D skip "$@" 2>/dev/null
	end
}

free_space() { # PATH...: free bytes on the file system that has, or would have, each path
	n=0
	for d; do
		shift
		existing_parent "$d"
		result dir "$n" at "$at"
		set -- "$@" "$at"
		n=$((n + 1))
	done
	begin spaces 0 are
	stat -f --printf '%n\0%a\0%S\0' -- "$@" 2>/dev/null
	end
}

# unit_files reads the output of systemctl show, and prints the files of each unit. systemd 239
# does not show a variable whose value has a blank, so its value is taken from them.
unit_files() {
	set -f
	n=0
	while IFS= read -r l; do
		case $l in
		'') n=$((n + 1)) ;;
		FragmentPath=?* | DropInPaths=?*)
			for f in ${l#*=}; do
				if s=$(cat -- "$f" 2>/dev/null); then content unitfile "$n" is "$s"; else content unitfile "$n" unread; fi
			done
			;;
		esac
	done
	flush
}

# values_of TEXT PROPERTY...: sets $values to the words of those properties, in the output of systemctl show
values_of() {
	values= text=$newline$1
	shift
	for property; do
		rest=$text
		while case $rest in *"$newline$property="[!"$newline"]*) ;; *) false ;; esac do
			rest=${rest#*"$newline$property="}
			values="$values ${rest%%"$newline"*}"
		done
	done
}

# show_properties PROPERTIES UNIT...: sets $shown to the output of systemctl show, or to its error.
# systemd 219 fails if it lacks one of the properties, so it is then asked for all that it has.
show_properties() {
	properties=$1
	shift
	shown=$(TZ=UTC systemctl show --no-pager -p "$properties" -- "$@" 2>&1) && return
	shown=$(TZ=UTC systemctl show --no-pager --all -- "$@" 2>&1) || return
	shown=$(printf '%s\n' "$shown" | grep -aE "^(\$|(EnvironmentFile|$(printf %s "$properties" | tr , '|'))=)")
}

stop_properties=RequiredBy,RequisiteOf,BoundBy,ConsistsOf,PropagatesStopTo
dependents_in() { values_of "$1" RequiredBy RequisiteOf BoundBy ConsistsOf PropagatesStopTo; }

# show_dependents prints a block for each of some units, and for each unit that stops together with them.
# shellcheck disable=SC2086 # the names of units and of their files have no blanks
show_dependents() { # UNIT...
	seen=
	while [ $# != 0 ]; do
		unit=$1
		shift
		case $unit in \"*) unit=${unit#\"} unit=$(printf %b "${unit%\"}") ;; esac
		case "$seen " in *" $unit "*) continue ;; esac
		seen="$seen $unit"
		show_properties "Id,Names,ActiveState,UnitFileState,FragmentPath,DropInPaths,ExecStart,$stop_properties" "$unit" || continue
		block=$shown
		printf '\n%s\n' "$block"
		values_of "$block" FragmentPath DropInPaths
		grep -sHE '^[[:space:]]*(Requires|Requisite|BindsTo|PartOf|StopPropagatedFrom)[[:space:]]*=' $values /dev/null
		dependents_in "$block"
		set -- "$@" $values
	done
}

unit_runs=
units() { # UNIT...: the output is in the order of the arguments, followed by their dependents
	if show_properties "Id,Names,LoadState,ActiveState,SubState,UnitFileState,MainPID,ExecMainStartTimestamp,ExecMainStartTimestampMonotonic,ExecMainStatus,FragmentPath,DropInPaths,Environment,EnvironmentFiles,ExecStart,NeedDaemonReload,User,Group,WorkingDirectory,KillMode,Requires,Requisite,BindsTo,$stop_properties" "$@"; then
		s=$shown
		case $s in *MainPID=[1-9]*) unit_runs=1 ;; esac
		dependents_in "$s"
		# shellcheck disable=SC2086
		content units 0 are "$s$newline${values:+$(show_dependents $values)}"
		case $s in *'[unprintable]'*) flush && printf '%s\n' "$s" | unit_files ;; esac
	else
		content units 0 problem "$shown"
	fi
}

system() {
	read -r name </proc/sys/kernel/hostname
	result system 0 name "$name"
	if read -r machine 2>/dev/null </proc/sys/kernel/arch; then # since Linux 6.1
		result system 0 platform Linux "$machine"
	else
		result system 0 platform "$(uname -sm)"
	fi
	begin system 0 env
	systemctl show-environment 2>&1
	status=$?
	end
	result system 0 exited "$status"
}

# processes starts at most four programs, however many processes the host has. It selects by
# name first, because reading the arguments of a process that is stuck in the kernel can block.
# shellcheck disable=SC2013,SC2086 # the paths have no spaces
processes() { # NAME-PATTERN ARGUMENT-PATTERN NAME...
	cd /proc || return
	candidates=$(grep -slE -e "$1" [0-9]*/comm) argument=$2
	shift 2
	named='' similar='' links='' open='' contents=''
	for f in $candidates; do
		read -r name 2>/dev/null <"$f" || continue
		case " $* " in
		*" $name "*) named="$named $f" ;;
		*) similar="$similar ${f%/*}/cmdline" ;;
		esac
	done
	for f in $named ${similar:+$(grep -slzE -e "$argument" $similar)}; do
		p=${f%/*}
		links="$links $p $p/exe $p/cwd $p/ns/pid" open="$open $p/fd"
		# cmdline is last: if it is not empty, the process was alive while the rest was read.
		contents="$contents $p/status $p/cgroup $p/environ $p/cmdline"
	done
	if [ "$links" ]; then
		begin proclinks 0 are
		find self/ns/pid $links $open \( ! -path '*/fd' ! -path '*/fd/*' -prune -printf '%p\0%u\0%l\0' \) -o \
			\( -lname '*/member/snap/db' -o -lname '*/member/snap/db (deleted)' -o -lname '*.wal' \) -printf '%p\0\0%l\0' 2>/dev/null
		end
		begin procfiles 0 are
		grep -sazH '' $contents
		end
	fi
	cd / || exit
}

user() { # NUMBER NAME OWNER-FIELD: a user who owns a file exists
	{ in_stats "$3" || id -u -- "$2" >/dev/null 2>&1; } && result user "$1" there
}

group() { # NUMBER NAME: getent has status 2 for an unknown name
	getent group -- "$2" >/dev/null 2>&1
	[ $? != 2 ] || result group "$1" missing
}

listeners() { # ports as in /proc/net/tcp: "094B|094C"
	found=$(grep -hE ": [0-9A-F]+:($1) [0-9A-F:]+ 0A " /proc/net/tcp /proc/net/tcp6 2>/dev/null)
	[ "$found" ] || return 0
	content listeners 0 are "$found"
	# Scanning all processes is slow, and the listener's name is not needed if a unit is running.
	[ "$unit_runs" ] && return
	flush
	socket_holders "$found" /proc/[0-9]*/fd | while IFS=: read -r pid inode; do
		printf 'holder 0 of %s %s\n' "$inode" "$(cat "/proc/$pid/comm" 2>/dev/null)"
	done
}

# socket_holders prints PID:INODE for the sockets in some lines of the kernel's tables. One ls lists all processes.
socket_holders() { # LINES DIRECTORY...
	patterns=$(printf '%s\n' "$1" | while read -r _ _ _ _ _ _ _ _ _ inode _; do echo "socket:[$inode]"; done)
	shift
	ls -ln /proc/self/fd "$@" 2>/dev/null | grep -F -e "$patterns" -e '/fd:' | while read -r l; do
		case $l in
		/proc/*) pid=${l#/proc/} pid=${pid%%/*} ;;
		*socket:*) l=${l##*socket:\[} && echo "$pid:${l%]}" ;;
		esac
	done
}

# PostgreSQL's processes are left out: they have most of a host's open files, and are no clients of etcd.
# shellcheck disable=SC2046 # the paths have no spaces
clients_of() { # PORTS MODULE: the processes that are connected to those ports, and whether their programs have that text
	found=$(grep -hE ": [0-9A-F:]+ [0-9A-F]+:($1) 01 " /proc/net/tcp /proc/net/tcp6 2>/dev/null)
	[ "$found" ] || return 0
	content outgoing 0 are "$found"
	last=
	for holder in $(socket_holders "$found" $(grep -sLx postgres /proc/[0-9]*/comm | sed 's/comm$/fd/')); do
		pid=${holder%:*}
		if [ "$pid" != "$last" ]; then
			begin client "$pid" runs
			cat "/proc/$pid/cmdline" 2>/dev/null
			end
			timeout $((2 * timeout_factor)) grep -sqaF -e "$2" "/proc/$pid/exe" && result client "$pid" ours
		fi
		last=$pid
		result client "$pid" holds "${holder#*:}"
	done
}

# has_only_zeros MEBIBYTES: whether standard input has only zeros after so many. grep skips
# the unwritten part of a file without reading it.
has_only_zeros() {
	dd bs=1048576 skip="$1" count=0 2>/dev/null || return
	grep -qazvxF ''
	[ $? = 1 ]
}

# fetch prints how many bytes it sends and how many the file has, or 0 0 if it sends all.
fetch() { # PATH: compressed, so that gzip's checksum detects truncation
	[ -f "$1" ] && [ -r "$1" ] || exec cat -- "$1"
	command -v gzip >/dev/null 2>&1 || die 'gzip is not on the host'
	# Most of a WAL segment is zeros, which are slow to compress.
	size=$(stat -L -c %s -- "$1") || exit
	for mebibytes in 1 4 16; do
		length=$((mebibytes * 1048576))
		[ "$length" -lt "$size" ] || break
		if has_only_zeros "$mebibytes" <"$1"; then
			echo "$length $size"
			head -c "$length" <"$1" | gzip -1c
			return
		fi
	done
	echo 0 0
	# Status 2 is only a warning, such as that the file has changed meanwhile. The checksums decide.
	gzip -1nc <"$1" || [ $? = 2 ]
}

connections() { # ports as in /proc/net/tcp, "094B|094C": their established connections
	begin callers 0 are
	grep -hE ": [0-9A-F]+:($1) [0-9A-F:]+ 01 " /proc/net/tcp /proc/net/tcp6 2>/dev/null
	end
}

glob() { # NUMBER NAME...: as the shell has expanded them
	n=$1
	shift
	for f; do [ -e "$f" ] && content glob "$n" has "$f"; done
}

journal() { # NUMBER UNIT BYTES
	begin journal "$1" is
	timeout $((3 * timeout_factor)) journalctl -q --no-pager -o cat -n 400 -u "$2" 2>/dev/null | tail -c "$3"
	end
}

service_zone() { result service "$1" zone "$(date +%z)"; } # NUMBER

service_unit() { # NUMBER UNIT BYTES
	show_properties Result,NRestarts,ExecMainPID,ExecMainCode,ExecMainStatus,ExecMainStartTimestampMonotonic,ExecMainExitTimestampMonotonic,ExecStartPre,ExecStartPost,MemoryCurrent,MemoryMax,MemoryLimit,ControlGroup,TasksCurrent,TasksMax "$2"
	s=$shown
	cgroup=${s#*ControlGroup=} cgroup=${cgroup%%"$newline"*}
	case $cgroup in /?*) # the kernel's counters, with cgroup v2
		s=$s$newline$(cat "/sys/fs/cgroup$cgroup/memory.events" 2>/dev/null)
		;;
	esac
	content service "$1" unit "$s"
	begin service "$1" journal
	timeout $((3 * timeout_factor)) journalctl -q --no-pager -o short-iso -n 400 -u "$2" 2>/dev/null | tail -c "$3"
	end
	# With cgroup v1, systemd does not learn that a SIGKILL came from the OOM killer.
	case $s$newline in *"ExecMainStatus=9$newline"*)
		pid=${s#*ExecMainPID=} pid=${pid%%"$newline"*}
		begin service "$1" kernel
		timeout $((2 * timeout_factor)) journalctl -q --no-pager -o cat -k -n 2000 2>/dev/null | grep -F "Killed process $pid " | tail -n 1
		end
		;;
	*NRestarts=[1-9]*) # it runs again, and only its journal has the last process
		begin service "$1" kernel
		timeout $((2 * timeout_factor)) journalctl -q --no-pager -o cat -k -n 2000 2>/dev/null | grep -F "Killed process " | tail -n 5
		end
		;;
	esac
	flush
	# systemctl show does not have these paths.
	systemctl cat --no-pager -- "$2" 2>/dev/null | {
		while IFS= read -r l; do
			case $l in StandardOutput=*:/* | StandardError=*:/*) service_log "$1" "${l#*:}" "$3" ;; esac
		done
		flush
	}
}

service_process() { # NUMBER PID BYTES
	for fd in 1 2; do
		[ -f "/proc/$2/fd/$fd" ] && service_log "$1" "$(readlink "/proc/$2/fd/$fd")" "$3"
	done
	[ -r "/proc/$2/fd" ] && s=$(grep '^Max open files' "/proc/$2/limits" 2>/dev/null) || return 0
	n=$1 s=${s#*files}
	set -- "/proc/$2/fd"/*
	count=$#
	# shellcheck disable=SC2086 # the soft limit is the first word
	set -- $s
	result service "$n" files "$count" "$1"
}

service_log() { # NUMBER PATH BYTES
	[ ! -d "$2" ] || set -- "$1" "$2/$(ls -t -- "$2" 2>/dev/null | head -n 1)" "$3"
	[ -f "$2" ] && [ -r "$2" ] || return 0
	begin service "$1" file "$(stat -L -c %Y -- "$2" 2>/dev/null)"
	printf '%s\0' "$2"
	timeout $((2 * timeout_factor)) tail -c "$3" -- "$2" 2>/dev/null
	end
}

service_disk() { # NUMBER PATH
	existing_parent "$2"
	content service "$1" "disk $(stat -f -c '%a %b %S %d %c' -- "$at" 2>/dev/null)" "$2"
}

addrs() {
	if command -v ip >/dev/null 2>&1; then
		begin addrs 0 ip
		ip -o addr show
	else
		begin addrs 0 hostname
		hostname -I
	fi
	end
}

# trial runs SCRIPT, which is trial.sh with a call. It may hold secrets, so it is on no command line.
# With DATA, the trial has the identity of a member, and must not reach the other members.
trial() { # NUMBER SCRIPT USER GROUP GROUPS DATA
	number=$1 script=$2 user=${3:-root} group=$4 groups=$5 data=$6
	set -- /bin/sh -s
	if ! uid=$(id -u -- "$user" 2>/dev/null); then
		:
	elif [ "$uid" = "$session_uid" ]; then
		set -- "$@" y
	elif [ "$session_uid" = 0 ] && command -v setpriv >/dev/null 2>&1; then
		gid= all=
		for g in $(id -G -- "$user"); do gid=${gid:-$g} all=$all${all:+,}$g; done # its own group is first
		[ -z "$group" ] || gid=$(getent group -- "$group") gid=${gid#*:*:} gid=${gid%%:*}
		for g in ${groups:+$(printf %s "$groups" | tr , ' ')}; do
			g=$(getent group -- "$g" | cut -d : -f 3) all=$all${g:+,$g}
		done
		if setpriv "--reuid=$uid" "--regid=$gid" "--groups=$all" true 2>/dev/null; then
			set -- setpriv "--reuid=$uid" "--regid=$gid" "--groups=$all" "$@" y
		fi
	fi
	if [ "$data" ]; then
		set -- unshare -n "$@"
		s=$(unshare -n true 2>&1) || set -- /bin/sh -c 'echo "it needs a network namespace: $0"; exit 75' "$s"
	fi
	s=$(printf 'timeout_factor=%s\n%s' "$timeout_factor" "$script" | env -i "PATH=$PATH" LC_ALL=C ETCDRILL_TRIAL=1 "$@" 2>&1)
	content trial "$number" "exited $?" "$s"
}

# dials tries all addresses with one bash, and fails if any of them does not answer at once.
dials() { # NUMBER HOST PORT...
	begin dials 0 are
	timeout 0.5 bash --norc -c 'while [ $# != 0 ]; do true 3<>"/dev/tcp/$2/$3"; echo "=$1 $?"; shift 3; done' bash "$@" 2>&1
	status=$?
	end
	return "$status"
}

# start_ticks prints the start time of this process: field 22, the 20th after its name.
start_ticks() {
	read -r s </proc/self/stat
	# shellcheck disable=SC2086 # the fields are numbers
	set -- ${s##*) }
	echo "${20}"
}

# An LXC container has its own /proc/uptime, which systemd does not use. There, only the start
# time of a new process gives the kernel's uptime, in hundredths of a second.
read -r boot_id </proc/sys/kernel/random/boot_id
read -r before _ </proc/uptime
ticks=$(start_ticks &)
read -r after _ </proc/uptime
has_own_uptime=
[ "${before%.*}" -le $((ticks / 100 + 1)) ] && [ $((ticks / 100)) -le "${after%.*}" ] || has_own_uptime=y

end_answer() {
	wait
	read -r now _ </proc/uptime
	result boot 0 is "$boot_id"
	result script 0 ran "$uptime" "$now"
	ticks=${now%.*}${now#*.}
	[ -z "$has_own_uptime" ] || ticks=$(start_ticks &)
	results="${results}clock 0 is $ticks "
	flush
	exec date +%s.%N
}

# in_background CALL...: only for the functions below, and after all others. They print short
# lines, each with one write.
in_background() {
	flush
	"$@" &
}

program() { # NUMBER PATH ASK FINGERPRINT: it is not run again if it is unchanged
	if ! exists program "$1" "$2"; then
		:
	elif ! [ -f "$2" ]; then
		result program "$1" problem not a regular file
	elif ! [ -x "$2" ]; then
		result program "$1" problem Permission denied
	elif in_stats "$4"; then
		result program "$1" same
	else
		in_background version "$@"
	fi
}

version() { # NUMBER PATH ASK
	s=$(timeout $((5 * timeout_factor)) "$2" "$3" 2>&1 </dev/null)
	status=$?
	set -f
	# shellcheck disable=SC2086 # to join the lines
	set -- "$1" exited "$status" $s
	printf 'program %.2000s\n' "$*"
}

package_versions() { # PACKAGE
	if command -v apt-cache >/dev/null 2>&1; then
		apt-cache madison -- "$1" 2>/dev/null | while IFS='| ' read -r _ v _; do printf 'offer 0 is %s\n' "$v"; done
	elif command -v dnf >/dev/null 2>&1; then
		dnf -q -C list --showduplicates -- "$1" 2>/dev/null | while read -r n v _; do
			case $n in "$1".*) printf 'offer 0 is %s\n' "$v" ;; esac
		done
	fi
}

package_of() { # PATH: dpkg does not overwrite a file that is diverted
	f=$(readlink -e -- "$1" 2>/dev/null) || return 0
	if s=$(timeout $((2 * timeout_factor)) dpkg-query -S -- "$f" 2>/dev/null); then
		case $s in *'diversion '*) return 0 ;; esac
		s=$(dpkg-query -W -f '${Package} ${Version}' -- "${s%%[:,]*}" 2>/dev/null) && printf 'package 0 dpkg %s %s\n' "$s" "$f"
	elif s=$(timeout $((2 * timeout_factor)) rpm -qf --qf '%{NAME} %{VERSION}-%{RELEASE}\n' -- "$f" 2>/dev/null); then
		printf 'package 0 rpm %s %s\n' "${s%%"$newline"*}" "$f"
	fi
}

# The timeout allows for retransmission, so that one lost packet is not taken for a firewall.
dial() { # NUMBER HOST PORT
	if command -v bash >/dev/null 2>&1; then
		s=$(timeout 3 bash -c 'exec 3<>"/dev/tcp/$0/$1"' "$2" "$3" 2>&1)
	elif command -v curl >/dev/null 2>&1; then
		# curl runs until its timeout. time_connect is not zero if it connected.
		at=$2
		case $2 in *:*) at="[$2]" ;; esac
		s=$(curl -q -sS -g --noproxy '*' --max-time 3 -w 'connected:%{time_connect}' "telnet://$at:$3" 2>&1 </dev/null)
		status=$?
		case $s in
		*connected:0 | *connected:0[.,]000000)
			s=${s%connected:*}
			(exit "$status")
			;;
		*) s= ;;
		esac
	else
		s='neither bash nor curl is on the host to try it with' && false
	fi
	printf 'dial %s exited %s %s\n' "$1" "$?" "$(b64 "$s")"
}

# explain_key_pair says why a client certificate could not be loaded. The programs' own messages vary.
explain_key_pair() { # CERT KEY
	for f; do
		s=$(head -c 1 -- "$f" 2>&1) && continue
		printf 'cannot load the client certificate: %s: %s\n' "$f" "${s##*: }"
		return
	done
	if grep -q ENCRYPTED -- "$2"; then
		printf 'cannot load the client certificate: %s has another password, or is not the key of %s\n' "$2" "$1"
	else
		printf 'cannot load the client certificate: %s is not a certificate with its key in %s\n' "$1" "$2"
	fi
}

# curl_as passes CONFIG, which has passwords, on standard input. curl connects before it loads the key, so
# a closed port is reported as such to any user.
curl_as() { # CONFIG CERT KEY ARGUMENT...
	config=$1 cert=$2 key=$3
	shift 3
	{ said=$(printf %s "$config" | curl -q -K - -sS -i -k -g --noproxy '*' "$@" 2>&1 >&4); } 4>&1
	status=$?
	case $status in
	0) ;;
	58) explain_key_pair "$cert" "$key" ;;
	*) printf '\n%s\n' "$said" ;;
	esac
	return "$status"
}

wget_page() { # ARGUMENT...
	{ said=$(wget -nv --save-headers --content-on-error --max-redirect=0 --no-check-certificate --no-proxy -T 3 -t 1 -O - "$@" 2>&1 >&4); } 4>&1
	status=$?
	case $status in 1 | 4 | 5) printf '\n%s\n' "${said##*"$newline"}" ;; esac
	return "$status"
}

# wget takes no password for a key, so openssl decrypts that into a pipe.
wget_as() { # URL CERT KEY PASSWORD
	if ! [ -r "$2" ] || ! [ -r "$3" ]; then
		explain_key_pair "$2" "$3"
	elif ! grep -q ENCRYPTED -- "$3"; then
		wget_page "--certificate=$2" "--private-key=$3" "$1" </dev/null
	elif ! command -v openssl >/dev/null 2>&1; then
		echo 'neither curl nor openssl is on the host to decrypt the key with'
	elif plain_key=$(printf '%s\n' "$4" | openssl pkey -in "$3" -passin stdin 2>/dev/null); then
		printf '%s\n' "$plain_key" | wget_page "--certificate=$2" --private-key=/dev/stdin "$1"
	else
		explain_key_pair "$2" "$3"
	fi
}

get() { # URL [CURL-CONFIG CERT KEY PASSWORD]
	if command -v curl >/dev/null 2>&1; then
		if [ "$2" ]; then
			curl_as "$2" "$3" "$4" --max-time 3 "$1"
		else
			curl -q -sS -i -k -g --noproxy '*' --max-time 3 "$1" 2>&1 </dev/null
		fi
	elif ! command -v wget >/dev/null 2>&1; then
		echo 'neither curl nor wget is on the host to ask with'
	elif [ "$2" ]; then
		wget_as "$1" "$3" "$4" "$5"
	else
		wget_page "$1" </dev/null
	fi
}

http() { # NUMBER, and the arguments of get
	{
		shift
		get "$@"
		printf '\netcdrill:%s\n' "$?"
	} | head -c 81920 | base64 -w 3000 | while read -r l || [ "$l" ]; do printf 'http %s part %s\n' "$1" "$l"; done
}

handshake() { # NUMBER HOST PORT KIND CA CERT KEY, where KIND is ip or hostname
	n=$1 h=$2 p=$3 kind=$4 ca=$5 cert=$6 key=$7
	for f in "$ca" "$cert" "$key"; do
		if [ "$f" ] && ! s=$(head -c 1 -- "$f" 2>&1); then
			printf 'handshake %s exited 1 %s\n' "$n" "$(b64 "$f: ${s##*: }")"
			return
		fi
	done
	at=$h
	case $h in *:*) at="[$h]" ;; esac
	set --
	if command -v curl >/dev/null 2>&1; then
		[ "$ca" ] && set -- "$@" --cacert "$ca"
		[ "$cert" ] && set -- "$@" --cert "$cert"
		[ "$key" ] && set -- "$@" --key "$key"
		s=$(curl -q -sS -g --noproxy '*' --max-time 3 -o /dev/null "$@" "https://$at:$p/health" 2>&1 </dev/null)
	elif command -v openssl >/dev/null 2>&1; then
		[ "$ca" ] && set -- "$@" -CAfile "$ca"
		[ "$cert" ] && set -- "$@" -cert "$cert"
		[ "$key" ] && set -- "$@" -key "$key"
		s=$(printf 'GET /health HTTP/1.0\r\n\r\n' | timeout $((3 * timeout_factor)) openssl s_client -quiet -verify_return_error "-verify_$kind" "$h" -connect "$at:$p" "$@" 2>&1)
		case $s in *HTTP/[0-9]*) s= ;; *) false ;; esac
	else
		s='neither curl nor openssl is on the host to try it with' && false
	fi
	printf 'handshake %s exited %s %s\n' "$n" "$?" "$(b64 "$s")"
}
