compose: compose.yaml
feed: http://127.0.0.1:8080/orders
expect: exec:docker compose exec -T db psql -U postgres -Atc "select id from orders"
