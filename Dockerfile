# Testimony with what the netns lab needs; docs/start/install.md has the command that runs it.
# The binary is `compiled` here, or `released`: taken from the archives in dist/.
ARG BINARY=compiled

FROM docker.io/library/rust:1.95-bookworm AS compiled
WORKDIR /source
COPY . .
RUN cargo build --release --locked --all-features && cp target/release/testimony /testimony

FROM docker.io/library/debian:bookworm-slim AS released
COPY . /source
RUN name="testimony-$(uname -m)-unknown-linux-gnu" && \
    tar -xzf "/source/dist/$name.tar.gz" -C / --strip-components 1 "$name/testimony"

FROM ${BINARY} AS binary

FROM docker.io/library/debian:bookworm-slim
COPY ci/systems/install /usr/local/bin/install-systems
RUN install-systems python3 && rm -rf /var/lib/apt/lists/*
COPY --from=binary /testimony /usr/local/bin/testimony
WORKDIR /work
ENTRYPOINT ["testimony"]
CMD ["doctor"]
