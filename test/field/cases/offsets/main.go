package main

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The application loads batches with COPY, and keeps its offsets in the same transaction. It commits nothing to Kafka.
func main() {
	db := database()
	client := must(kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumerGroup("loader"), kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.AdjustFetchOffsetsFn(func(_ context.Context, assigned map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
			for p := range assigned["orders"] {
				var next int64
				persist(func(c context.Context) error {
					return db.QueryRow(c, "select coalesce(max(next), 0) from positions where part = $1", p).Scan(&next)
				})
				assigned["orders"][p] = kgo.NewOffset().At(next)
			}
			return assigned, nil
		})))
	defer client.CloseAllowingRebalance()
	for ctx.Err() == nil {
		client.PollRecords(ctx, 500).EachPartition(func(p kgo.FetchTopicPartition) {
			if len(p.Records) == 0 {
				return
			}
			persist(func(c context.Context) error {
				return pgx.BeginFunc(c, db, func(tx pgx.Tx) error {
					var next int64
					if _, err := tx.Exec(c, "select pg_advisory_xact_lock($1)", p.Partition); err != nil {
						return err
					}
					if err := tx.QueryRow(c, "select coalesce(max(next), 0) from positions where part = $1", p.Partition).Scan(&next); err != nil {
						return err
					}
					var rows [][]any
					for _, r := range p.Records {
						if o, ok := parse(r.Value); ok && r.Offset >= next {
							rows = append(rows, []any{o.ID, o.Amount})
						}
					}
					if _, err := tx.CopyFrom(c, pgx.Identifier{"results"}, []string{"id", "amount"}, pgx.CopyFromRows(rows)); err != nil {
						return err
					}
					exec := tx.Exec
					if variant == "apart" { // The pool instead of the transaction.
						exec = db.Exec
					}
					_, err := exec(c, "insert into positions values ($1, $2) on conflict (part) do update set next = greatest(positions.next, $2)",
						p.Partition, p.Records[len(p.Records)-1].Offset+1)
					return err
				})
			})
		})
		client.AllowRebalance()
	}
}
