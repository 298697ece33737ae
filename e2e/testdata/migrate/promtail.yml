positions:
  filename: positions.yaml
clients:
  - url: http://127.0.0.1:3100/loki/api/v1/push
scrape_configs:
  - job_name: host
    static_configs:
      - targets: [localhost]
        labels: {job: host, __path__: /var/log/*.log}
