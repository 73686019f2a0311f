drop table if exists orders, outbox;
create table orders (id bigint primary key);
create table outbox (id bigint primary key);
