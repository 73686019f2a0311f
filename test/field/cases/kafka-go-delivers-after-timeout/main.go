// Exports audit events. It takes an error to mean that the event was not delivered, and writes it again.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
)

func export(writer *kafka.Writer, id string) error {
	ctx := context.Background()
	if os.Getenv("VARIANT") != "fixed" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
	}
	return writer.WriteMessages(ctx, kafka.Message{Key: []byte(id), Value: []byte(id)})
}

func main() {
	writer := &kafka.Writer{
		Addr:         kafka.TCP(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		Topic:        "events",
		RequiredAcks: kafka.RequireAll,
		BatchTimeout: 10 * time.Millisecond,
	}
	session, next := time.Now().UnixMicro(), 1
	for range time.Tick(40 * time.Millisecond) {
		id := fmt.Sprintf("%x-%d", session, next)
		if err := export(writer, id); err != nil {
			log.Printf("Failed to export %s, retrying: %v", id, err)
			continue
		}
		fmt.Printf("accepted %s\n", id)
		next++
	}
}
