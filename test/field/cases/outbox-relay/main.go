package main

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/segmentio/kafka-go"
)

func main() {
	map[string]func(){"api": api, "relay": relay}[os.Args[1]]()
}

// api stores an order and its outbox row in one transaction.
func api() {
	db, publish := database(), writer()
	server := &http.Server{Addr: os.Args[2], Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var o order
		if json.NewDecoder(r.Body).Decode(&o) != nil || o.ID <= 0 {
			w.WriteHeader(400)
			return
		}
		if attempt(func(c context.Context) error {
			err := pgx.BeginFunc(c, db, func(tx pgx.Tx) error {
				_, err := tx.Exec(c, "insert into results values ($1, $2)", o.ID, o.Amount)
				if err == nil && variant != "dual" {
					_, err = tx.Exec(c, "insert into outbox (id) values ($1)", o.ID)
				}
				return err
			})
			if err == nil && variant == "dual" { // If this fails, the caller gets 500, but the order stays, without an event.
				return publish(c, o.ID)
			}
			return err
		}) != nil {
			w.WriteHeader(500)
		}
	})}
	go server.ListenAndServe()
	<-ctx.Done()
	attempt(server.Shutdown)
}

// relay publishes the outbox.
func relay() {
	db, publish := database(), writer()
	query := "select seq, id from outbox where not sent order by seq limit 500"
	if variant == "cursor" { // A transaction that commits late is passed over.
		query = "select seq, id from outbox where seq > (select coalesce(max(seq), 0) from outbox where sent) order by seq limit 500"
	}
	for sleep(ctx, 200*time.Millisecond) {
		attempt(func(c context.Context) error {
			var seq, id int64
			var seqs, ids []int64
			rows, _ := db.Query(c, query)
			if _, err := pgx.ForEachRow(rows, []any{&seq, &id}, func() error {
				seqs, ids = append(seqs, seq), append(ids, id)
				return nil
			}); err != nil || len(ids) == 0 {
				return err
			}
			if err := publish(c, ids...); err != nil {
				return err
			}
			_, err := db.Exec(c, "update outbox set sent = true where seq = any($1)", seqs)
			return err
		})
	}
}

// writer returns a function that publishes orders with kafka-go.
func writer() func(context.Context, ...int64) error {
	w := &kafka.Writer{Addr: kafka.TCP(brokers...), Topic: "orders", RequiredAcks: kafka.RequireAll, Balancer: &kafka.Hash{}, BatchTimeout: 10 * time.Millisecond}
	return func(c context.Context, ids ...int64) error {
		var messages []kafka.Message
		for _, r := range events("", ids...) {
			messages = append(messages, kafka.Message{Key: r.Key, Value: r.Value})
		}
		return w.WriteMessages(c, messages...)
	}
}
