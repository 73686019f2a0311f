package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	map[string]func(){"join": join, "shop": shop}[os.Args[1]]()
}

// join ships an order when it and its payment have both come. The halves wait in a table, written by pipelined batches.
func join() {
	db := database()
	memory := map[int64]int{}
	batches("shipping", func(client *kgo.Client, records []*kgo.Record) {
		var ready []int64
		persist(func(c context.Context) error {
			ready = nil
			var batch pgx.Batch
			for _, r := range records {
				var o order
				if json.Unmarshal(r.Value, &o) != nil || o.ID <= 0 {
					continue
				}
				side := map[string]int{"orders": 1, "payments": 2}[r.Topic]
				if variant == "memory" {
					if memory[o.ID] |= side; memory[o.ID] == 3 {
						ready = append(ready, o.ID)
					}
					continue
				}
				batch.Queue("insert into halves values ($1, $2) on conflict (id) do update set sides = halves.sides | $2 returning sides", o.ID, side).
					QueryRow(func(row pgx.Row) error {
						err := row.Scan(&side)
						if side == 3 {
							ready = append(ready, o.ID)
						}
						return err
					})
			}
			if batch.Len() == 0 {
				return nil
			}
			return db.SendBatch(c, &batch).Close()
		})
		check(client.ProduceSync(ctx, events("shipments", ready...)...).FirstErr())
	}, kgo.ConsumeTopics("orders", "payments"))
}

// shop is the input of join: an order, and its payment a second later.
func shop() {
	client := must(kgo.NewClient(kgo.SeedBrokers(brokers...)))
	for next := time.Now().UnixMicro(); sleep(ctx, 100*time.Millisecond); next++ {
		go func(id int64) {
			if client.ProduceSync(ctx, events("orders", id)...).FirstErr() == nil && sleep(ctx, time.Second) &&
				client.ProduceSync(ctx, events("payments", id)...).FirstErr() == nil {
				fmt.Println("paid", id)
			}
		}(next)
	}
}
