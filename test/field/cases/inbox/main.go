package main

import (
	"context"
	"log"
	"time"

	"github.com/segmentio/kafka-go"
)

// The application books each order once, by an inbox table. It backs off from 1 s to 30 s.
func main() {
	db := database()
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, GroupID: "ledger", Topic: "orders", CommitInterval: time.Second, MaxWait: time.Second})
	defer reader.Close()
	for ctx.Err() == nil {
		m, err := reader.FetchMessage(ctx)
		if err != nil {
			log.Println(err)
			continue
		}
		o, ok := parse(m.Value)
		book := func(c context.Context) error {
			tx, err := db.Begin(c)
			if err != nil {
				return err
			}
			defer tx.Rollback(c)
			if tag, err := tx.Exec(c, "insert into inbox values ($1) on conflict do nothing", o.ID); err != nil || tag.RowsAffected() == 0 {
				return err
			}
			if _, err := tx.Exec(c, "insert into results values ($1, $2)", o.ID, o.Amount); err != nil {
				return err
			}
			if err := tx.Commit(c); variant != "commit" {
				return err
			}
			return nil
		}
		for tries, wait := 1, time.Second; ok && attempt(book) != nil; tries, wait = tries+1, min(2*wait, 30*time.Second) {
			if variant == "bounded" && tries == 5 { // After 15 s.
				log.Println("giving up")
				break
			}
			if !sleep(ctx, wait) {
				return
			}
		}
		reader.CommitMessages(ctx, m)
	}
}
