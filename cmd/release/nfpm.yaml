# The deb and rpm packages. release.sh sets the variables, and runs nfpm in an unpacked archive to which it has added
# the scripts from this directory. It has also moved the files of manual.sh, which include the license, to "manual".
name: understudy
version: ${VERSION}
arch: ${GOARCH}
section: database
priority: optional
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |-
  Replicated key-value store that speaks the Redis protocol
  Understudy is a sharded, linearizable key-value store. Every write reaches a
  majority of disks through Raft before it is acknowledged. This package holds
  the server, its command-line tools and the manual.

contents:
  - {src: understudy, dst: /usr/bin/understudy}
  - {dst: /etc/understudy, type: dir}
  - {src: deploy/understudy.env, dst: /etc/understudy/understudy.env, type: config|noreplace}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/understudy.conf, type: config|noreplace, packager: deb}
  - {src: deploy/understudy.service, dst: /usr/lib/systemd/system/understudy.service}
  - {src: deploy/understudy-backup.service, dst: /usr/lib/systemd/system/understudy-backup.service}
  - {src: deploy/understudy-backup.timer, dst: /usr/lib/systemd/system/understudy-backup.timer}
  - {src: deploy/understudy-archive.service, dst: /usr/lib/systemd/system/understudy-archive.service}
  - {dst: /usr/share/understudy, type: dir}
  - {src: deploy/alerts.yml, dst: /usr/share/understudy/alerts.yml}
  - {src: deploy/dashboard.json, dst: /usr/share/understudy/dashboard.json}
  - {src: completions/understudy.bash, dst: /usr/share/bash-completion/completions/understudy}
  - {src: completions/understudy.fish, dst: /usr/share/fish/vendor_completions.d/understudy.fish}
  - {src: completions/understudy.zsh, dst: /usr/share/zsh/vendor-completions/_understudy, packager: deb}
  - {src: completions/understudy.zsh, dst: /usr/share/zsh/site-functions/_understudy, packager: rpm}
  - {src: understudy.1.gz, dst: /usr/share/man/man1/understudy.1.gz}
  - {src: manual, dst: /usr/share/doc/understudy, type: tree}
  - {src: THIRD-PARTY-NOTICES, dst: /usr/share/doc/understudy/THIRD-PARTY-NOTICES}
  - {src: copyright, dst: /usr/share/doc/understudy/copyright, packager: deb}
  - {src: lintian-overrides, dst: /usr/share/lintian/overrides/understudy, packager: deb}

# The data directory is not listed above, so that removing the package never touches it.
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh

overrides:
  deb:
    depends: [passwd]
    recommends: [ca-certificates] # for an import from a hosted Redis over TLS
    suggests: [redis-tools]
  rpm:
    depends: [/usr/sbin/useradd]
    recommends: [ca-certificates]

rpm:
  buildhost: localhost # not the name of this machine, which would make builds differ
