# The image of one program of a CMake project, with the operator's tool. For the examples, build it
# in the root of the repository:
#
#   docker build -f examples/deploy/Dockerfile --build-arg PROGRAM=rooms -t rooms .
#   docker build -f examples/deploy/Dockerfile -t sharded-rocksdb .
#
# For your own program, build it in the root of a project that has clusterkit in a folder. The tool
# needs `server` and `client` among your CLUSTERKIT_COMPONENTS. Add your own libraries to both lists
# of packages. Build with BuildKit, because an older builder ignores Dockerfile.dockerignore:
#
#   docker build -f clusterkit/examples/deploy/Dockerfile --build-arg CLUSTERKIT=clusterkit \
#     --build-arg PROGRAM=my_target -t my-image .
#
# A process needs the two files of docs/security.md in /tls, readable by the group 10001. Without
# --init, a SIGTERM during its start would be lost:
#
#   docker run --init --network=host -v store:/data -v /etc/sharded-rocksdb:/tls:ro sharded-rocksdb \
#     10.0.0.1:7000 --seeds=10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000 \
#     --copies-port=7001 --http-port=7002

FROM debian:12 AS build
RUN apt-get update && apt-get install -y --no-install-recommends \
    ca-certificates binutils libc6-dev ninja-build pkg-config libabsl-dev libprotobuf-dev \
    protobuf-compiler libuv1-dev libssl-dev libcpp-httplib-dev nlohmann-json3-dev libcli11-dev \
    libncurses-dev librocksdb-dev libpq-dev liblzf-dev libasio-dev
# Debian 12's own compiler and CMake are too old.
ARG CLUSTERKIT=.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY $CLUSTERKIT/scripts/install_toolchain.sh /scripts/
RUN /scripts/install_toolchain.sh /opt/toolchain
ENV PATH=/opt/toolchain/bin:$PATH
ARG PROGRAM=sharded_rocksdb
COPY . /source
RUN cmake -G Ninja -S /source -B /build -DCMAKE_BUILD_TYPE=Release -DCLUSTERKIT_BUILD_TOOLS=ON \
    -DCLUSTERKIT_BUILD_TESTS=OFF -DCLUSTERKIT_BUILD_BENCH=OFF \
    -DCMAKE_RUNTIME_OUTPUT_DIRECTORY=/build/bin \
    && cmake --build /build --target $PROGRAM clusterkit-ctl && ln -s $PROGRAM /build/bin/program

FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends \
    libabsl20220623 libprotobuf-lite32 libuv1 libssl3 libcpp-httplib0.11 librocksdb7.8 libpq5 \
    && rm -rf /var/lib/apt/lists/* && install -d -o 10001 -g 10001 /data
# The programs need the C++ library of the compiler that built them, and look for it here.
COPY --from=build /opt/toolchain/gcc/lib/libstdc++.so.6 /opt/toolchain/gcc/lib/libgcc_s.so.1 \
    /opt/toolchain/gcc/lib/
COPY --from=build /build/bin/ /usr/local/bin/
USER 10001:10001
VOLUME /data
WORKDIR /data
# Without these files the process does not start, so that it is never open by mistake.
ENV CLUSTER_PEM=/tls/cluster.pem CLIENT_PEM=/tls/clients.pem
ENTRYPOINT ["program"]
CMD ["--help"]
