command: [software/bin/python, app.py]
topic: [in:3, enriched:3, dead-letters:1]
feed: topic:in
expect: topic:enriched # Each event has a known metric, so each must be billed.
dependency: [DATABASE_URL]
reset: psql -c "drop table if exists billable_metrics; create table billable_metrics as select 'api_calls' as code, 'count' as aggregation"
