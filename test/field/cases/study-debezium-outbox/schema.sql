select pg_terminate_backend(active_pid, 5000) from pg_replication_slots where active;
select pg_drop_replication_slot(slot_name) from pg_replication_slots;
drop publication if exists dbz_publication;
drop table if exists outbox;
create table outbox (
  id uuid primary key,
  aggregatetype varchar(255) not null,
  aggregateid varchar(255) not null,
  type varchar(255) not null,
  payload jsonb
);
