// Queues a row for each record, and commits once the next step has written them.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BROKERS"), ",")...), kgo.ConsumerGroup("etl"),
		kgo.ConsumeTopics("in"), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll())
	if err != nil {
		log.Fatal(err)
	}
	defer client.CloseAllowingRebalance()
	done, _ := os.OpenFile("done.txt", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	rows, unwritten := make(chan []int64, 10_000), sync.WaitGroup{}
	go func() { // The next step
		for row := range rows {
			fmt.Fprintln(done, row[0])
			unwritten.Done()
		}
	}()
	template := make([]int64, 0, 10)
	for ctx.Err() == nil {
		records := client.PollFetches(ctx).Records()
		for _, record := range records {
			var event struct{ ID int64 }
			if json.Unmarshal(record.Value, &event) != nil || event.ID == 0 {
				continue
			}
			row := append(template, event.ID)
			if os.Getenv("VARIANT") == "fixed" {
				row = slices.Clone(row)
			}
			unwritten.Add(1)
			rows <- row
		}
		unwritten.Wait()
		if err := client.CommitRecords(context.Background(), records...); err != nil {
			log.Print(err)
		}
		client.AllowRebalance()
	}
}
