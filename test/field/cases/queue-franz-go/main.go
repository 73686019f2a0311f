// A queue worker: takes jobs from a share group, and posts each to an HTTP service.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const retryDelay = 500 * time.Millisecond

var service = http.Client{Timeout: 5 * time.Second}

func main() {
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BROKERS"), ",")...),
		kgo.ShareGroup("workers"),
		kgo.ConsumeTopics("jobs"),
		// The strict limit also turns off prefetching, so the worker holds no lock that it cannot renew.
		kgo.ShareMaxRecords(10),
		kgo.ShareMaxRecordsStrict(),
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ShareAckCallback(logFailedAcks),
	)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	for running.Err() == nil {
		fetches := client.PollFetches(running)
		fetches.EachError(func(_ string, partition int32, err error) {
			if running.Err() == nil {
				log.Printf("Failed to fetch partition %d: %v", partition, err)
			}
		})
		for record := range fetches.RecordsAll() {
			record.Ack(process(running, client, record))
		}
	}
}

// process stores one job, and returns how to acknowledge its record.
func process(running context.Context, client *kgo.Client, record *kgo.Record) kgo.AckStatus {
	var job struct {
		ID int64 `json:"id"`
	}
	if err := json.Unmarshal(record.Value, &job); err != nil || job.ID == 0 {
		log.Printf("Rejecting the invalid record %d@%d", record.Partition, record.Offset)
		return kgo.AckReject
	}
	for running.Err() == nil {
		err := store(strconv.FormatInt(job.ID, 10))
		if err == nil {
			return kgo.AckAccept
		}
		log.Printf("Failed to store job %d: %v", job.ID, err)
		client.MarkAcks(kgo.AckRenew)
		time.Sleep(retryDelay)
	}
	return kgo.AckRelease
}

func store(id string) error {
	request, err := http.NewRequest(http.MethodPost, os.Getenv("SERVICE_URL"), strings.NewReader(`{"id":`+id+`}`))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", id)
	response, err := service.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= 300 {
		return fmt.Errorf("the service responded with %s", response.Status)
	}
	return nil
}

func logFailedAcks(_ *kgo.Client, results kgo.ShareAckResults) {
	for _, result := range results {
		if result.Err != nil {
			log.Printf("Failed to acknowledge records of partition %d, which will be delivered again: %v", result.Partition, result.Err)
		}
	}
}
