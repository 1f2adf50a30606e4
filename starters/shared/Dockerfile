FROM node:26-slim AS build
WORKDIR /app
COPY . .
# The files keep the modes of the project and belong to root, but the app runs as another user.
RUN npm ci && npm run build && npm prune --omit=dev && chmod -R a+rX .

FROM node:26-slim
WORKDIR /app
COPY --from=build /app .
ENV NODE_ENV=production PATH=/app/node_modules/.bin:$PATH
USER node
CMD ["node", "build/production.js"]
