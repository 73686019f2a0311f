FROM node:26-trixie-slim
WORKDIR /app
COPY package.json .
RUN npm install --no-audit --no-fund
COPY orders.js .
USER node
CMD ["node", "orders.js"]
