# Scrapes the service of statefulset.yaml in the namespace `default`, and loads its alerts.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - service_alerts.yml

scrape_configs:
  # The alerts know the service by the name of this job.
  - job_name: store
    # The headless service also lists the nodes that are not ready. It has IPv4 or IPv6 addresses.
    # Under systemd, list the machines under `static_configs` instead.
    dns_sd_configs:
      - {names: [store.default.svc.cluster.local], type: A, port: 7002}
      - {names: [store.default.svc.cluster.local], type: AAAA, port: 7002}
