with stored as (insert into orders values (%s) on conflict do nothing returning id)
insert into outbox select id from stored
