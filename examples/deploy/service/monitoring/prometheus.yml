# For a Prometheus without the operator. It scrapes the service in the namespace `default`. This
# command makes its file of rules:
#
#   sed -n '/^  groups:/,$s/^  //p' rules.yaml > alerts.yml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # The alerts know the service by the name of this job.
  - job_name: store
    # The headless service also lists the nodes that are not ready. It has IPv4 or IPv6 addresses.
    # Under systemd, list the machines under `static_configs` instead.
    dns_sd_configs:
      - {names: [store.default.svc.cluster.local], type: A, port: 7002}
      - {names: [store.default.svc.cluster.local], type: AAAA, port: 7002}
