FROM node:26-trixie-slim
WORKDIR /app
RUN npm install --no-audit --no-fund pg@8.23.1
COPY api.js api.mjs
USER node
CMD ["node", "api.mjs"]
