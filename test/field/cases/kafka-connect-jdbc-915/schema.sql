drop table if exists orders, source_offset;
create table orders (serial bigserial primary key, xid bigint default pg_current_xact_id()::text::bigint, id bigint);
create table source_offset as select 0::bigint as xid, 0::bigint as serial;
-- The transaction of a client that has vanished must not stay open.
alter role current_user set idle_in_transaction_session_timeout = '15s';
