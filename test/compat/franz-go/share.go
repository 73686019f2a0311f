package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// shareScenario is the share consumer of ../share/workers.ts. Argument: GROUP
func shareScenario(w world) facts {
	group := os.Args[3]
	running := untilInput()
	// The results of the current poll's acknowledgements. A partition may have several.
	var mutex sync.Mutex
	succeeded := map[int32]bool{}
	onResults := func(_ *kgo.Client, results kgo.ShareAckResults) {
		mutex.Lock()
		defer mutex.Unlock()
		for _, result := range results {
			earlier, hasEarlier := succeeded[result.Partition]
			succeeded[result.Partition] = result.Err == nil && (earlier || !hasEarlier)
			if result.Err != nil {
				fmt.Println("error", result.Err)
			}
		}
	}
	consumer := w.newClient(kgo.ShareGroup(group), kgo.ConsumeTopics(group), kgo.ShareAckCallback(onResults),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.MetadataMinAge(200*time.Millisecond))
	defer consumer.Close()
	for running.Err() == nil {
		records := consumer.PollFetches(running).Records()
		for _, record := range records {
			fmt.Printf("got %d@%d %d\n", record.Partition, record.Offset, record.DeliveryCount())
			record.Ack(statusOf(record))
		}
		must(0, consumer.FlushAcks(context.Background()))
		mutex.Lock()
		for _, record := range records {
			if succeeded[record.Partition] && statusOf(record) != kgo.AckRelease {
				fmt.Printf("done %d@%d\n", record.Partition, record.Offset)
			}
		}
		clear(succeeded)
		mutex.Unlock()
	}
	return nil
}

func statusOf(record *kgo.Record) kgo.AckStatus {
	switch value := string(record.Value); {
	case value == "reject":
		return kgo.AckReject
	case value == "release", value == "release-once" && record.DeliveryCount() == 1:
		return kgo.AckRelease
	default:
		return kgo.AckAccept
	}
}
