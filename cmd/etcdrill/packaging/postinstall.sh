#!/bin/sh
# Makes systemd read the units of an upgraded package. It enables nothing.
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
