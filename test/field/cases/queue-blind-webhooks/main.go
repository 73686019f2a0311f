// Calls a partner's webhook for each job, and retries for as long as the partner is unavailable.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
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

type job struct {
	ID int64 `json:"id"`
}

var errInvalid = errors.New("the record is no job")

var partner = &http.Client{
	Timeout:       5 * time.Second,
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

func post(ctx context.Context, id int64) error {
	body := strings.NewReader(fmt.Sprintf(`{"id":%d,"event":"order.paid"}`, id))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, os.Getenv("SERVICE_URL"), body)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", strconv.FormatInt(id, 10))
	response, err := partner.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	io.Copy(io.Discard, response.Body)
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("the partner responded with %s", response.Status)
	}
	return nil
}

func deliver(ctx context.Context, record *kgo.Record) error {
	var j job
	if json.Unmarshal(record.Value, &j) != nil || j.ID <= 0 {
		return errInvalid
	}
	for {
		err := post(ctx, j.ID)
		if err == nil {
			return nil
		}
		log.Printf("Failed to deliver job %d: %v", j.ID, err)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
}

// A job whose acknowledgement fails is delivered again.
func flush(client *kgo.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := client.FlushAcks(ctx); err != nil {
		log.Printf("Failed to acknowledge: %v", err)
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ShareGroup("workers"),
		kgo.ConsumeTopics("jobs"),
		kgo.ShareMaxRecords(50),
		kgo.ShareMaxRecordsStrict(),
		kgo.FetchMaxWait(500*time.Millisecond),
	)
	if err != nil {
		log.Fatalf("Failed to create the client: %v", err)
	}
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) {
			if ctx.Err() == nil {
				log.Printf("Failed to poll: %v", err)
			}
		})
		for record := range fetches.RecordsAll() {
			switch err := deliver(ctx, record); {
			case err == nil:
				record.Ack(kgo.AckAccept)
			default:
				log.Printf("Rejecting the record at %d@%d: %v", record.Partition, record.Offset, err)
				record.Ack(kgo.AckReject)
			}
		}
		flush(client)
	}
}
