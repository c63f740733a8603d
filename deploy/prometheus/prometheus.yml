# One job is one cluster: the rules and the dashboard put the nodes of a job together.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - rules.yml

scrape_configs:
  - job_name: cpnode
    # docs/deploy.md makes both files. A plain port that asks for no user needs none of these three lines.
    scheme: https
    tls_config: {ca_file: ca.pem}
    authorization: {credentials_file: prometheus.token}
    static_configs:
      - targets: ["cpnode-a:7443", "cpnode-b:7443", "cpnode-c:7443"]
