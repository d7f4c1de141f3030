#!/bin/sh
# Stops the timers when the package is removed, but not when it is upgraded. The backups stay.
case $1 in
remove | 0) ;;
*) exit 0 ;;
esac
rm -f /etc/systemd/system/timers.target.wants/etcdrill-backup@*.timer /etc/systemd/system/timers.target.wants/etcdrill-check@*.timer
if [ -d /run/systemd/system ]; then
	systemctl stop 'etcdrill-backup@*.timer' 'etcdrill-check@*.timer' || true
fi
