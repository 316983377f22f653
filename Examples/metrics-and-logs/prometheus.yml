global:
  scrape_interval: 1s
scrape_configs:
  - job_name: services
    honor_labels: true  # "instance" names the service that measured, and not the page that passes it on.
    static_configs:
      - targets: ["127.0.0.1:${METRICS_PORT}"]
  - job_name: martlet
    static_configs:
      - targets: ["127.0.0.1:${BROKER_HTTP_PORT}"]
