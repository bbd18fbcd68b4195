global:
  scrape_interval: 15s
rule_files: [larch.yaml]
scrape_configs:
  - job_name: larch
    static_configs: [{ targets: ["larch:3100"] }]
  - job_name: larch-agent
    static_configs: [{ targets: ["agent:9080"] }]
