# Every job here logs in to production as root, also the review, which reads the members' files.
# A merge request can change this file and the script. So the rules below are no protection against a fork:
# lock the runner to this project, and never run a fork's pipeline in it.
variables:
  INVENTORY: pigsty.yml
  ETCD_STATE: /var/lib/etcdrill

.etcd:
  tags: [etcd-production] # a shell runner with etcdrill, and SSH access to the hosts
  artifacts:
    when: always
    expose_as: etcd summary
    paths: [summary.md]

review:
  extends: .etcd
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event" && $CI_MERGE_REQUEST_SOURCE_PROJECT_ID == $CI_PROJECT_ID
  timeout: 1h
  script: [ci/apply.sh review]

apply:
  extends: .etcd
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  environment: etcd-production
  resource_group: etcd-production # a later merge waits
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
