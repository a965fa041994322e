# The example store with the operator's tools. Build it in the root of the repository:
#
#   docker build -f examples/deploy/Dockerfile -t sharded-rocksdb .
#
# A node needs the two files of docs/security.md in /tls, readable by the group 10001:
#
#   docker run --network=host -v store:/data -v /etc/sharded-rocksdb:/tls:ro sharded-rocksdb \
#     10.0.0.1:7000 --seeds=10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000 \
#     --copies-port=7001 --http-port=7002
#
# After the very first start, run `clusterkit-ctl 10.0.0.1:7000 bootstrap` in one container.
#
# The target `quota` is the image of examples/quota, which deployment.yaml runs:
#
#   docker build -f examples/deploy/Dockerfile --target quota -t quota-service .

FROM debian:12 AS source
RUN apt-get update && apt-get install -y --no-install-recommends \
    ca-certificates binutils libc6-dev ninja-build pkg-config libabsl-dev libprotobuf-dev \
    protobuf-compiler libuv1-dev libssl-dev libcpp-httplib-dev libncurses-dev nlohmann-json3-dev \
    libcli11-dev \
    librocksdb-dev libpq-dev liblzf-dev
WORKDIR /source
# Debian 12's own compiler and CMake are too old.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY scripts/install_toolchain.sh scripts/
RUN scripts/install_toolchain.sh /opt/toolchain
ENV PATH=/opt/toolchain/bin:$PATH
COPY CMakeLists.txt LICENSE ./
COPY cmake cmake
COPY examples examples
COPY include include
COPY proto proto
COPY src src
COPY tools tools
RUN cmake -G Ninja -B build -DCMAKE_BUILD_TYPE=Release -DCLUSTERKIT_UNITY=ON \
    -DCLUSTERKIT_BUILD_TESTS=OFF -DCLUSTERKIT_BUILD_BENCH=OFF

FROM source AS quota-build
RUN cmake --build build --target quota_service clusterkit-ctl clusterkit-top

FROM debian:12-slim AS quota
RUN apt-get update && apt-get install -y --no-install-recommends \
    libabsl20220623 libprotobuf-lite32 libuv1 libssl3 libcpp-httplib0.11 libncursesw6 libpq5 \
    && rm -rf /var/lib/apt/lists/* && install -d -o 10001 -g 10001 /state
# The programs need the C++ library of the compiler that built them, and look for it here.
COPY --from=source /opt/toolchain/gcc/lib/libstdc++.so.6 /opt/toolchain/gcc/lib/libgcc_s.so.1 \
    /opt/toolchain/gcc/lib/
COPY --from=quota-build /source/build/bin/ /usr/local/bin/
USER 10001:10001
WORKDIR /state
# Without these files the member does not start, so that it is never open by mistake.
ENV CLUSTER_PEM=/tls/cluster.pem CLIENT_PEM=/tls/clients.pem
# Clients and operators, the bus, HTTP, the API.
EXPOSE 7000 17000 7002 8000
ENTRYPOINT ["quota_service"]
CMD ["--help"]

FROM source AS build
RUN cmake --build build --target sharded_rocksdb clusterkit-ctl clusterkit-top

# The last stage is the one that is built without --target.
FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends \
    libabsl20220623 libprotobuf-lite32 libuv1 libssl3 libcpp-httplib0.11 libncursesw6 \
    librocksdb7.8 \
    && rm -rf /var/lib/apt/lists/* && install -d -o 10001 -g 10001 /data
# The programs need the C++ library of the compiler that built them, and look for it here.
COPY --from=source /opt/toolchain/gcc/lib/libstdc++.so.6 /opt/toolchain/gcc/lib/libgcc_s.so.1 \
    /opt/toolchain/gcc/lib/
COPY --from=build /source/build/bin/ /usr/local/bin/
USER 10001:10001
VOLUME /data
WORKDIR /data
# Without these files the node does not start, so that it is never open by mistake.
ENV CLUSTER_PEM=/tls/cluster.pem CLIENT_PEM=/tls/clients.pem
# Clients and operators, the bus, copies, HTTP.
EXPOSE 7000 17000 7001 7002
ENTRYPOINT ["sharded_rocksdb"]
CMD ["--help"]
