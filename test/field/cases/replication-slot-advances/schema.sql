select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name = 'relay';
drop table if exists orders;
create table orders (id bigint primary key);
select pg_create_logical_replication_slot('relay', 'test_decoding');
