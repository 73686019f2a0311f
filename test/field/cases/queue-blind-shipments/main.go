// Books a shipment in PostgreSQL for each job. A job is acknowledged once its row is stored.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"
)

type job struct {
	ID int64 `json:"id"`
}

func book(db *pgxpool.Pool, id int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_, err := db.Exec(ctx, "insert into shipments values ($1) on conflict do nothing", id)
	return err
}

func handle(ctx context.Context, db *pgxpool.Pool, record *kgo.Record) {
	if ctx.Err() != nil {
		record.Ack(kgo.AckRelease)
		return
	}
	var j job
	if json.Unmarshal(record.Value, &j) != nil || j.ID <= 0 {
		log.Printf("Rejecting the record at %d@%d", record.Partition, record.Offset)
		record.Ack(kgo.AckReject)
		return
	}
	if err := book(db, j.ID); err != nil {
		log.Printf("Failed to book shipment %d, will retry: %v", j.ID, err)
		return
	}
	record.Ack(kgo.AckAccept)
}

// A job whose acknowledgement fails is delivered again.
func flush(client *kgo.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := client.FlushAcks(ctx); err != nil {
		log.Printf("Failed to acknowledge: %v", err)
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	config, err := pgxpool.ParseConfig(os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatalf("DATABASE_URL is invalid: %v", err)
	}
	config.ConnConfig.ConnectTimeout = 5 * time.Second
	db, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		log.Fatalf("Failed to create the pool: %v", err)
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ShareGroup("workers"),
		kgo.ConsumeTopics("jobs"),
		kgo.ShareMaxRecords(50),
		kgo.ShareMaxRecordsStrict(),
		kgo.FetchMaxWait(500*time.Millisecond),
	)
	if err != nil {
		log.Fatalf("Failed to create the client: %v", err)
	}
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) {
			if ctx.Err() == nil {
				log.Printf("Failed to poll: %v", err)
			}
		})
		for record := range fetches.RecordsAll() {
			handle(ctx, db, record)
		}
		flush(client)
	}
}
