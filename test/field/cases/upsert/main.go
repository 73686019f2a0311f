package main

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The application keeps the latest order of each key. Failed writes are repeated after the rest of the batch, so a version guards the row.
func main() {
	db := database()
	statement := "insert into latest values ($1, $2, $3) on conflict (key) do update set id = $2, version = $3"
	if variant != "stale" {
		statement += " where latest.version < $3"
	}
	batches("view", func(_ *kgo.Client, records []*kgo.Record) {
		for len(records) > 0 {
			var failed []*kgo.Record
			for _, r := range records {
				var o order
				if json.Unmarshal(r.Value, &o) != nil || o.ID <= 0 || len(r.Key) == 0 || len(r.Key) > 255 {
					continue
				}
				if attempt(func(c context.Context) error {
					version := r.Timestamp.UnixMilli()*1e6 + r.Offset%1e6 // The offset alone goes back when a key moves to another partition.
					_, err := db.Exec(c, statement, r.Key, o.ID, version)
					return err
				}) != nil {
					failed = append(failed, r)
				}
			}
			if records = failed; len(failed) > 0 && !sleep(ctx, time.Second) {
				os.Exit(0)
			}
		}
	})
}
