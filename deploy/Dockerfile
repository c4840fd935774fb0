# One image with logstore, logagent and logctl. They write only to volumes, so the root filesystem can be read-only.
#   docker build -f deploy/Dockerfile -t logagent .
FROM node:26-bookworm-slim AS build
WORKDIR /src
COPY package.json package-lock.json ./
# No install scripts are needed: the base image has Node, and native modules are prebuilt.
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
# Build the same programs as in the packages. .git is not in the build context, so set the file timestamps here.
RUN SOURCE_DATE_EPOCH=$(date +%s) node scripts/package/main.ts --format tar --fast --arch "$(node -p process.arch)" --out tarballs
RUN sh scripts/package/image-files.sh local tarballs/*.tar.gz

FROM debian:bookworm-slim
# Node needs libatomic. A base image that has it builds without a network.
RUN ls /usr/lib/*/libatomic.so.1 \
 || (apt-get update && apt-get install --yes --no-install-recommends libatomic1 && rm -r /var/lib/apt/lists/*)
# Existing volumes are owned by UID 999, so it must not change.
RUN groupadd --system --gid 999 logagent \
 && useradd --system --uid 999 --gid 999 --home-dir /var/lib/logagent logagent \
 && install -d -o 999 -g 999 -m 0700 /var/lib/logagent /var/lib/logstore
COPY --from=build /src/local /usr/local
COPY conf/examples/agent.docker.yaml /etc/logagent/agent.yaml
# COPY preserves the file mode of the clone, which may be 0600.
RUN chmod 644 /etc/logagent/agent.yaml
# For `docker exec … logagent explain` and the other commands.
ENV LOGAGENT_CONFIG=/etc/logagent/agent.yaml
# Numeric, so that Kubernetes can verify runAsNonRoot.
USER 999:999
VOLUME ["/var/lib/logagent", "/var/lib/logstore"]
# 2379: store clients. 2380: store peers. 2381: agent health and metrics. 2382: console.
EXPOSE 2379 2380 2381 2382
CMD ["logagent", "run", "--config", "/etc/logagent/agent.yaml"]
