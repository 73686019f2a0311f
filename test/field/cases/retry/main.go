package main

import (
	"encoding/json"
	"fmt"
	"log"
	"time"

	"github.com/IBM/sarama"
)

// The application calls a partner. A failed order moves to a topic with a delay of 5 s, then of 60 s, then to dead letters.
func main() {
	next := map[string]string{"orders": "retry-5s", "retry-5s": "retry-1m", "retry-1m": "dead"}
	delay := map[string]time.Duration{"retry-5s": 5 * time.Second, "retry-1m": time.Minute}
	producer := must(sarama.NewSyncProducer(brokers, saramaConfig()))
	claims("partner", []string{"orders", "retry-5s", "retry-1m"}, func(s sarama.ConsumerGroupSession, c sarama.ConsumerGroupClaim) error {
		for m := range c.Messages() {
			if s.Context().Err() != nil || delay[m.Topic] > 0 && !sleep(s.Context(), time.Until(m.Timestamp.Add(delay[m.Topic]))) {
				return nil
			}
			if o, ok := parse(m.Value); ok && post(o) != nil {
				for {
					_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: next[m.Topic],
						Key: sarama.StringEncoder(fmt.Sprint(o.ID)), Value: sarama.ByteEncoder(must(json.Marshal(o)))})
					if err != nil {
						log.Println(err)
					}
					if err == nil || variant == "unchecked" {
						break
					}
					if !sleep(s.Context(), time.Second) {
						return nil
					}
				}
			}
			s.MarkMessage(m, "")
		}
		return nil
	})
}
