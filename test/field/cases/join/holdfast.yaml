processes:
  join:
    command: [software/program, join]
  shop:
    command: [software/program, shop]
    driver: true
service: true
dependency: [DATABASE_URL]
reset: psql -qf schema.sql
topic: [orders:3, payments:3, shipments:3]
accepted: stdout:paid (\d+)
expect: [topic:shipments]
