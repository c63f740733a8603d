# Builds cpnode's image from a clone: docker build --tag cpnode .
# It has the files, the user and the defaults of the image of a release, which tools/release/image makes without a container engine.
# Only BuildKit defines BUILDPLATFORM and TARGETARCH. Without them, the classic builder builds for its own machine.
FROM --platform=${BUILDPLATFORM:-linux} golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -trimpath -ldflags '-s -w' -o /image/usr/bin/cpnode ./cmd/cpnode
RUN install -D -m 644 /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ca-certificates.crt \
 && install -D -m 644 LICENSE /image/usr/share/doc/cpnode/copyright \
 && install -d -m 1777 /image/tmp \
 && install -d -m 700 -o 65532 -g 65532 /image/var/lib/cpnode /image/srv/cpnode \
 && echo 'cpnode:x:65532:65532::/var/lib/cpnode:' > /image/etc/passwd \
 && echo 'cpnode:x:65532:' > /image/etc/group

FROM scratch AS base
COPY --from=build /image/ /
USER 65532:65532
ENV PATH=/usr/bin CPNODE_DATA_DIR=/var/lib/cpnode/data
VOLUME /var/lib/cpnode
ENTRYPOINT ["cpnode"]

# For CI systems that cannot give a service a command: docker build --target dev .
FROM base AS dev
EXPOSE 9092 19092 7480 8081
HEALTHCHECK --interval=2s CMD ["cpnode", "cluster", "ready"]
CMD ["dev", "--container"]

FROM base
CMD ["serve"]
