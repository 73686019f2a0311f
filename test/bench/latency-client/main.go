// Measures end-to-end latency under an open-loop load, and prints its percentiles as JSON.
//
// The producer sends at a fixed rate, whether or not the brokers keep up. A record's latency runs from the time it was
// due until the consumer has it. Kafka's own tools count from the time of sending, which hides a stall from all the
// records that it held back (coordinated omission).
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"log"
	"math"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// How much longer than its load the program may run.
const timeout = 2 * time.Minute

var (
	bootstrap   = flag.String("bootstrap-server", "", "the address of a broker")
	topic       = flag.String("topic", "", "an empty topic")
	partitions  = flag.Int("partitions", 0, "the topic's number of partitions")
	rate        = flag.Int("rate", 0, "records per second")
	recordBytes = flag.Int("record-size", 0, "bytes per value")
	unmeasured  = flag.Duration("unmeasured", 0, "how long the load runs before the measured interval")
	measured    = flag.Duration("measured", 0, "the measured interval")
)

// A schedule gives the time at which each record is due. The key of a record is its index in the schedule.
type schedule struct {
	start         time.Time
	count         int
	firstMeasured int
}

func (s schedule) due(index int) time.Time {
	return s.start.Add(time.Duration(index) * time.Second / time.Duration(*rate))
}

func main() {
	flag.Parse()
	time.AfterFunc(*unmeasured+*measured+timeout, func() {
		log.Fatalf("The consumer still lacks records %v after the load should have ended", timeout)
	})
	// The producer is idempotent and uses acks=all, which are franz-go's defaults.
	producer := newClient(
		kgo.DefaultProduceTopic(*topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(5*time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(math.MaxInt32),
	)
	consumer := newClient(kgo.ConsumeTopics(*topic), kgo.FetchMaxWait(500*time.Millisecond))
	connect(producer, consumer)

	s := schedule{
		start:         time.Now(),
		count:         int((*unmeasured + *measured).Seconds()) * *rate,
		firstMeasured: int(unmeasured.Seconds()) * *rate,
	}
	go produce(producer, s)
	latencies := consume(consumer, s)[s.firstMeasured:]
	slices.Sort(latencies)
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"p50Ms":   quantileMs(latencies, 0.5),
		"p99Ms":   quantileMs(latencies, 0.99),
		"p9999Ms": quantileMs(latencies, 0.9999),
	}), "print the result")
}

// connect passes one record through every partition, so that the load does not begin while the clients still look for
// the leaders.
func connect(producer, consumer *kgo.Client) {
	for partition := range *partitions {
		producer.Produce(context.Background(), &kgo.Record{Partition: int32(partition)}, checkAck)
	}
	for received := 0; received < *partitions; {
		received += poll(consumer).NumRecords()
	}
}

func produce(producer *kgo.Client, s schedule) {
	value := make([]byte, *recordBytes)
	for index := range s.count {
		time.Sleep(time.Until(s.due(index)))
		key := binary.BigEndian.AppendUint64(nil, uint64(index))
		record := &kgo.Record{Partition: int32(index % *partitions), Key: key, Value: value}
		producer.Produce(context.Background(), record, checkAck)
	}
}

// consume returns the latency of each record of the schedule, once all of them have arrived.
func consume(consumer *kgo.Client, s schedule) []time.Duration {
	latencies := make([]time.Duration, s.count)
	for received := 0; received < s.count; {
		fetches := poll(consumer)
		now := time.Now()
		fetches.EachRecord(func(record *kgo.Record) {
			index := int(binary.BigEndian.Uint64(record.Key))
			if latencies[index] != 0 {
				log.Fatalf("Record %d was delivered twice", index)
			}
			latencies[index] = now.Sub(s.due(index))
			received++
		})
	}
	return latencies
}

func quantileMs(sorted []time.Duration, quantile float64) float64 {
	rank := int(math.Ceil(quantile * float64(len(sorted))))
	return float64(sorted[rank-1].Microseconds()) / 1000
}

func newClient(options ...kgo.Opt) *kgo.Client {
	common := []kgo.Opt{kgo.SeedBrokers(*bootstrap), kgo.MetadataMinAge(500 * time.Millisecond), kgo.DisableClientMetrics()}
	client, err := kgo.NewClient(append(common, options...)...)
	check(err, "create a client")
	return client
}

func poll(consumer *kgo.Client) kgo.Fetches {
	fetches := consumer.PollFetches(context.Background())
	if err := fetches.Err(); err != nil {
		log.Printf("Failed to fetch, and will retry: %v", err)
	}
	return fetches
}

func checkAck(_ *kgo.Record, err error) {
	check(err, "produce")
}

func check(err error, action string) {
	if err != nil {
		log.Fatalf("Failed to %s: %v", action, err)
	}
}
