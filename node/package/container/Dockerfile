# The container image of Synod. Build it in the top directory:
#
#   docker build -f node/package/container/Dockerfile -t synod:0.5.0 .
#
# See docs/operations/containers.md.

ARG BASE=debian:bookworm-slim

FROM ${BASE} AS toolchain
COPY tests/packages.txt /
RUN apt-get update \
 && sed -n 's/^build //p' /packages.txt \
    | xargs apt-get install -y --no-install-recommends \
 && rm -rf /var/lib/apt/lists/*

FROM toolchain AS build
WORKDIR /src
COPY CMakeLists.txt ./
COPY base base
COPY proto proto
COPY cluster cluster
COPY connectors connectors
COPY bench bench
COPY node node
ARG CFLAGS=-O2
RUN cmake -S . -B /build -G Ninja -DSYNOD_TESTS=OFF -DSYNOD_PCH=ON \
      -DCMAKE_BUILD_TYPE=RelWithDebInfo \
      -DCMAKE_C_FLAGS_RELWITHDEBINFO="${CFLAGS} -DNDEBUG" \
 && cmake --build /build --target synodd synodctl --parallel "$(nproc)" \
 && install -D -t /out/bin /build/node/synodd /build/node/ctl/synodctl \
 && strip --strip-debug /out/bin/*
# The packages that own the libraries which the two programs link.
RUN ldd /out/bin/* | awk '$2 == "=>" { print "*/" $1 }' | sort -u \
    | xargs dpkg-query -S | cut -d: -f1 | sort -u >/out/packages \
 && grep -q liblmdb /out/packages

FROM ${BASE}
COPY --from=build /out/packages /usr/share/synod/packages
# synodd loads the three libraries at run time.
# curl is for health checks. The group root
# may write to the volume, for platforms that assign an arbitrary user ID.
RUN apt-get update \
 && xargs apt-get install -y --no-install-recommends \
      ca-certificates curl libmongoc-1.0-0 libsnappy1v5 libxml2 \
      </usr/share/synod/packages \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/log/apt /var/log/*.log \
 && find / -xdev -type f -perm /6000 -exec chmod a-s {} + \
 && groupadd --gid 10001 synod \
 && useradd --uid 10001 --gid 10001 --no-log-init --no-create-home \
      --home-dir /var/lib/synod --shell /usr/sbin/nologin synod \
 && install -d -o 10001 -g 0 -m 0770 /var/lib/synod
COPY --from=build /out/bin/ /usr/local/bin/

LABEL org.opencontainers.image.title="Synod" \
      org.opencontainers.image.description="Change data capture and bidirectional replication cluster"
ENV SYNOD_DATA=/var/lib/synod/data
USER 10001:10001
WORKDIR /var/lib/synod
VOLUME /var/lib/synod
# Raft, bulk data, admin endpoint, monitoring, console and HTTP API.
EXPOSE 7400 7401 7410 7420 7430
ENTRYPOINT ["synodd"]
