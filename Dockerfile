FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -o /understudy ./cmd/understudy

# With a shell and sleep, so that a pod can hold its volume while no node runs on it.
FROM busybox:1.37
COPY --from=build /understudy /bin/understudy
RUN mkdir -p /var/lib/understudy && chown 65532:65532 /var/lib/understudy
USER 65532:65532
EXPOSE 7000 7100 7200
ENTRYPOINT ["understudy"]
