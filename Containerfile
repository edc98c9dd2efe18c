# A node of a cluster. "Containers" in docs/operate.md says how it is started.

FROM docker.io/library/node:26-bookworm-slim AS web
WORKDIR /roost
COPY LICENSE .
COPY node/sdk node/sdk
COPY node/web node/web
RUN npm --prefix node/web ci --ignore-scripts && npm --prefix node/web run build && npm pack ./node/sdk

FROM docker.io/library/rust:1.100-slim-bookworm AS build
WORKDIR /roost
RUN apt-get update \
    && apt-get install --yes --no-install-recommends clang libavcodec-dev libavfilter-dev libavformat-dev pkg-config
COPY . .
COPY --from=web /roost/node/web/dist node/web/dist
RUN cargo build --release --locked -p node -p media-worker --bin roost --bin media-worker \
    && strip --strip-debug target/release/roost target/release/media-worker

FROM docker.io/library/python:3-slim-bookworm AS duckdb
COPY .ci/tools .
RUN pip install --no-deps --only-binary :all: --target /wheel "$(grep -o 'duckdb-cli==.*' tools)" \
    && install -m 755 /wheel/duckdb_cli/duckdb /duckdb

FROM docker.io/library/debian:bookworm-slim
# curl is for the health check, the libraries of FFmpeg for media-worker.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates curl libavcodec59 libavfilter8 libavformat59 \
    && rm -rf /var/lib/apt/lists/*
RUN useradd --uid 7400 --user-group --no-create-home --home-dir /var/lib/roost --shell /usr/sbin/nologin roost \
    && install -d -m 700 -o roost -g roost /var/lib/roost
COPY --from=build /roost/target/release/roost /roost/target/release/media-worker /usr/local/bin/
COPY --from=duckdb /duckdb /usr/local/bin/
COPY node/tools/package/NOTICE /usr/share/doc/roost/
COPY --from=web /roost/roost-sdk-*.tgz /usr/share/roost/

ENV ROOST_DATA=/var/lib/roost ROOST_LISTEN=0.0.0.0:8080 ROOST_SECRET_FILE=/run/secrets/roost
VOLUME /var/lib/roost
# Clients; other nodes.
EXPOSE 8080/tcp 7400/udp
# By number: Kubernetes sees that it is not root.
USER 7400:7400
HEALTHCHECK CMD ["curl", "--fail", "--silent", "--max-time", "5", "http://127.0.0.1:8080/livez"]
ENTRYPOINT ["roost"]
CMD ["node"]
