# An image with the Debian package in dist/: run `make dist`, then `podman build -t rashomon .`
FROM docker:28-cli AS docker

FROM debian:bookworm-slim
# The drivers of --hosts need docker, kubectl and ssh.
COPY --from=docker /usr/local/bin/docker /usr/local/bin/
# hadolint ignore=DL3008
RUN --mount=type=bind,source=dist,target=/dist \
    apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates kubernetes-client openssh-client skopeo /dist/*.deb \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /rashomon
ENTRYPOINT ["rashomon"]
CMD ["test"]
