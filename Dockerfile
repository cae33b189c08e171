# Testimony with what the netns lab needs; docs/start/install.md has the command that runs it.
# The binary is `compiled` here, or `released`: taken from the archives in dist/.
ARG BINARY=compiled
# The image in which it runs: Debian 12, or another with apt-get and as new a C library.
ARG BASE=docker.io/library/debian:bookworm-slim
# The image in which it is compiled.
ARG RUST=docker.io/library/rust:1.100-bookworm

# Docker's classic builder also builds the stage that is not used, so each asks whether it is.
FROM ${RUST} AS compiled
ARG BINARY
WORKDIR /source
COPY . .
RUN [ "$BINARY" = compiled ] || exit 0; \
    cargo build --release --locked --all-features && cp target/release/testimony /testimony

FROM ${BASE} AS released
ARG BINARY
COPY . /source
RUN [ "$BINARY" = released ] || exit 0; \
    name="testimony-$(uname -m)-unknown-linux-gnu" && \
    tar -xzf "/source/dist/$name.tar.gz" -C / --strip-components 1 "$name/testimony"

FROM ${BINARY} AS binary

FROM ${BASE}
COPY ci/systems/install /usr/local/bin/install-systems
RUN install-systems python3 && rm -rf /var/lib/apt/lists/*
COPY --from=binary /testimony /usr/local/bin/testimony
WORKDIR /work
ENTRYPOINT ["testimony"]
CMD ["doctor"]
