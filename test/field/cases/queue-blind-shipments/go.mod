module app

go 1.27

require (
	github.com/jackc/pgx/v5 v5.14.1
	github.com/twmb/franz-go v1.22.6
)
