// Appends each order to a file, in one worker for each partition. It pauses a partition whose worker's buffer is full.
// The sizes of a poll and of a buffer are Centrifugo's. A millisecond of sleep stands for its publication.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const topic = "orders"

type worker struct {
	buffer chan []*kgo.Record
	stop   func()
}

func startWorker(client *kgo.Client, partition int32, invoices *os.File) worker {
	buffer, done := make(chan []*kgo.Record, 8), make(chan struct{})
	running, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(done)
		for orders := range buffer {
			for i := 0; i < len(orders) && running.Err() == nil; i++ {
				time.Sleep(time.Millisecond)
				if _, err := fmt.Fprintf(invoices, "%s\n", orders[i].Value); err != nil {
					log.Fatal(err)
				}
				client.MarkCommitRecords(orders[i])
			}
			client.ResumeFetchPartitions(map[string][]int32{topic: {partition}})
		}
	}()
	return worker{buffer, func() { cancel(); close(buffer); <-done }}
}

func main() {
	running, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	invoices, err := os.OpenFile("invoices.log", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	workers := map[int32]worker{}
	stopWorkers := func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
		for _, partition := range partitions[topic] {
			if each, exists := workers[partition]; exists {
				each.stop()
				delete(workers, partition)
			}
		}
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumeTopics(topic),
		kgo.ConsumerGroup("billing"),
		kgo.AutoCommitMarks(),
		kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, client *kgo.Client, partitions map[string][]int32) {
			for _, partition := range partitions[topic] {
				workers[partition] = startWorker(client, partition, invoices)
			}
		}),
		kgo.OnPartitionsLost(stopWorkers),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
			stopWorkers(ctx, client, partitions)
			if err := client.CommitMarkedOffsets(ctx); err != nil {
				log.Print(err)
			}
		}),
	)
	if err != nil {
		log.Fatal(err)
	}
	defer client.CloseAllowingRebalance()

	for running.Err() == nil {
		fetches := client.PollRecords(running, 100)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		polled := map[int32][]*kgo.Record{}
		fetches.EachRecord(func(order *kgo.Record) { polled[order.Partition] = append(polled[order.Partition], order) })
		for partition, orders := range polled {
			buffer := workers[partition].buffer
			select {
			case buffer <- orders:
			default:
				paused := map[string][]int32{topic: {partition}}
				client.PauseFetchPartitions(paused)
				if os.Getenv("VARIANT") == "fixed" {
					client.SetOffsets(map[string]map[int32]kgo.EpochOffset{topic: {partition: {Epoch: -1, Offset: orders[0].Offset}}})
				}
				// The worker may have emptied its buffer before the pause.
				if len(buffer) < cap(buffer) {
					client.ResumeFetchPartitions(paused)
				}
			}
		}
		client.AllowRebalance()
	}
}
