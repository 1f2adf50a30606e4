# The image of a node. From the top of the repository: docker build --file deploy/Dockerfile --tag skerry .
FROM node:26-slim AS package
WORKDIR /src
COPY . .
RUN npm ci && mkdir /package && npm pack --pack-destination /package

FROM node:26-slim
RUN --mount=type=bind,from=package,source=/package,target=/package \
    npm install --global --no-audit --no-fund /package/skerry-*.tgz \
    && npm cache clean --force \
    && install --directory --owner=node --group=node --mode=0700 /data /backup

USER node
WORKDIR /data
# Volumes take their owner from the directory in the image.
VOLUME /data
EXPOSE 8800

# A container is reached from outside, so the node starts only with tokens (SKERRY_TOKEN_FILE).
ENV NODE_ENV=production SKERRY_HOST=0.0.0.0 SKERRY_DATA=/data
ENTRYPOINT ["skerry"]
CMD ["serve"]

# With NODE_USE_ENV_PROXY=1, fetch and the default agent would ask the proxy for loopback.
HEALTHCHECK --start-period=60s CMD ["node", "--eval", "http.get('http://127.0.0.1:8800/healthz', { agent: new http.Agent() }, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1))"]
