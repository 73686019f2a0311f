package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"log"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	cycleInterval   = 2 * time.Second
	cycleTimeout    = time.Minute
	recordsPerCycle = 300
)

// runChurn creates, uses and discards a topic, a producer, a group and some connections in each cycle, until it is killed.
// It prints one line per cycle, with the error if there was one.
func runChurn(o options) {
	admin := newAdmin(o)
	for cycle, ticks := 0, time.Tick(cycleInterval); ; cycle++ {
		result := map[string]string{}
		if err := runCycle(o, admin, cycle); err != nil {
			log.Printf("Cycle %d failed: %v", cycle, err)
			result["error"] = err.Error()
		}
		printResult(result)
		<-ticks
	}
}

// runCycle takes its variant from the bits of the cycle's number, so that every combination occurs.
func runCycle(o options, admin *kadm.Client, cycle int) error {
	ctx, cancel := context.WithTimeout(context.Background(), cycleTimeout)
	defer cancel()
	isTransactional, isClassic, fsyncs, deletesGroup := cycle&1 != 0, cycle&2 != 0, cycle&4 != 0, cycle&8 != 0
	name := fmt.Sprintf("churn-%d", cycle)
	configs := map[string]*string{}
	if fsyncs {
		configs["flush.messages"] = kadm.StringPtr("1")
	}
	if _, err := admin.CreateTopic(ctx, 3, 3, configs, name); err != nil {
		return fmt.Errorf("create the topic: %w", err)
	}
	if err := produceOnce(ctx, o, name, isTransactional); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	if err := consumeOnce(ctx, o, name, isClassic); err != nil {
		return fmt.Errorf("consume: %w", err)
	}
	abandonConnections(o)
	if deletesGroup {
		if _, err := admin.DeleteGroup(ctx, name); err != nil {
			return fmt.Errorf("delete the group: %w", err)
		}
	}
	if _, err := admin.DeleteTopic(ctx, name); err != nil {
		return fmt.Errorf("delete the topic: %w", err)
	}
	return nil
}

// produceOnce also writes to the permanent topic, whose partitions thus see a new producer id in each cycle.
func produceOnce(ctx context.Context, o options, name string, isTransactional bool) error {
	opts := []kgo.Opt{kgo.ClientID(name), kgo.UnknownTopicRetries(-1), kgo.ProducerBatchCompression(kgo.NoCompression())}
	if isTransactional {
		opts = append(opts, kgo.TransactionalID(name))
	}
	producer := newClient(o, opts...)
	defer producer.Close()
	if isTransactional {
		if err := producer.BeginTransaction(); err != nil {
			return err
		}
	}
	var records []*kgo.Record
	for index := range uint64(recordsPerCycle) {
		for _, topic := range []string{name, o.Topic} {
			records = append(records, &kgo.Record{Topic: topic, Key: binary.BigEndian.AppendUint64(nil, index), Value: value})
		}
	}
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil || !isTransactional {
		return err
	}
	return producer.EndTransaction(ctx, kgo.TryCommit)
}

func consumeOnce(ctx context.Context, o options, name string, isClassic bool) error {
	opts := []kgo.Opt{kgo.ClientID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
	if !isClassic {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	consumer := newClient(o, opts...)
	defer consumer.Close()
	for count := 0; count < recordsPerCycle; {
		count += consumer.PollFetches(ctx).NumRecords()
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return consumer.CommitUncommittedOffsets(ctx)
}

// abandonConnections resets one connection to each broker in the middle of a request.
func abandonConnections(o options) {
	for _, broker := range o.Brokers {
		connection, err := net.Dial("tcp", broker)
		check(err, "connect")
		_, err = connection.Write([]byte{0, 0, 1, 0, 0, 18})
		check(err, "write a part of a request")
		check(connection.(*net.TCPConn).SetLinger(0), "ask for a reset")
		connection.Close()
	}
}
