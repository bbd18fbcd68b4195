# One image for all roles and the agent. `cargo xtask image` compiles Larch and fills the build context, so this build needs no network:
#
#   docker build -t larch:VERSION -f docker/Dockerfile target/image
FROM scratch
ARG VERSION=dev
ARG REVISION=unknown
LABEL org.opencontainers.image.title="Larch" \
      org.opencontainers.image.description="Log database that speaks the APIs of Grafana Loki" \
      org.opencontainers.image.source="https://github.com/larch-db/larch" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION"
COPY system/ /
# Volumes that are mounted here belong to the user below. Configurations for Loki often use /loki.
COPY --chown=10001:10001 data/ /var/larch/
COPY --chown=10001:10001 data/ /loki/
ENV PATH=/usr/bin
USER 10001:10001
WORKDIR /var/larch
EXPOSE 3100 9095 7946/udp
HEALTHCHECK --interval=10s --timeout=6s --start-period=60s CMD ["/usr/bin/larch", "-health"]
ENTRYPOINT ["/usr/bin/larch"]
CMD ["-config.file=/etc/larch/config.yaml"]
