# The .deb and the .rpm, for nfpm. deploy/dist.sh sets the variables; $STAGE/root is what
# `make install` installs.
name: fastpaca
arch: ${ARCH}
version: ${VERSION}
version_schema: semver
section: database
maintainer: Fastpaca <fastpaca@users.noreply.github.com>
license: Apache-2.0
description: |
  Context store for LLM applications
  Keeps every message of every conversation, and hands an application the part that fits the model's budget.

contents:
  - {src: "${STAGE}/root/usr/bin/fastpaca", dst: /usr/bin/fastpaca, expand: true, file_info: {mode: 0755}}
  - {src: "${STAGE}/root/usr/lib/systemd/system/fastpaca.service", dst: /usr/lib/systemd/system/fastpaca.service, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/root/usr/lib/systemd/system/fastpaca-backup.service", dst: /usr/lib/systemd/system/fastpaca-backup.service, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/root/usr/lib/systemd/system/fastpaca-backup.timer", dst: /usr/lib/systemd/system/fastpaca-backup.timer, expand: true, file_info: {mode: 0644}}
  # Not for everybody to read: it holds keys. systemd reads it as root.
  - {src: deploy/fastpaca.env, dst: /etc/fastpaca/fastpaca.env, type: config|noreplace, file_info: {mode: 0640}}
  - {src: LICENSE, dst: /usr/share/doc/fastpaca/copyright, file_info: {mode: 0644}}
  # The manual, which the units and the server's messages name.
  - {src: "${STAGE}/root/usr/share/doc/fastpaca/*.md", dst: /usr/share/doc/fastpaca/, expand: true, file_info: {mode: 0644}}
  - {dst: /usr/share/doc/fastpaca/docs, type: dir, file_info: {mode: 0755}}
  - {src: "${STAGE}/root/usr/share/doc/fastpaca/docs/*", dst: /usr/share/doc/fastpaca/docs/, expand: true, file_info: {mode: 0644}}

rpm:
  buildhost: localhost # the default is the name of the machine, in every package

# The data directory is not among the contents: a package manager removes what a package contains.
scripts:
  postinstall: deploy/package/after-install.sh
  preremove: deploy/package/before-remove.sh
  postremove: deploy/package/after-remove.sh

overrides:
  deb:
    depends: [passwd]
    scripts:
      preinstall: deploy/package/before-install.sh
      postinstall: deploy/package/after-install.sh
      preremove: deploy/package/before-remove.sh
      postremove: deploy/package/after-remove.sh
  rpm:
    depends: [/usr/sbin/useradd]
