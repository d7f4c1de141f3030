# What a release consists of. Run it through .ci/release, which also writes dist/completions and dist/_manual.
version: 2
project_name: etcdrill
dist: dist/release

builds:
  - main: ./cmd/etcdrill
    env: [CGO_ENABLED=0] # one static binary, for any Linux
    goos: [linux, darwin]
    goarch: [amd64, arm64]
    # `etcdrill version` prints the tag that -buildvcs records.
    flags: [-trimpath, -buildvcs=true]
    ldflags: [-s -w]
    mod_timestamp: "{{ .CommitTimestamp }}"

archives:
  - id: archives
    formats: [tar.gz]
    wrap_in_directory: true
    files:
      - { src: dist/_manual, dst: . }
      - { src: dist/completions/*, dst: completions, strip_parent: true }
      - cmd/etcdrill/packaging/systemd/*
      - cmd/etcdrill/packaging/monitoring/*
  # The bare programs, for a download without unpacking.
  - id: binaries
    formats: [binary]
    name_template: "etcdrill-{{ .Os }}-{{ .Arch }}"

nfpms:
  - formats: [deb, rpm]
    file_name_template: "{{ .ConventionalFileName }}"
    description: Administration procedures for etcd clusters, and labs that test them
    homepage: https://github.com/etcdrill/etcdrill
    maintainer: The etcdrill project
    license: Apache-2.0
    section: admin
    contents:
      - { src: dist/_manual, dst: /usr/share/doc/etcdrill, type: tree }
      - { src: LICENSE, dst: /usr/share/doc/etcdrill/copyright }
      - { src: dist/completions/etcdrill.bash, dst: /usr/share/bash-completion/completions/etcdrill }
      - { src: dist/completions/etcdrill.fish, dst: /usr/share/fish/vendor_completions.d/etcdrill.fish }
      - { src: dist/completions/etcdrill.zsh, dst: /usr/share/zsh/vendor-completions/_etcdrill, packager: deb }
      - { src: dist/completions/etcdrill.zsh, dst: /usr/share/zsh/site-functions/_etcdrill, packager: rpm }
      - { src: cmd/etcdrill/packaging/systemd/etcdrill-*, dst: /usr/lib/systemd/system/ }
      - { src: cmd/etcdrill/packaging/systemd/etcdrill.default, dst: /etc/default/etcdrill, type: config|noreplace }
      - { src: cmd/etcdrill/packaging/monitoring/*, dst: /usr/share/etcdrill/ }
    scripts:
      postinstall: cmd/etcdrill/packaging/postinstall.sh
      preremove: cmd/etcdrill/packaging/preremove.sh
    overrides:
      deb: { recommends: [openssh-client] }
      rpm: { recommends: [openssh-clients] }

checksum:
  name_template: sha256sums

changelog:
  use: github-native

release:
  prerelease: auto
