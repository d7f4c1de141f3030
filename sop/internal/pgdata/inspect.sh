# shellcheck shell=sh
# Says whether PostgreSQL runs in a data directory, and which record is the last of each timeline.
# It changes nothing.
#
# Arguments: the data directory, the directory of PostgreSQL's programs or '', the first timeline,
#            and the position at which a start would begin to replay.
# Output:    'running' or 'stopped', and then for each timeline:
#            wal TIMELINE START SEGMENT_SIZE PAGE_SIZE LAST_LINE_OF_PG_WALDUMP
#            START is where its last unbroken run of segments begins. Any other line is an error.
#
# With further arguments TIMELINE:POSITION, it prints these lines in place of the timelines:
#            oldest FIRST_RECORD_OF_THE_OLDEST_SEGMENT
#            at TIMELINE POSITION FIRST_RECORD_FROM_THERE_ON

dir=$1 bin=$2 first_timeline=$3 redo=$4
shift 4
positions=$*

fail() {
	printf '%s\n' "$*"
	exit 1
}

# After a reboot, the process ID in postmaster.pid may belong to another program.
postmaster_runs() {
	{ read -r pid <"$dir/postmaster.pid" && read -r name <"/proc/${pid#-}/comm"; } 2>/dev/null || return 1
	[ "$name" = postgres ] || [ "$name" = postmaster ] || return 1
	cwd=$(readlink "/proc/${pid#-}/cwd") || return 0
	[ "$cwd" = "$(pwd -P)" ]
}

# The version has to be that of the data, so the programs that last ran on it come first.
find_waldump() {
	read -r version <PG_VERSION
	{ read -r last_used _ <postmaster.opts; } 2>/dev/null
	for at in "${last_used%/*}" "$bin" "/usr/lib/postgresql/$version/bin" "/usr/pgsql-$version/bin"; do
		[ -n "$at" ] && [ -x "$at/pg_waldump" ] && waldump=$at/pg_waldump && return
	done
	waldump=$(command -v pg_waldump)
}

last_record() { # FIRST_SEGMENT [LAST_SEGMENT]
	"$waldump" -p "$dir/pg_wal" "$@" 2>/dev/null | grep -a '^rmgr: ' | tail -n 1 | cut -c 1-160
}

lsn() { printf '%X/%X' $(($1 >> 32)) $(($1 & 0xFFFFFFFF)); }

# check_records reads the segments that a start would replay before the last one, as far as it gets
# in two seconds. A start ignores all WAL after a damaged record. The filter -x keeps it quiet.
check_records() {
	from=$((start > redo ? start : redo)) to=$((next - size))
	[ "$from" -lt "$to" ] || return 0
	said=$(timeout 2 "$waldump" -p "$dir/pg_wal" -t "$timeline" -s "$(lsn "$from")" -e "$(lsn "$to")" -x 1 2>&1 >/dev/null)
	case $? in
	0 | 124) ;;
	*) echo "its WAL is damaged: ${said##*pg_waldump: }" ;;
	esac
}

# print_timeline prints the line for the run of segments that has been found.
print_timeline() {
	[ -n "$last" ] || return 0
	check_records
	record=$(last_record "$last")
	# The last record may begin in the segment before.
	[ -n "$record" ] || [ -z "$before_last" ] || record=$(last_record "$before_last" "$last")
	echo "wal $timeline $start $size $page $record"
}

# print_timelines reads the first page header of each segment. PostgreSQL renames old segments to use
# them again, and then the address in the header is not the one in the name.
print_timelines() { # SEGMENT...
	last='' timeline='' next=''
	while read -r _ _ low high _ _ _ _ its_size its_page; do
		name=$1
		shift
		its_timeline=$((0x${name%????????????????}))
		number=${name#????????}
		address=$((0x$high << 32 | 0x$low))
		named_address=$(((0x${number%????????} << 32) + 0x${number#????????} * 0x$its_size))
		[ "$its_timeline" -ge "$first_timeline" ] || continue
		[ "$its_size" != 00000000 ] || continue # it was never written
		[ "$address" = "$named_address" ] || continue
		[ "$its_timeline" = "$timeline" ] || { print_timeline && next=''; }
		[ "$address" = "$next" ] || start=$address last=''
		timeline=$its_timeline size=$((0x$its_size)) page=$((0x$its_page))
		before_last=$last last=$name next=$((address + size))
	done
	print_timeline
}

first_record() { # ARGUMENT...
	timeout 2 "$waldump" -p "$dir/pg_wal" -n 1 "$@" 2>/dev/null | grep -a '^rmgr: ' | cut -c 1-240
}

# print_records skips a position whose segment is gone, because pg_waldump would wait for it.
print_records() { # OLDEST_SEGMENT
	echo "oldest $(first_record "$1")"
	size=$(stat -L -c %s "$1")
	for position in $positions; do
		timeline=${position%:*} at=${position#*:}
		segment=$(printf '%08X%08X%08X' "$timeline" $((at >> 32)) $(((at & 0xFFFFFFFF) / size)))
		[ ! -e "$segment" ] || echo "at $timeline $at $(first_record -t "$timeline" -s "$(lsn "$at")")"
	done
}

cd -- "$dir" || exit
if postmaster_runs; then echo running; else echo stopped; fi
# The owner can write the files that name the program, so no other user may run it.
[ "$(stat -L -c %u global/pg_control)" = "$(id -u)" ] || fail "pg_waldump cannot be run as the owner of $dir"
find_waldump || fail 'pg_waldump was not found'
cd pg_wal || exit
set -- [0-9A-F]??????????????????????[0-9A-F]
[ -e "$1" ] || fail "$dir/pg_wal has no WAL"
[ -z "$positions" ] || { print_records "$1" && exit; }
head -q -c 40 -- "$@" | od -An -v -w40 -tx4 | print_timelines "$@"
