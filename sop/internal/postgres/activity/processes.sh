# shellcheck shell=sh
# Says which processes work on a PostgreSQL data directory. It changes nothing, and prints no argument of a
# process, because those may hold secrets.
#
# Arguments: the data directory or '', the process ID of Patroni or 0, the cluster_name or '', and the
#            seconds after which an instance counts as idle, or 0 not to measure that.
# Output:    lines of the form KIND WORD SECONDS, which processes.go explains, and then 'end'.

dir=$1 patroni=$2 cluster=$3 idle_seconds=$4
now=$(date +%s)
watched='' # the processes whose work counts as progress

# read_stat sets $state, $cpu and $started for a process. Its name may contain spaces and parentheses.
read_stat() {
	{ read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 1
	# shellcheck disable=SC2086 # the fields are single words
	set -- ${stat##*) }
	state=$1 cpu=$((${12} + ${13})) started=${20}
	[ "$state" != Z ]
}

# The start of this shell is the present time. /proc/uptime can differ from it in a container.
read_stat $$
ticks=$started
process_age() { echo $(((ticks - started) / 100)); }

file_age() { echo $((now - $(stat -L -c %Y -- "$1" 2>/dev/null || echo "$now"))); }

pids_of() { sed -n 's|^/proc/\([0-9]*\)/.*|\1|p'; }

children_of() { grep -ls "^PPid:[[:space:]]*$1\$" /proc/[0-9]*/status | pids_of; }

# Only chosen processes are asked for their arguments, because that can block for one that is stuck in the kernel.
arguments_of() { { tr '\0' ' ' <"/proc/$1/cmdline"; } 2>/dev/null; }

# print_worker goes by the options too, because Patroni's bin_name can give a program another name.
print_worker() { # PID ARGUMENTS
	read_stat "$1" || return 0
	case " $2 " in
	*' --source-server'* | *' --source-pgdata'*) work=rewind ;;
	*' --help '* | *' --version '*) return 0 ;;
	*'pg_basebackup '* | *' --pgdata='*' -X stream '*) work=basebackup ;;
	*' initdb '* | *'/initdb '*) work=initdb ;;
	*' --single '*) work=single ;;
	*) work=other ;;
	esac
	echo "worker $work $(process_age)"
	watched="$watched $1 $(children_of "$1")"
}

# The main process of a unit may be a script that has started Patroni. Patroni has helpers written in Python.
print_children_of_patroni() {
	for child in $(children_of "$1"); do
		{ read -r name <"/proc/$child/comm"; } 2>/dev/null || continue
		arguments=$(arguments_of "$child")
		case "$name $arguments" in
		*multiprocessing*) ;;
		patroni\ * | *'/patroni '* | *'/patroni.py '*) print_children_of_patroni "$child" ;;
		post*' --single '*) print_worker "$child" "$arguments" ;;
		postgres\ * | postmaster\ *) ;;
		*) print_worker "$child" "$arguments" ;;
		esac
	done
}

writes_to_dir() { # ARGUMENTS
	for option in '-D ' -D --pgdata= '--pgdata ' --target-pgdata= '--target-pgdata '; do
		case " $1 " in
		*" $option$dir "* | *" $option$dir/ "* | *" $option$real_dir "*) return 0 ;;
		esac
	done
	return 1
}

# These programs outlive a Patroni that was killed, and an operator may have started one.
print_other_workers() {
	for pid in $(grep -lsxE 'pg_rewind|pg_basebackup|initdb' /proc/[0-9]*/comm | pids_of); do
		arguments=$(arguments_of "$pid")
		! writes_to_dir "$arguments" || print_worker "$pid" "$arguments"
	done
}

# After a reboot, the process ID in postmaster.pid may belong to another program.
is_server() { # PID
	read_stat "$1" || return 1
	if cwd=$(readlink "/proc/$1/cwd"); then
		[ "$cwd" = "$real_dir" ] || return 1
	fi
	{ read -r name <"/proc/$1/comm"; } 2>/dev/null
	[ "$name" = postgres ] || [ "$name" = postmaster ] && return
	case $(arguments_of "$1") in # bin_name has given it another name
	*" -D $dir "* | *" -D $dir/ "*) ;;
	*) return 1 ;;
	esac
}

# A title begins with "postgres: ", and then has the cluster_name, if one is set.
print_children_of_server() {
	titles=$(children_of "$1" | sed 's|.*|/proc/&/cmdline|')
	[ -n "$titles" ] || return 0
	# shellcheck disable=SC2086 # the paths have no spaces
	with_title() { grep -lasE "^[^ ]+: ([^ ]+: )?($1)" $titles | pids_of; }
	[ -z "$(with_title 'startup( process)?( +(recovering|waiting)|[^a-z0-9_[]*$)')" ] || echo 'child startup 0'
	[ -z "$(with_title 'wal ?writer( process)?[^a-z0-9_[]*$')" ] || echo 'child walwriter 0'
	[ -z "$(with_title 'wal ?receiver( process)? +streaming')" ] || echo 'child walreceiver 0'
	watched="$watched $(with_title 'startup|checkpointer|archiver|wal ?receiver')"
}

print_server() {
	pid=''
	{ read -r pid <postmaster.pid; } 2>/dev/null
	case ${pid#-} in
	'' | *[!0-9]*) pid=0 ;;
	esac
	if ! is_server "${pid#-}"; then
		echo 'server none 0'
	elif [ "$pid" -lt 0 ]; then
		echo "server single $(process_age)"
		echo "worker single $(process_age)"
		watched="$watched ${pid#-}"
	elif [ "$state" = T ]; then
		echo 'server suspended 0'
	else
		status=$(sed -n '8s/ *$//p' postmaster.pid)
		case $status in
		ready | standby | stopping) ;;
		*) status=starting ;;
		esac
		echo "server $status $(file_age postmaster.pid)"
		print_children_of_server "$pid"
	fi
}

# Any user can see the arguments of a postmaster, and the titles of its children.
is_server_by_title() { # PID
	[ -n "$dir" ] && writes_to_dir "$(arguments_of "$1")" && return
	[ -n "$cluster" ] || return 1
	for child in $(children_of "$1"); do
		case $(arguments_of "$child") in
		"postgres: $cluster: "*) return 0 ;;
		esac
	done
	return 1
}

# print_visible_server needs no access to the directory. It prints nothing unless the processes leave no doubt.
print_visible_server() {
	[ -r /proc/1/comm ] || return 0 # hidepid hides the processes of other users
	has_other=''
	for pid in $(grep -lsxE 'postgres|postmaster' /proc/[0-9]*/comm | pids_of); do
		read_stat "$pid" || continue
		has_other=yes
		is_server_by_title "$pid" || continue
		children=$(print_children_of_server "$pid")
		case $children in
		*walwriter*) printf '%s\n' 'server ready 0' "$children" ;;
		*walreceiver*) printf '%s\n' 'server ready 0' "$children" 'standby process 0' ;;
		esac
		return 0
	done
	[ -n "$has_other" ] || echo 'server none 0'
}

# The directory changes whenever a server creates or removes postmaster.pid.
print_data() {
	quiet=$(file_age .)
	if read_stat "$patroni" && [ "$(process_age)" -lt "$quiet" ]; then
		quiet=$(process_age)
	fi
	system_id=$(od -An -N8 -tx1 global/pg_control 2>/dev/null | tr -d ' 0')
	if [ -n "$system_id" ] && [ -s PG_VERSION ]; then
		echo "data valid $quiet"
	elif [ -n "$(find . -mindepth 1 -maxdepth 1 ! -name '.*' ! -name lost+found -print -quit)" ]; then
		echo "data invalid $quiet"
	else
		echo "data empty $quiet"
	fi
	for file in standby.signal recovery.signal recovery.conf; do
		! [ -e "$file" ] || echo 'standby file 0'
	done
	! [ -e promote ] || echo "promote file $(file_age promote)"
}

work_done() {
	for pid in $watched; do
		read_stat "$pid" && echo "$cpu" && grep -s '^[rw]char' "/proc/$pid/io"
	done
}

# has_no_new_file leaves out the logs, which grow whatever happens. It fails if the search takes too long.
has_no_new_file() {
	set --
	for part in base global pg_wal pg_xlog pg_tblspc pg_xact; do
		! [ -e "$part" ] || set -- "$@" "$part"
	done
	[ $# -gt 0 ] || return 0
	changed=$(timeout 2 find -L "$@" -newerct "@$((now - idle_seconds))" -print -quit 2>/dev/null) && [ -z "$changed" ]
}

# A replay or a comparison of files may write nothing for minutes, so the processes are watched for a second too.
print_idle() {
	[ "$idle_seconds" != 0 ] && [ -n "$watched" ] && has_no_new_file || return 0
	before=$(work_done)
	sleep 1
	[ "$before" = "$(work_done)" ] || return 0
	echo 'idle instance 0'
	for pid in $watched; do
		! read_stat "$pid" || [ "$state" != T ] || echo "suspended $pid 0"
	done
}

[ "$patroni" = 0 ] || print_children_of_patroni "$patroni"
real_dir=$dir
if [ -n "$dir" ] && cd -- "$dir" 2>/dev/null && [ -r . ]; then
	real_dir=$(pwd -P)
	print_other_workers
	print_server
	print_data
	print_idle
elif [ -n "$dir" ] && LC_ALL=C stat -L -- "$dir" 2>&1 | grep -q 'No such file'; then
	print_other_workers
	printf '%s\n' 'server none 0' 'data empty 0'
else
	[ -z "$dir" ] || print_other_workers
	[ "$patroni" != 0 ] || print_visible_server
	echo 'hidden directory 0'
fi
echo end
