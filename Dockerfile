# Builds the container image from source, for the builder's architecture or the one given with --platform:
#
#   docker build -t siltstone:0.1.0 .

FROM rust:1.100-bookworm AS build
ARG TARGETARCH
WORKDIR /src
COPY . .
# jemalloc fixes its page size when it is compiled, and arm64 kernels use pages of up to 64 KiB.
# deploy/image/build selects the files of the image, so that it is the same with and without Docker.
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,id=siltstone-$TARGETARCH,target=/src/target \
    if [ "$TARGETARCH" = arm64 ]; then export JEMALLOC_SYS_WITH_LG_PAGE=16; fi \
    && deploy/image/build /tmp/image.tar \
    && mkdir /image \
    && tar -xf /tmp/image.tar -C /tmp layer.tar \
    && tar -xf /tmp/layer.tar -C /image

FROM scratch
LABEL org.opencontainers.image.title=siltstone org.opencontainers.image.licenses=Apache-2.0
COPY --from=build /image /
ENV PATH=/bin
USER 1000:1000
ENTRYPOINT ["/bin/siltstone"]
