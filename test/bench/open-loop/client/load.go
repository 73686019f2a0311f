package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// runLoad produces at a fixed rate, whether or not the brokers keep up. The key of a record is its index in the schedule.
// It prints "start" when the measured interval begins, so that the caller can read the brokers' CPU time, and then its result.
func runLoad(o options) {
	s := newSchedule(o)
	if !o.AckOnly {
		startConsumer(o, func(record *kgo.Record, now time.Time) { s.deliver(indexOf(record), now) })
	}
	var counts traffic
	producer := newProducer(o, &counts)
	_, _, err := producer.ProducerID(context.Background())
	check(err, "get a producer id")

	s.start = time.Now()
	go produce(o, producer, s, &counts)
	time.Sleep(time.Until(s.due(s.firstMeasured)))
	counts.take()
	fmt.Println("start")
	result := s.await(time.Duration(o.DrainSeconds * float64(time.Second)))
	maps.Copy(result, counts.take())
	printResult(result)
}

// startConsumer first passes one record without a key through every partition, so that the load does not
// begin while the brokers still create logs.
func startConsumer(o options, receive func(*kgo.Record, time.Time)) {
	defer exitAfterTimeout("the topic to be ready").Stop()
	writeToPartitions(o, 0, o.Partitions)
	var allPrimed sync.WaitGroup
	allPrimed.Add(int(o.Partitions))
	primed := make([]sync.Once, o.Partitions)
	go consume(o, func(record *kgo.Record, now time.Time) {
		if !bytes.Equal(record.Value, value) {
			return
		}
		if record.Key == nil {
			primed[record.Partition].Do(allPrimed.Done)
		} else {
			receive(record, now)
		}
	})
	allPrimed.Wait()
	awaitFullISR(o)
}

func consume(o options, receive func(*kgo.Record, time.Time)) {
	isolation := kgo.ReadUncommitted()
	if o.CommitIntervalMs > 0 {
		isolation = kgo.ReadCommitted()
	}
	consumer := newClient(o, kgo.ConsumeTopics(o.Topic), kgo.FetchIsolationLevel(isolation), kgo.FetchMaxWait(500*time.Millisecond))
	for {
		fetches := consumer.PollFetches(context.Background())
		now := time.Now()
		if err := fetches.Err(); err != nil {
			log.Printf("Failed to fetch: %v", err)
		}
		fetches.EachRecord(func(record *kgo.Record) { receive(record, now) })
	}
}

// The producer is idempotent and uses acks=all, which are franz-go's defaults.
func newProducer(o options, counts *traffic, extra ...kgo.Opt) *kgo.Client {
	opts := []kgo.Opt{
		kgo.DefaultProduceTopic(o.Topic),
		kgo.ProducerLinger(5 * time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(math.MaxInt32),
		kgo.WithHooks(counts),
	}
	if o.CommitIntervalMs > 0 {
		opts = append(opts, kgo.TransactionalID(o.Topic))
	}
	return newClient(o, append(opts, extra...)...)
}

func produce(o options, producer *kgo.Client, s *schedule, counts *traffic) {
	ctx := context.Background()
	var firstError sync.Once
	onAck := func(record *kgo.Record, err error) {
		if err != nil {
			firstError.Do(func() { log.Printf("Failed to produce: %v", err) })
		} else if o.AckOnly && o.CommitIntervalMs == 0 {
			s.deliver(indexOf(record), time.Now())
		}
	}
	next := 0
	sendUntil := func(end time.Time) {
		for ; next < s.count && s.due(next).Before(end); next++ {
			time.Sleep(time.Until(s.due(next)))
			producer.Produce(ctx, &kgo.Record{Key: binary.BigEndian.AppendUint64(nil, uint64(next)), Value: value}, onAck)
		}
	}
	if o.CommitIntervalMs == 0 {
		sendUntil(s.due(s.count))
		return
	}
	// Records that become due during a commit wait for the next transaction, and that wait is part of their latency.
	interval := time.Duration(o.CommitIntervalMs) * time.Millisecond
	for lastCommit := s.start; next < s.count; counts.commits.Add(1) {
		check(producer.BeginTransaction(), "begin a transaction")
		lastCommit = lastCommit.Add(max(interval, time.Since(lastCommit)))
		first := next
		sendUntil(lastCommit)
		check(producer.Flush(ctx), "flush a transaction")
		check(producer.EndTransaction(ctx, kgo.TryCommit), "commit a transaction")
		for index := first; o.AckOnly && index < next; index++ {
			s.deliver(index, time.Now())
		}
	}
}

func indexOf(record *kgo.Record) int {
	return int(binary.BigEndian.Uint64(record.Key))
}

// traffic counts acknowledged records and batches, Produce requests and commits through franz-go's hooks.
type traffic struct{ records, batches, requests, commits atomic.Int64 }

// take returns the counts since the previous call.
func (t *traffic) take() map[string]any {
	return map[string]any{
		"ackedRecords": t.records.Swap(0),
		"batches":      t.batches.Swap(0),
		"requests":     t.requests.Swap(0),
		"commits":      t.commits.Swap(0),
	}
}

func (t *traffic) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.ProduceBatchMetrics) {
	t.records.Add(int64(batch.NumRecords))
	t.batches.Add(1)
}

func (t *traffic) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, _ kgo.BrokerE2E) {
	if key == kmsg.Produce.Int16() {
		t.requests.Add(1)
	}
}
