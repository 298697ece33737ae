# divvy on a Linux host with Docker, and a Prometheus and a VictoriaLogs that store its data.
# See docs/install.md.
name: divvy

services:
  divvy:
    image: ${DIVVY_IMAGE:?name the image of divvy in .env, see docs/install.md}
    command:
      - run
      - /etc/alloy/config.alloy
      - --storage.path=/var/lib/alloy/data
      - --server.http.listen-addr=0.0.0.0:12345
      - --server.http.allowed-hosts=localhost
      - --feature.component-shutdown-deadline=40s
    environment:
      METRICS_URL: ${METRICS_URL:-http://prometheus:9090/api/v1/write}
      # The parameter names the fields that VictoriaLogs shows as the text of a JSON line.
      LOGS_URL: ${LOGS_URL:-http://victoria-logs:9428/insert/loki/api/v1/push?_msg_field=body,message,msg}
    # This is the label instance. Docker's default changes with every new container.
    hostname: ${HOST_NAME:-docker}
    # Docker's socket and the cgroups of other containers need root.
    user: "0:0"
    cgroup: host
    read_only: true
    restart: unless-stopped
    # divvy derives its memory budget from the limit.
    mem_limit: 512m
    # Docker's default of 10 seconds would end divvy while it sends its queues.
    stop_grace_period: 60s
    ports:
      - 127.0.0.1:12345:12345 # the UI
      - 127.0.0.1:4317:4317 # OTLP over gRPC
      - 127.0.0.1:4318:4318 # OTLP over HTTP
    volumes:
      # The queues and read positions.
      - divvy:/var/lib/alloy
      # A mount of the file alone would keep the old content when an editor replaces it.
      - ./config:/etc/alloy:ro
      - /:/rootfs:ro,rslave
      - /sys:/sys:ro
      - /var/run:/var/run:ro
      - /var/lib/docker:/var/lib/docker:ro,rslave

  prometheus:
    image: prom/prometheus:v3.16.0
    command:
      - --config.file=/dev/null
      - --storage.tsdb.path=/prometheus
      - --web.enable-remote-write-receiver
    restart: unless-stopped
    ports:
      - 127.0.0.1:9090:9090
    volumes:
      - prometheus:/prometheus

  victoria-logs:
    image: victoriametrics/victoria-logs:v1.46.0
    command:
      - -storageDataPath=/data
    restart: unless-stopped
    ports:
      - 127.0.0.1:9428:9428
    volumes:
      - victoria-logs:/data

volumes:
  divvy:
  prometheus:
  victoria-logs:
