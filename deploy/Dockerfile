# One image, three commands: logstore, logagent, logctl. They write only to their volumes, so the root may be read-only.
#   docker build -f deploy/Dockerfile -t logagent .
FROM node:24-bookworm-slim AS build
WORKDIR /src
COPY package.json package-lock.json ./
# No package needs its install script here: Node is there, and native parts come built.
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
# The same programs as in the packages. The time of their files can't come from git, whose folder is not here.
RUN SOURCE_DATE_EPOCH=$(date +%s) node scripts/package/main.ts --format tar --fast --arch "$(node -p process.arch)" --out tarballs
# Both have the same Node, and the image needs it once. Health checks call it by its name.
RUN mkdir local \
 && for tarball in tarballs/*.tar.gz; do tar -xzf "$tarball" -C local --strip-components=1 --no-same-owner || exit; done \
 && rm -r local/install local/etc local/lib/systemd \
 && ln -sf ../logagent/node local/lib/logstore/node \
 && ln -s ../lib/logagent/node local/bin/node

FROM debian:bookworm-slim
# Volumes of earlier images belong to 999.
RUN groupadd --system --gid 999 logagent \
 && useradd --system --uid 999 --gid 999 --home-dir /var/lib/logagent logagent \
 && install -d -o 999 -g 999 -m 0700 /var/lib/logagent /var/lib/logstore
COPY --from=build /src/local /usr/local
COPY conf/examples/agent.docker.yaml /etc/logagent/agent.yaml
# COPY keeps the rights of the clone, which may be for its owner alone.
RUN chmod 644 /etc/logagent/agent.yaml
# For `docker exec … logagent explain` and the other commands.
ENV LOGAGENT_CONFIG=/etc/logagent/agent.yaml
# By its number, so that Kubernetes can tell that it is not root.
USER 999:999
VOLUME ["/var/lib/logagent", "/var/lib/logstore"]
# Client API and peers of the store; health and metrics of the agent; the console.
EXPOSE 2379 2380 2381 2382
CMD ["logagent", "run", "--config", "/etc/logagent/agent.yaml"]
