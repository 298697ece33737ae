#!/bin/sh
# The user must exist before its files are installed.
set -e
if ! getent group divvy >/dev/null; then
  groupadd --system divvy
fi
if ! getent passwd divvy >/dev/null; then
  useradd --system --gid divvy --home-dir /var/lib/divvy --no-create-home --shell /usr/sbin/nologin divvy
fi
# These groups read the system's logs and its journal.
for group in adm systemd-journal; do
  if getent group "$group" >/dev/null; then
    usermod --append --groups "$group" divvy
  fi
done
