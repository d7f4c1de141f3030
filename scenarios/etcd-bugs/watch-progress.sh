#!/usr/bin/env bash
# Watches from an earlier revision, and asks for the progress at once. The event must come first.
set -eu
etcdctl put /app/key 1
for _ in 1 2 3; do
	first=$(timeout 2 etcdctl watch --interactive < <(printf 'watch /app/key --rev=1\nprogress\n' && sleep 2) | head -1)
	if [ "$first" != PUT ]; then
		echo "the watch began with '$first', before the event" >&2
		exit 1
	fi
done
