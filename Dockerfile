FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -o /understudy ./cmd/understudy

# With a shell and sleep, so that a pod can hold its volume while no node runs on it.
FROM busybox:1.37
COPY --from=build /understudy /bin/understudy
# The public CAs, for an import from a hosted Redis over TLS.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
RUN mkdir -p /var/lib/understudy && chown 65532:65532 /var/lib/understudy
USER 65532:65532
EXPOSE 6379 7000 7100 7200 26379
ENTRYPOINT ["understudy"]
