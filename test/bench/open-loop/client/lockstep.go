package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// runLockstep sends requests whose shape does not depend on the brokers' speed. In each step, every leader gets one
// Produce request with a batch of one record for each of its partitions, and the step ends when the consumer has them all.
// Each line of stdin is a number of steps to run.
func runLockstep(o options) {
	ctx := context.Background()
	var unconsumed sync.WaitGroup
	startConsumer(o, func(*kgo.Record, time.Time) { unconsumed.Done() })
	var counts traffic
	producer := newProducer(o, &counts, kgo.ManualFlushing(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	key := make([]byte, 8)
	onAck := func(_ *kgo.Record, err error) { check(err, "produce") }
	for {
		var steps int
		if _, err := fmt.Scan(&steps); err != nil {
			return
		}
		for range steps {
			timeout := exitAfterTimeout("a step to end")
			unconsumed.Add(int(o.Partitions))
			for partition := range o.Partitions {
				producer.Produce(ctx, &kgo.Record{Partition: partition, Key: key, Value: value}, onAck)
			}
			check(producer.Flush(ctx), "flush")
			unconsumed.Wait()
			timeout.Stop()
		}
		printResult(counts.take())
	}
}
