# Larch with Grafana, Prometheus, and the agent, which reads the logs of all containers of this machine:
#
#   cargo xtask image
#   docker compose -f docker/compose.yaml up
#
# Then open http://localhost:3000. Nobody has to log in there, so it listens on this machine only.
name: larch

services:
  larch:
    image: ${LARCH_IMAGE:-larch:0.1.0}
    ports: ["127.0.0.1:3100:3100"]
    volumes: [larch:/var/larch]
    read_only: true
    cap_drop: [ALL]
    stop_grace_period: 1m
    restart: unless-stopped

  grafana:
    image: grafana/grafana:12.1.0
    ports: ["127.0.0.1:3000:3000"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Admin
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /dashboards/logs.json
    volumes:
      - ./grafana:/etc/grafana/provisioning:ro
      - ../dashboards:/dashboards:ro
      - grafana:/var/lib/grafana
    restart: unless-stopped

  prometheus:
    image: prom/prometheus:v3.5.0
    volumes:
      - ./prometheus.yaml:/etc/prometheus/prometheus.yml:ro
      - ../dashboards/rules/larch.yaml:/etc/prometheus/larch.yaml:ro
      - prometheus:/prometheus
    restart: unless-stopped

  agent:
    image: ${LARCH_IMAGE:-larch:0.1.0}
    entrypoint: [larch-agent, --docker, --url=http://larch:3100, --state-dir=/var/lib/larch-agent, --listen=0.0.0.0:9080]
    user: "0" # owns Docker's socket
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock:ro
      - agent:/var/lib/larch-agent
    read_only: true
    cap_drop: [ALL]
    healthcheck: { disable: true } # that of the image asks a server
    restart: unless-stopped

volumes:
  larch:
  grafana:
  prometheus:
  agent:
