// Records payments one at a time. Each has a deadline, and only a successful write counts as accepted.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const deadline = 3 * time.Second

func record(client *kgo.Client, id string) error {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	return client.ProduceSync(ctx, &kgo.Record{Topic: "payments", Key: []byte(id), Value: []byte(id)}).FirstErr()
}

func main() {
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ClientID("payments"))
	if err != nil {
		log.Fatalf("Failed to create the client: %v", err)
	}
	session, count := time.Now().UnixMicro(), 0
	for range time.Tick(40 * time.Millisecond) {
		count++
		id := fmt.Sprintf("%x-%d", session, count)
		if err := record(client, id); err != nil {
			log.Printf("Declined %s: %v", id, err)
			continue
		}
		fmt.Printf("accepted %s\n", id)
	}
}
