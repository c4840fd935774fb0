# Debian 12 with the tools of every test suite. Kafka, etcd and Chromium are downloaded by the suites themselves.
FROM node:26-bookworm
RUN apt-get update \
 && apt-get install -y --no-install-recommends \
      acl ca-certificates gcc git iproute2 kcat libc6-dev openssl procps uidmap xz-utils
# systemd's tools write no journal without a machine ID.
RUN tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
# The container runs as root, and the clone belongs to the host's user.
RUN git config --system --add safe.directory '*'
COPY --from=python:3.15-bookworm /usr/local /usr/local
RUN ldconfig
COPY --from=maven:3.10-eclipse-temurin-25 /opt/java/openjdk /opt/java/openjdk
COPY --from=maven:3.10-eclipse-temurin-25 /usr/share/maven /usr/share/maven
COPY --from=golang:1.27-bookworm /usr/local/go /usr/local/go
COPY --from=rust:1-bookworm /usr/local/cargo /usr/local/cargo
COPY --from=rust:1-bookworm /usr/local/rustup /usr/local/rustup
ENV JAVA_HOME=/opt/java/openjdk PATH=/opt/java/openjdk/bin:/usr/share/maven/bin:$PATH
ENV CARGO_HOME=/usr/local/cargo RUSTUP_HOME=/usr/local/rustup PATH=/usr/local/go/bin:/usr/local/cargo/bin:$PATH
