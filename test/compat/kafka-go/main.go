// Drives one node with segmentio/kafka-go: compat BOOTSTRAP SCENARIO TOPIC
//
// Runs the scenario on partition 0 of an existing topic and prints its results as JSON.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/segmentio/kafka-go"
)

var scenarios = map[string]func(ctx context.Context, bootstrap, topic string) any{
	"write":      writeScenario,
	"read":       readScenario,
	"timestamps": timestampsScenario,
}

var codecs = []kafka.Compression{kafka.Gzip, kafka.Snappy, kafka.Lz4, kafka.Zstd}

func main() {
	// Put a deadline on every wait.
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	found := scenarios[os.Args[2]](ctx, os.Args[1], os.Args[3])
	must(0, json.NewEncoder(os.Stdout).Encode(found))
}

// writeScenario writes one record per codec, with the codec's name as its key.
func writeScenario(ctx context.Context, bootstrap, topic string) any {
	for _, codec := range append([]kafka.Compression{0}, codecs...) {
		writer := kafka.Writer{
			Addr:         kafka.TCP(bootstrap),
			Topic:        topic,
			RequiredAcks: kafka.RequireAll,
			Compression:  codec,
			BatchSize:    1,
		}
		must(0, writer.WriteMessages(ctx, kafka.Message{Key: []byte(codec.String()), Value: []byte("v")}))
		must(0, writer.Close())
	}
	return nil
}

// readScenario reads the whole partition as a member of a consumer group.
func readScenario(ctx context.Context, bootstrap, topic string) any {
	conn := must(kafka.DialLeader(ctx, "tcp", bootstrap, topic, 0))
	defer conn.Close()
	endOffset := must(conn.ReadLastOffset())
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{bootstrap},
		GroupID: topic,
		Topic:   topic,
		MaxWait: time.Second,
	})
	defer reader.Close()
	records := []string{}
	for offset := int64(0); offset < endOffset; {
		message := must(reader.ReadMessage(ctx))
		records = append(records, fmt.Sprintf("%d %s=%s", message.Offset, message.Key, message.Value))
		offset = message.Offset + 1
	}
	return records
}

// timestampsScenario writes one batch per codec whose second of three records is the newest so far,
// and looks that record up by its timestamp. Conn declares the last record's timestamp as the max.
func timestampsScenario(ctx context.Context, bootstrap, topic string) any {
	conn := must(kafka.DialLeader(ctx, "tcp", bootstrap, topic, 0))
	defer conn.Close()
	old := time.Now().Add(-time.Hour).Truncate(time.Second)
	offsets := []int64{}
	for index, codec := range codecs {
		newest := old.Add(time.Duration(index+1) * time.Minute)
		messages := []kafka.Message{{Time: old}, {Time: newest}, {Time: old}}
		must(conn.WriteCompressedMessages(codec.Codec(), messages...))
		offsets = append(offsets, must(conn.ReadOffset(newest)))
	}
	return offsets
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
