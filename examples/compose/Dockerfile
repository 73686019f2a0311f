FROM node:26-bookworm-slim
WORKDIR /app
COPY package.json .
RUN npm install --no-audit --no-fund
COPY orders.js .
USER node
CMD ["node", "orders.js"]
