# Node.js runs TypeScript directly. A real app has its own package.json and lock file: COPY both, and RUN npm ci --omit=dev.
FROM node:26-slim
WORKDIR /app
# The package is not on npm, where this name may be somebody else's. `npm pack` creates this file; see the README.
COPY groupcache-*.tgz ./
RUN npm init --yes && npm pkg set type=module && npm install --no-audit --no-fund ./groupcache-*.tgz
COPY server.ts ./
# a volume that is mounted here gets this owner
RUN install --directory --owner node /var/cache/shop
ENV NODE_ENV=production
USER node
EXPOSE 8080 4001
# not npm start, because npm would get Kubernetes' SIGTERM instead of the app
CMD ["node", "server.ts"]
