# The images of a member (the default) and of the operator, for this machine's architecture:
#   docker build --target kapacitord .
#   docker build --target kapacitor-operator .
# Releases and tests build the same two stages without Docker, with release/mkimage.py.

FROM docker.io/library/rust:1.100.1-slim-bookworm AS build
RUN apt-get update && apt-get install --yes --no-install-recommends musl-tools rsync
RUN rustup target add "$(uname -m)-unknown-linux-musl"
WORKDIR /src
COPY . /context
# With these caches, the next build compiles only what has changed. Cargo goes by the times of
# files, which mislead if the cache is from another clone, so rsync renews those that differ.
ARG TARGETARCH
RUN --mount=type=cache,id=kapacitor-crates,target=/usr/local/cargo/registry,sharing=locked \
    --mount=type=cache,id=kapacitor-source-$TARGETARCH,target=/src,sharing=locked \
    --mount=type=cache,id=kapacitor-target-$TARGETARCH,target=/src/target,sharing=locked \
    rsync --recursive --links --perms --checksum --delete --exclude=/target /context/ . && \
    programs=$(release/programs.sh) && mkdir /programs /empty && cd "$programs" && \
    cp kapacitord kapacitorctl kapacitor kapacitor-operator /programs/

FROM scratch AS kapacitor-operator
LABEL org.opencontainers.image.title="kapacitor-operator" \
      org.opencontainers.image.description="Runs clusters of Kapacitor on Kubernetes" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /programs/kapacitor-operator /usr/bin/
ENV PATH=/usr/bin
USER 65532:65532
ENTRYPOINT ["/usr/bin/kapacitor-operator"]

# The programs are static, and have the public root certificates and the time zones built in.
FROM scratch AS kapacitord
LABEL org.opencontainers.image.title="kapacitord" \
      org.opencontainers.image.description="A member of a highly available Kapacitor" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY --from=build /programs/kapacitord /programs/kapacitorctl /programs/kapacitor /usr/bin/
COPY --from=build --chown=65532:65532 /empty /var/lib/kapacitor
COPY --from=build --chown=65532:65532 /empty /tmp
COPY --chown=65532:65532 daemon/package/image.conf /etc/kapacitor/kapacitor.conf
ENV PATH=/usr/bin HOME=/var/lib/kapacitor
USER 65532:65532
EXPOSE 9090/tcp 9090/udp 9091/tcp 9092/tcp
ENTRYPOINT ["/usr/bin/kapacitord"]
