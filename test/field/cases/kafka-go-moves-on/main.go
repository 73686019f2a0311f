// Inserts a row for each order. If that fails, it does not commit, waits, and expects to fetch the same record again.
package main

import (
	"context"
	"database/sql"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	_ "github.com/lib/pq"
	"github.com/segmentio/kafka-go"
)

func main() {
	running, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	database, err := sql.Open("postgres", os.Getenv("DATABASE_URL")+"?sslmode=disable")
	if err != nil {
		log.Fatal(err)
	}
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ","),
		GroupID: "warehouse",
		Topic:   "orders",
		MaxWait: time.Second,
	})
	defer reader.Close()

	store := func(order kafka.Message) bool {
		_, err := database.Exec("insert into orders values (($1::json ->> 'id')::bigint)", string(order.Value))
		if err != nil {
			log.Print(err)
			time.Sleep(time.Second)
		}
		return err == nil
	}
	for running.Err() == nil {
		order, err := reader.FetchMessage(running)
		if err != nil {
			log.Print(err)
			continue
		}
		isStored := store(order)
		for os.Getenv("VARIANT") == "fixed" && !isStored && running.Err() == nil {
			isStored = store(order)
		}
		if !isStored {
			continue
		}
		if err := reader.CommitMessages(running, order); err != nil {
			log.Print(err)
		}
	}
}
