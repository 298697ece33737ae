global:
  scrape_interval: 3s
scrape_configs:
  - job_name: agent
    static_configs:
      - targets: [127.0.0.1:12345]
remote_write:
  - url: http://127.0.0.1:9090/api/v1/write
