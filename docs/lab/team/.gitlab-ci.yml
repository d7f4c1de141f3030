# Every job here logs in to production as root, also the review, which reads the members' files.
# So each runs on the default branch. Lock the runner to this project, and mark it as "Protected": then it takes no job
# of another branch, whatever that branch's copy of this file says. Do not let merge request pipelines access protected runners.
variables:
  INVENTORY: pigsty.yml
  ETCD_STATE: /var/lib/etcdrill

.etcd:
  tags: [etcd-production] # a shell runner with etcdrill, and SSH access to the hosts
  artifacts:
    when: always
    expose_as: etcd summary
    paths: [summary.md]

# Run a new pipeline for the default branch, with the variable MERGE_REQUEST set to the number.
review:
  extends: .etcd
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $MERGE_REQUEST =~ /^[0-9]+$/
  timeout: 1h
  script:
    - ci/apply.sh review "refs/merge-requests/$MERGE_REQUEST/merge"

apply:
  extends: .etcd
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  environment: etcd-production
  resource_group: etcd-production # set its process_mode to oldest_first: by default, waiting jobs run in any order
  interruptible: false
  timeout: 2h
  script: [ci/apply.sh apply]

# Add a nightly pipeline schedule for the default branch.
drift:
  extends: .etcd
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  timeout: 15m
  script: [ci/apply.sh drift]
