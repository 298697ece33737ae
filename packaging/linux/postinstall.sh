#!/bin/sh
# On Debian, $1 is "configure" and $2 the previous version, if any. On Red Hat, $1 is
# the number of installed versions. The first installation does not start the service,
# because it is not configured yet.
set -e
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
if [ "$1" = configure ] && [ -n "$2" ] || [ "$1" = 2 ]; then
  RESTART_ON_UPGRADE=true
  for file in /etc/default/divvy /etc/sysconfig/divvy; do
    [ ! -r "$file" ] || . "$file"
  done
  [ "$RESTART_ON_UPGRADE" != true ] || systemctl try-restart divvy.service
fi
