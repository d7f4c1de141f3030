# shellcheck shell=sh
# Says which record is the last of each timeline in a data directory.
# It changes nothing.
#
# Arguments: the data directory, the directory of PostgreSQL's programs or '', the first timeline,
#            the position from which a start would replay, and the seconds for the search for damage
#            there, or 'none'.
# Output:    for each timeline:
#            wal TIMELINE START SEGMENT_SIZE PAGE_SIZE FIRST_RECORD|LAST_RECORD
#            START is where its last unbroken run of segments begins. The records are those of its
#            last segment, as pg_waldump prints them. The line 'unsearched' means that the search for
#            damage has run out of time. Any other line is an error.
#
# With positions as further arguments, it prints these lines instead, and needs no pg_waldump:
#            oldest START SEGMENT_SIZE first|later
#            sum TIMELINE POSITION CHECKSUM LENGTH
#            'first' means that no record precedes the oldest segment. A checksum covers a segment
#            up to the position. There is one for each timeline that has a file for that segment.

dir=$1 bin=$2 first_timeline=$3 redo=$4 search_seconds=$5
shift 5
positions=$*

fail() {
	printf '%s\n' "$*"
	exit 1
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

# pg_waldump always gets the name of a segment. Without one, it takes the segment size from any file,
# and fails on one that was never written.
records() { "$waldump" -p "$dir/pg_wal" "$@" 2>/dev/null | grep -a '^rmgr: '; }

# Printing every record of a segment takes seconds on a busy host. A quiet pass is much faster, and its error
# names the last record that it could read. Without such a record, all are printed.
outer_records() { # FIRST_SEGMENT [LAST_SEGMENT]
	near_end=$("$waldump" -p "$dir/pg_wal" -x 1 "$@" 2>&1 >/dev/null |
		sed -n 's|.*error in WAL record at \([0-9A-F]*/[0-9A-F]*\):.*|\1|p')
	last_record=''
	[ -z "$near_end" ] || last_record=$(records -s "$near_end" "$@" | tail -n 1)
	if [ -n "$last_record" ]; then
		records -n 1 "$@"
		printf '%s\n' "$last_record"
	else
		records "$@" | sed -n '1p;$p'
	fi | cut -c 1-160 | tr -d '|' | paste -sd '|'
}

# segment_at prints the part of a segment's name that follows the timeline.
segment_at() { printf '%08X%08X' $(($1 >> 32)) $((($1 & 0xFFFFFFFF) / size)); }

lsn() { printf '%X/%X' $(($1 >> 32)) $(($1 & 0xFFFFFFFF)); }

# check_records reads the segments that a start would replay before the last one. A start ignores all
# WAL after a damaged record. The filter -x keeps it quiet.
check_records() {
	[ "$search_seconds" != none ] || return 0
	from=$((start > redo ? start : redo))
	[ "$from" -lt $((next - size)) ] || return 0
	first=$(printf %08X "$timeline")$(segment_at "$from")
	said=$(timeout "$search_seconds" "$waldump" -p "$dir/pg_wal" -s "$(lsn "$from")" -x 1 "$first" "$before_last" 2>&1 >/dev/null)
	case $? in
	0) ;;
	124) echo unsearched ;;
	*) echo "its WAL is damaged: ${said##*pg_waldump: }" ;;
	esac
}

# print_timeline prints the line for the run of segments that has been found.
print_timeline() {
	[ -n "$last" ] || return 0
	check_records
	records=$(outer_records "$last")
	# The last record may begin in the segment before.
	[ -n "$records" ] || [ -z "$before_last" ] || records=$(outer_records "$before_last" "$last")
	printf '%s\n' "wal $timeline $start $size $page ${records:-|}"
}

# is_in_use reads the first page header of a segment. PostgreSQL creates segments in advance, and renames
# old ones to use them again. The address in the header is then not the one in the name.
is_in_use() {
	number=${name#????????}
	address=$((0x$high << 32 | 0x$low))
	named_address=$(((0x${number%????????} << 32) + 0x${number#????????} * 0x$its_size))
	[ "$its_size" != 00000000 ] && [ "$address" = "$named_address" ]
}

print_timelines() { # SEGMENT...
	last='' timeline='' next=''
	while read -r _ _ low high _ _ _ _ its_size its_page _; do
		name=$1
		shift
		its_timeline=$((0x${name%????????????????}))
		[ "$its_timeline" -ge "$first_timeline" ] || continue
		is_in_use || continue
		[ "$its_timeline" = "$timeline" ] || { print_timeline && next=''; }
		[ "$address" = "$next" ] || start=$address last=''
		timeline=$its_timeline size=$((0x$its_size)) page=$((0x$its_page))
		before_last=$last last=$name next=$((address + size))
	done
	print_timeline
}

# find_oldest also reads the header of the first record of each segment, for its predecessor.
find_oldest() { # SEGMENT...
	oldest=''
	while read -r _ _ low high continued _ _ _ its_size _ _ _ previous_low previous_high; do
		name=$1
		shift
		is_in_use || continue
		[ -z "$oldest" ] || [ "$address" -lt "$oldest" ] || continue
		oldest=$address size=$((0x$its_size)) kind=later
		[ $((0x$continued | 0x$previous_low | 0x$previous_high)) != 0 ] || kind=first
	done
	[ -n "$oldest" ] || fail "$dir/pg_wal has no WAL"
}

# A promotion with archiving renames the last segment of the old timeline to NAME.partial.
print_checksums() { # SEGMENT...
	find_oldest "$@"
	echo "oldest $oldest $size $kind"
	for at in $positions; do
		number=$(segment_at $((at - 1)))
		for name in ????????"$number".partial ????????"$number"; do
			[ -e "$name" ] || continue
			echo "sum $((0x$(printf %.8s "$name"))) $at $(head -c $(((at - 1) % size + 1)) -- "$name" | cksum)"
		done
	done
}

headers() { head -q -c 56 -- "$@" | od -An -v -w56 -tx4; }

cd -- "$dir" || exit
# The owner can write the files that name the program, so no other user may run it.
[ "$(stat -L -c %u global/pg_control)" = "$(id -u)" ] || fail "the WAL cannot be read as the owner of $dir"
[ -n "$positions" ] || find_waldump || fail 'pg_waldump was not found'
cd pg_wal || exit
# shellcheck disable=SC2046 # the names have only hexadecimal digits
set -- $(find -L . -maxdepth 1 -type f -size +1 -printf '%f\n' | grep -xE '[0-9A-F]{24}' | sort)
[ $# -gt 0 ] || fail "$dir/pg_wal has no WAL"
if [ -n "$positions" ]; then
	headers "$@" | print_checksums "$@"
else
	headers "$@" | print_timelines "$@"
fi
