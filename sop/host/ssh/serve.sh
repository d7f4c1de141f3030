# The end of the library. It runs the scripts of a session, which can call all functions before it.
# Unlike the loop that has started it, it starts one process for each script, and no program.

# The mark is a random word that only this session knows.
read -r mark </proc/sys/kernel/random/uuid || kill -KILL $$
echo "@etcdrill mark $mark"

run_request() {
	printf '%s begin\n' "$mark"
	request_errors=$(exec 2>&1 >&3 3>&- && eval "$request")
	printf '%s errors\n%s%s end %s\n' "$mark" "$request_errors" "$mark" "$?"
}

# The first request comes with the library. Each later one is a line with $mark and a number,
# followed by as many lines. Anything else is the rest of an upload that has failed, and must
# not be run.
serve_requests() {
	exec 3>&1
	run_request
	while read -r request_mark request_lines; do
		[ "$request_mark" = "$mark" ] || exit 9
		request=
		while [ "$request_lines" -gt 0 ]; do
			IFS= read -r request_line || exit 9
			request=$request$request_line$newline request_lines=$((request_lines - 1))
		done
		run_request
	done
}

(serve_requests) || kill -KILL $$ # the outer loop must not read the rest of a request
