# Functions that read facts from a host. Each result is a line: its kind, the index of the
# request, a keyword and a value. Binary content follows a line that begins with a plus, and
# ends at a line with the random $mark. The whole output is base64-encoded at the end.

read -r mark </proc/sys/kernel/random/uuid

begin() { printf '+%s %s %s\n' "$@"; } # KIND NUMBER WORD
end() { printf '\n%s\n' "$mark"; }

# requires PROGRAM...: without one of them, an answer would look like "there is no such file"
requires() {
	for p; do
		command -v "$p" >/dev/null || die "$p is not installed, so the host's state is unknown; install coreutils, findutils and grep"
	done
}

# b64 encodes the short output of a function that runs in parallel with others.
b64() { [ -z "$1" ] || printf %.2000s "$1" | base64 -w 0; }

# lines copies its input as cat does. It is faster for a few short lines only.
lines() { while IFS= read -r l; do printf '%s\n' "$l"; done; }

# Hosts are polled often, and each new process costs milliseconds. So one program handles
# all files, and shell builtins are used where possible.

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
		is_not_found "$s" || printf '%s %s problem %s\n' "$1" "$2" "${s##*: }"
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

real_path() { # KIND NUMBER PATH
	has_symlink "$3" || return 0
	r=$(readlink -f -- "$3" 2>/dev/null) && case $r in
	*'
'*) ;;
	*) printf '%s %s real %s\n' "$1" "$2" "$r" ;;
	esac
}

stats() { # PATH...
	[ $# = 0 ] && return
	begin stats 0 are
	stat -L --printf '%n\0%a\0%U\0%u\0%G\0%g\0%s\0%F\0%.9Z\0' -- "$@" 2>/dev/null
	end
}

# One head reads all files and prints their names between them. The parser takes their
# lengths from stats.
files() { # PATH...
	n=0
	for f; do
		shift
		real_path file "$n" "$f"
		if exists file "$n" "$f"; then
			if ! [ -f "$f" ]; then
				:
			elif [ -r "$f" ]; then
				printf 'file %s read\n' "$n"
				set -- "$@" "$f"
			else
				printf 'file %s problem Permission denied\n' "$n"
			fi
		fi
		n=$((n + 1))
	done
	[ $# = 0 ] && return
	begin heads 0 are
	head -v -c 8388609 -- "$@" 2>/dev/null
	end
}

sums() { # PATH...
	n=0
	for f; do
		shift
		if exists sum "$n" "$f"; then
			printf 'sum %s exists\n' "$n"
			[ -f "$f" ] && [ -r "$f" ] && set -- "$@" "$f"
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

dirs() { # PATH...
	n=0
	for d; do
		shift
		real_path dir "$n" "$d"
		if exists dir "$n" "$d" && [ -d "$d" ]; then
			if can_list "$d" && can_list "$d/member" && can_list "$d/member/wal" && can_list "$d/wal"; then
				printf 'dir %s listed\n' "$n"
				set -- "$@" "$d"
			else
				printf 'dir %s problem Permission denied\n' "$n"
			fi
			for w in "$d"/member/wal/*.wal "$d"/wal/*.wal "$d"/*.wal; do
				[ -e "$w" ] || continue
				last= from=${w%/*}
				for w in "$from"/*.wal; do last=$w; done
				[ -r "$last" ] || printf 'dir %s problem Permission denied\n' "$n"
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
		find -H "$@" -printf '%H\0%P\0%y\0%b\0%T@\0' 2>/dev/null | head -c 16777216
		end
	fi
	begin mounts 0 are
	cat /proc/self/mountinfo
	end
}

free_space() { # PATH...: free bytes on the file system that has, or would have, each path
	n=0
	for d; do
		shift
		existing_parent "$d"
		printf 'dir %s at %s\n' "$n" "$at"
		set -- "$@" "$at"
		n=$((n + 1))
	done
	begin spaces 0 are
	stat -f --printf '%n\0%a\0%S\0' -- "$@" 2>/dev/null
	end
}

unit_runs=
units() { # UNIT...: the output is in the order of the arguments
	if s=$(systemctl show --no-pager -p Id,LoadState,ActiveState,SubState,UnitFileState,MainPID,ExecMainStartTimestampMonotonic,ExecMainStatus,FragmentPath,DropInPaths,Environment,EnvironmentFiles,ExecStart,NeedDaemonReload,User,Group,WorkingDirectory -- "$@" 2>&1); then
		case $s in *MainPID=[1-9]*) unit_runs=1 ;; esac
		begin units 0 are
		printf %s "$s"
		end
	else
		begin units 0 problem
		printf %s "$s"
		end
	fi
}

system() {
	read -r name </proc/sys/kernel/hostname
	printf 'system 0 name %s\nsystem 0 platform ' "$name"
	uname -sm || echo
	if s=$(systemctl show-environment 2>&1); then begin system 0 env; else begin system 0 problem; fi
	printf %s "$s"
	end
}

# processes starts five programs, however many processes the host has. It selects by name
# first, because reading the arguments of a process that is stuck in the kernel can block.
# shellcheck disable=SC2013,SC2086 # the paths have no spaces
processes() ( # NAME-PATTERN ARGUMENT-PATTERN
	cd /proc || exit
	named='' links='' open='' contents=''
	for f in $(grep -slE -e "$1" [0-9]*/comm); do named="$named ${f%/*}/cmdline"; done
	[ "$named" ] || exit 0
	for f in $(grep -slzE -e "$2" $named); do
		p=${f%/*}
		links="$links $p $p/exe $p/cwd $p/ns/pid" open="$open $p/fd"
		# cmdline is last: if it is not empty, the process was alive while the rest was read.
		contents="$contents $p/status $p/cgroup $p/environ $p/cmdline"
	done
	[ "$links" ] || exit 0
	begin proclinks 0 are
	find self/ns/pid $links -maxdepth 0 -printf '%p\0%u\0%l\0' 2>/dev/null
	find $open \( -lname '*/member/snap/db' -o -lname '*/member/snap/db (deleted)' -o -lname '*.wal' \) -printf '%p\0\0%l\0' 2>/dev/null
	end
	begin procfiles 0 are
	grep -sazH '' $contents
	end
)

user() { # NUMBER NAME
	id -u -- "$2" >/dev/null 2>&1 && printf 'user %s there\n' "$1"
}

listeners() { # ports as in /proc/net/tcp: ":094B"...
	found=$(grep -h ' 0A ' /proc/net/tcp /proc/net/tcp6 2>/dev/null | while read -r _ local _ _ _ _ _ _ _ inode _; do
		for p; do
			case $local in *"$p") printf 'port 0 %s %s\n' "${p#:}" "$inode" ;; esac
		done
	done)
	[ "$found" ] || return 0
	printf '%s\n' "$found"
	# Scanning all processes takes a quarter of an observation, and the listener's name
	# is not needed if a unit is running.
	[ "$unit_runs" ] && return
	inodes=$(printf '%s\n' "$found" | cut -d ' ' -f 4)
	set -- -e '^/proc/'
	for i in $inodes; do set -- "$@" -e "socket:.$i]"; done
	# One ls lists the sockets of all processes.
	ls -ln /proc/[0-9]*/fd 2>/dev/null | grep "$@" | {
		pid=
		while read -r l; do
			case $l in
			/proc/*) pid=${l#/proc/} pid=${pid%%/*} ;;
			*)
				l=${l##*socket:\[}
				printf 'holder 0 %s %s\n' "${l%]}" "$(cat "/proc/$pid/comm" 2>/dev/null)"
				;;
			esac
		done
	}
}

fetch() { # PATH: compressed, so that gzip's checksum detects truncation
	[ -f "$1" ] && [ -r "$1" ] || exec cat -- "$1"
	command -v gzip >/dev/null 2>&1 || die 'gzip is not on the host'
	gzip -1c <"$1" | base64 -w 3000
	echo
}

connections() { # ports as in /proc/net/tcp, "094B"...: their established connections
	ports=$(printf '|%s' "$@")
	begin callers 0 are
	grep -h -E ": [0-9A-F]+:(${ports#|}) [0-9A-F:]+ 01 " /proc/net/tcp /proc/net/tcp6 2>/dev/null
	end
}

glob() { # NUMBER NAME...: as the shell has expanded them
	n=$1
	shift
	begin glob "$n" are
	for f; do [ -e "$f" ] && printf '%s\0' "$f"; done
	end
}

journal() { # NUMBER UNIT BYTES
	begin journal "$1" is
	timeout 3 journalctl -q --no-pager -o cat -n 400 -u "$2" 2>/dev/null | tail -c "$3"
	end
}

addrs() {
	if command -v ip >/dev/null 2>&1; then
		ip -o addr show | while read -r _ _ _ a _; do printf 'addr 0 is %s\n' "$a"; done
	else
		for a in $(hostname -I); do printf 'addr 0 is %s\n' "$a"; done
	fi
}

# start_ticks prints the start time of this process: field 22, the 20th after its name.
start_ticks() {
	read -r s </proc/self/stat
	# shellcheck disable=SC2086 # the fields are numbers
	set -- ${s##*) }
	echo "${20}"
}

boot() {
	read -r b </proc/sys/kernel/random/boot_id
	printf 'boot 0 is %s\n' "$b"
	# An LXC container has its own /proc/uptime, which systemd does not use. The start time
	# of a new process gives the kernel's uptime, in hundredths of a second.
	up=$(start_ticks &)
	printf 'clock 0 is %s %s\n' "$(date +%s.%N)" "$up"
}

# The functions below run in parallel, so they print short lines, each with one write.

program() { # NUMBER PATH ASK STAMP: it is not run again if its STAMP is unchanged
	if ! s=$(stat -L --printf '%d:%i:%s:%a:%.9Y:%.9Z %F' -- "$2" 2>&1); then
		is_not_found "$s" || printf 'program %s problem %s\n' "$1" "${s##*: }"
		return
	fi
	stamp=${s%% *}
	if ! [ -f "$2" ]; then
		printf 'program %s problem not a regular file\n' "$1"
	elif ! [ -x "$2" ]; then
		printf 'program %s problem Permission denied\n' "$1"
	elif [ "$stamp" = "$4" ]; then
		printf 'program %s same\n' "$1"
	else
		s=$(timeout 5 "$2" "$3" 2>&1 </dev/null)
		printf 'program %s exited %s %s %s\n' "$1" "$?" "$stamp" "$(b64 "$s")"
	fi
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

# The variables may be secret, so they reach the program through a pipe and on no command line.
# shellcheck disable=SC2016 # the inner shell expands them
trial() { # NUMBER CONFIG EXPORTS PROGRAM ARGUMENT...: CONFIG in base64, on standard input
	number=$1 config=$2 exports=$3
	shift 3
	s=$(printf %s "$exports" | {
		printf %s "$config" | base64 -d |
			env -i "PATH=$PATH" ETCDRILL_TRIAL=1 timeout 5 /bin/sh -c 'eval "$(cat <&3)"; exec "$@" 3<&-' sh "$@"
	} 3<&0 2>&1)
	status=$?
	printf %s "$s" | tail -c 4096 | base64 -w 3000 | while read -r l || [ "$l" ]; do printf 'trial %s part %s\n' "$number" "$l"; done
	printf 'trial %s exited %s\n' "$number" "$status"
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

http() { # NUMBER URL
	{
		if command -v curl >/dev/null 2>&1; then
			curl -q -sS -i -k -g --noproxy '*' --max-time 3 "$2" 2>&1 </dev/null
		elif command -v wget >/dev/null 2>&1; then
			wget -q --save-headers --content-on-error --max-redirect=0 --no-check-certificate --no-proxy -T 3 -t 1 -O - "$2" 2>&1 </dev/null
		else
			echo 'neither curl nor wget is on the host to ask with'
			false
		fi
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
		s=$(printf 'GET /health HTTP/1.0\r\n\r\n' | timeout 3 openssl s_client -quiet -verify_return_error "-verify_$kind" "$h" -connect "$at:$p" "$@" 2>&1)
		case $s in *HTTP/[0-9]*) s= ;; *) false ;; esac
	else
		s='neither curl nor openssl is on the host to try it with' && false
	fi
	printf 'handshake %s exited %s %s\n' "$n" "$?" "$(b64 "$s")"
}
