description: patchHosts patches and reboots every host, with one switchover and no lost row.
inventory: site.yml
postgres: { ttl: 20, loop_wait: 2, retry_timeout: 5 }
run: patchHosts
expect:
  failovers: 1
