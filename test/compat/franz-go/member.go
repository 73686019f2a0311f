package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var protocols = map[string]kgo.Opt{
	"consumer":           kgo.ServerSideBalancer(),
	"range":              kgo.Balancers(kgo.RangeBalancer()),
	"cooperative-sticky": kgo.Balancers(kgo.CooperativeStickyBalancer()),
}

// memberScenario is the group member of ../consumer-protocol/members.ts. Arguments: GROUP PROTOCOL [OUTPUT_TOPIC]
func memberScenario(w world) facts {
	args := os.Args[3:]
	running := untilInput()
	options := []kgo.Opt{
		w.seeds(), kgo.ClientID("franz"), kgo.ConsumerGroup(args[0]), kgo.ConsumeTopics(args[0]), protocols[args[1]],
		kgo.HeartbeatInterval(200 * time.Millisecond), kgo.MetadataMinAge(200 * time.Millisecond),
		// The test reads the copies with kafkajs, which lacks snappy.
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if len(args) > 2 {
		copyRecords(running, append(options, kgo.TransactionalID(args[0]+"-franz-go"), kgo.DefaultProduceTopic(args[2])))
		return nil
	}
	consumer := must(kgo.NewClient(options...))
	defer consumer.Close()
	for running.Err() == nil {
		consumer.PollFetches(running).EachRecord(printValue)
	}
	return nil
}

// untilInput returns a context that ends when the program reads a line.
func untilInput() context.Context {
	running, leave := context.WithCancel(context.Background())
	go func() {
		bufio.NewScanner(os.Stdin).Scan()
		leave()
	}()
	return running
}

// copyRecords copies each poll in a transaction. The session aborts and rewinds if the group rebalances meanwhile.
func copyRecords(running context.Context, options []kgo.Opt) {
	session := must(kgo.NewGroupTransactSession(options...))
	defer session.Close()
	for running.Err() == nil {
		fetches := session.PollFetches(running)
		if fetches.NumRecords() == 0 {
			continue
		}
		var copies []*kgo.Record
		fetches.EachRecord(func(record *kgo.Record) { copies = append(copies, kgo.SliceRecord(record.Value)) })
		must(0, session.Begin())
		err := session.ProduceSync(context.Background(), copies...).FirstErr()
		if must(session.End(context.Background(), err == nil)) {
			fetches.EachRecord(printValue)
		}
	}
}

func printValue(record *kgo.Record) {
	fmt.Println(string(record.Value))
}
