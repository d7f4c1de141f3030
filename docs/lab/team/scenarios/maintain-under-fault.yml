description: A follower hangs for a second while the history is compacted.
run: maintain -keep=1
faults:
  - pause:follower@compact+1s
expect:
  rerun: true
