# Node 24 runs TypeScript as it is. An app has a package.json and a lock file of its own: COPY both, and RUN npm ci --omit=dev.
FROM node:24-slim
WORKDIR /app
# The package is on no registry: who installs it from one by this name gets somebody else's. `npm pack` makes this file, see the README.
COPY groupcache-0.2.0.tgz ./
RUN npm init --yes && npm pkg set type=module && npm install --no-audit --no-fund ./groupcache-0.2.0.tgz
COPY server.ts ./
ENV NODE_ENV=production
USER node
EXPOSE 8080 4001
# not npm start: npm stands between Kubernetes' SIGTERM and the process
CMD ["node", "server.ts"]
