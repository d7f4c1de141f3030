# The start of the library, which a session loads once. Each script runs in a subshell, whose
# standard output is parsed and whose standard error is kept for error messages.
export LC_ALL=C SYSTEMD_COLORS=0 SYSTEMD_PAGER= PAGER=cat
PATH=${PATH:-/usr/bin:/bin}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
export PATH
umask 022
newline='
'
# Since Ubuntu 25.10, sync ignores its file argument and flushes all disks, and stat has
# different error messages. The GNU versions are installed as gnusync and gnustat.
gnu=
if command -v gnusync >/dev/null 2>&1; then
	gnu=gnu
	sync() { gnusync "$@"; }
	stat() { gnustat "$@"; }
fi
die() { printf '%s\n' "$*" >&2; exit 1; }
