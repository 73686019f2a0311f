// What the Go applications share. VARIANT names the one mistake that an application makes, or is "correct".
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/IBM/sarama"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	variant = os.Getenv("VARIANT")
	brokers = strings.Split(os.Getenv("KAFKA_BROKERS"), ",")
	web     = &http.Client{Timeout: 5 * time.Second}
	ctx, _  = signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
)

type order struct {
	ID     int64 `json:"id"`
	Amount int64 `json:"amount"`
}

func parse(value []byte) (o order, ok bool) {
	if err := json.Unmarshal(value, &o); err != nil || o.ID <= 0 {
		log.Println("ignoring an invalid record")
		return o, false
	}
	return o, true
}

// events returns a record for each order.
func events(topic string, ids ...int64) (records []*kgo.Record) {
	for _, id := range ids {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(fmt.Sprint(id)), Value: must(json.Marshal(order{id, 25}))})
	}
	return records
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](v T, err error) T { check(err); return v }

// sleep waits for d, and returns false if c ends first.
func sleep(c context.Context, d time.Duration) bool {
	select {
	case <-c.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// attempt calls f with a timeout, and logs its error.
func attempt(f func(context.Context) error) error {
	c, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	err := f(c)
	if err != nil {
		log.Println(err)
	}
	return err
}

// persist repeats f until it succeeds. At shutdown it exits, so that nothing more is committed.
func persist(f func(context.Context) error) {
	for wait := 100 * time.Millisecond; attempt(f) != nil; wait = min(2*wait, 5*time.Second) {
		if !sleep(ctx, wait) {
			os.Exit(0)
		}
	}
}

func database() *pgxpool.Pool { return must(pgxpool.New(ctx, os.Getenv("DATABASE_URL"))) }

// post sends an order to the partner.
func post(o order) error {
	req := must(http.NewRequest("POST", os.Getenv("PARTNER_URL"), strings.NewReader(string(must(json.Marshal(o))))))
	req.Header.Set("Idempotency-Key", fmt.Sprint(o.ID))
	res, err := web.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	io.Copy(io.Discard, res.Body)
	if res.StatusCode/100 != 2 {
		return fmt.Errorf("status %d", res.StatusCode)
	}
	// Only the truth reads this file.
	delivered := must(os.OpenFile("delivered.log", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644))
	defer delivered.Close()
	fmt.Fprintln(delivered, o.ID)
	return nil
}

// batches polls with franz-go, and commits after handle has returned.
func batches(group string, handle func(*kgo.Client, []*kgo.Record), options ...kgo.Opt) {
	client := must(kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(brokers...), kgo.ConsumerGroup(group),
		kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll()}, options...)...))
	defer client.CloseAllowingRebalance()
	for ctx.Err() == nil {
		if records := client.PollRecords(ctx, 500).Records(); len(records) > 0 {
			handle(client, records)
			attempt(func(c context.Context) error { return client.CommitRecords(c, records...) })
		}
		client.AllowRebalance()
	}
}

type claimer func(sarama.ConsumerGroupSession, sarama.ConsumerGroupClaim) error

func (claimer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (claimer) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (f claimer) ConsumeClaim(s sarama.ConsumerGroupSession, c sarama.ConsumerGroupClaim) error {
	return f(s, c)
}

func saramaConfig() *sarama.Config {
	c := sarama.NewConfig()
	c.Version = sarama.V3_6_0_0
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Return.Successes = true
	return c
}

// claims consumes with sarama until shutdown, and calls f for each assigned partition.
func claims(group string, topics []string, f claimer) {
	g := must(sarama.NewConsumerGroup(brokers, group, saramaConfig()))
	defer g.Close()
	for ctx.Err() == nil {
		if err := g.Consume(ctx, topics, f); err != nil {
			log.Println(err)
			sleep(ctx, time.Second)
		}
	}
}
