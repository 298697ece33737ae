#!/bin/sh
# Removal keeps the configuration and unsent data. apt-get purge deletes them, and
# then also the user, which no longer owns any files.
set -e
if [ "$1" = purge ]; then
  rm -rf /var/lib/divvy /etc/divvy
  # Without systemd running, removing could not disable the service.
  rm -f /etc/systemd/system/multi-user.target.wants/divvy.service
  if getent passwd divvy >/dev/null; then
    userdel divvy || true # also removes the group; fails while a process runs as divvy
  fi
fi
[ ! -d /run/systemd/system ] || systemctl daemon-reload
