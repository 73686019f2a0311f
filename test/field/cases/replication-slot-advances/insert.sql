insert into orders values (%s) on conflict do nothing
