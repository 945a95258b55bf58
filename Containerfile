# An image with the Debian package in dist/: run `make dist`, then `podman build -t rashomon .`
FROM debian:bookworm-slim
# hadolint ignore=DL3008
RUN --mount=type=bind,source=dist,target=/dist \
    apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates skopeo /dist/*.deb \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /rashomon
ENTRYPOINT ["rashomon"]
CMD ["test"]
