# Builds the image from the source, with nothing but Docker. "make image" builds the same image with this machine's Go.

ARG GO_IMAGE=golang:1.27.5
ARG SPOOLRAFT_IMAGE=source

FROM ${GO_IMAGE} AS build
WORKDIR /image/data
WORKDIR /src
ENV CGO_ENABLED=0
COPY go.mod go.sum ./
RUN ["go", "mod", "download"]
COPY . .
RUN ["go", "build", "-trimpath", "-ldflags=-s -w", "-o", "/image/spoolraft", "./cmd/spoolraft"]

FROM scratch AS source
COPY --from=build /image/spoolraft /spoolraft
# A new volume takes its owner from this directory.
COPY --from=build --chown=65532:65532 /image/data /data
USER 65532:65532
ENV SPOOLRAFT_DATA=/data TMPDIR=/data
VOLUME /data
EXPOSE 8080 8443 9324 7000 7946 7946/udp
HEALTHCHECK --interval=5s --timeout=5s --start-period=10s --retries=3 CMD ["/spoolraft", "healthcheck"]
ENTRYPOINT ["/spoolraft"]
CMD ["serve"]

# Compose builds any image that it lacks. If the user has named one, this pulls it, so that our source never
# runs under that name.
FROM ${SPOOLRAFT_IMAGE}
