// Publishes clicks with the asynchronous producer, and reads both of its result channels.
package main

import (
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/Shopify/sarama"
)

func reportResults(producer sarama.AsyncProducer) {
	for {
		select {
		case click := <-producer.Successes():
			fmt.Printf("accepted %s\n", click.Metadata)
		case failure := <-producer.Errors():
			log.Printf("Failed to publish %s: %v", failure.Msg.Metadata, failure.Err)
		}
	}
}

func main() {
	config := sarama.NewConfig()
	config.ClientID = "clicks"
	config.Version = sarama.V2_8_0_0
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Retry.Max = 1000
	config.Producer.Return.Successes = true
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	producer, err := sarama.NewAsyncProducer(brokers, config)
	if err != nil {
		log.Fatalf("Failed to start the producer: %v", err)
	}
	go reportResults(producer)

	session, count := time.Now().UnixMicro(), 0
	for range time.Tick(10 * time.Millisecond) {
		count++
		id := fmt.Sprintf("%x-%d", session, count)
		producer.Input() <- &sarama.ProducerMessage{Topic: "clicks", Value: sarama.StringEncoder(id), Metadata: id}
	}
}
