# An example for Prometheus, with a cluster of three nodes.
#
# In Kubernetes set serviceMonitor.enabled in the Helm chart instead. Without the Prometheus
# operator, pods have the annotation prometheus.io/scrape.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

# Where alerts go:
# alerting: {alertmanagers: [{static_configs: [{targets: ["alertmanager:9093"]}]}]}

scrape_configs:
  - job_name: fastpaca # one job for each cluster
    static_configs:
      - targets: ["fastpaca-1:4000", "fastpaca-2:4000", "fastpaca-3:4000"]
    # With certificates of an authority of your own:
    # scheme: https
    # tls_config: {ca_file: ca.crt}
    # With an archive and without an API key, three metrics have chat ids as a label, which no purge
    # removes from Prometheus. No alert or panel needs them. To drop them:
    # metric_relabel_configs: [{source_labels: [context_id], regex: .+, action: drop}]
