package main

import (
	"context"
	"errors"
	"log"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Partitions are added in steps. If Kafka creates thousands at once on a small machine, its followers drop out of the ISR.
const partitionsPerStep = 500

// prepareTopic creates the topic, or gives an existing one the requested configs and number of partitions.
func prepareTopic(o options) {
	ctx, admin := context.Background(), newAdmin(o)
	count := min(o.Partitions, partitionsPerStep)
	if _, err := admin.CreateTopic(ctx, count, 3, o.Configs, o.Topic); errors.Is(err, kerr.TopicAlreadyExists) {
		setConfigs(o, admin)
		count = int32(len(partitionsOf(o, admin)))
		// The first write under a new flush policy also fsyncs the earlier records. Keep that out of the load.
		writeToPartitions(o, 0, count)
	} else {
		check(err, "create the topic")
	}
	for count < o.Partitions {
		first := count
		count = min(o.Partitions, count+partitionsPerStep)
		responses, err := admin.UpdatePartitions(ctx, int(count), o.Topic)
		check(errors.Join(err, responses.Error()), "add partitions")
		writeToPartitions(o, first, count)
	}
}

func deleteTopic(o options) {
	_, err := newAdmin(o).DeleteTopic(context.Background(), o.Topic)
	check(err, "delete the topic")
}

func setConfigs(o options, admin *kadm.Client) {
	var changes []kadm.AlterConfig
	for name, value := range o.Configs {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: value})
	}
	responses, err := admin.AlterTopicConfigs(context.Background(), changes, o.Topic)
	check(err, "set the topic's configs")
	check(responses[0].Err, "set the topic's configs")
}

// writeToPartitions writes one record without a key to each partition in [first, end).
func writeToPartitions(o options, first, end int32) {
	defer exitAfterTimeout("the first records of the partitions").Stop()
	for {
		client := newClient(o, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
		var records []*kgo.Record
		for partition := first; partition < end; partition++ {
			records = append(records, &kgo.Record{Topic: o.Topic, Partition: partition, Value: value})
		}
		err := client.ProduceSync(context.Background(), records...).FirstErr()
		client.Close()
		if err == nil {
			return
		}
		// The client's metadata may have come from a broker that did not know the new partitions yet.
		log.Printf("Retrying the first records: %v", err)
		time.Sleep(pollInterval)
	}
}

// awaitFullISR keeps a system from starting a load with fewer replicas to wait for than the others.
func awaitFullISR(o options) {
	admin := newAdmin(o)
	defer admin.Close()
	for slices.ContainsFunc(partitionsOf(o, admin), func(p kadm.PartitionDetail) bool { return len(p.ISR) < len(p.Replicas) }) {
		time.Sleep(pollInterval)
	}
}

func partitionsOf(o options, admin *kadm.Client) []kadm.PartitionDetail {
	topics, err := admin.ListTopics(context.Background(), o.Topic)
	check(errors.Join(err, topics.Error()), "describe the topic")
	return topics[o.Topic].Partitions.Sorted()
}

func newAdmin(o options) *kadm.Client {
	admin := kadm.NewClient(newClient(o))
	admin.SetTimeoutMillis(int32(setupTimeout.Milliseconds()))
	return admin
}
