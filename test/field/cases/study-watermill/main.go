// A Watermill router that writes an invoice for each order.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/plugin"
)

func main() {
	brokers := strings.Split(os.Getenv("KAFKA_BROKERS"), ",")
	logger := watermill.NewStdLogger(false, false)

	consumerConfig := kafka.DefaultSaramaSubscriberConfig()
	consumerConfig.Consumer.Offsets.Initial = sarama.OffsetOldest
	subscriber, err := kafka.NewSubscriber(kafka.SubscriberConfig{
		Brokers:               brokers,
		Unmarshaler:           kafka.DefaultMarshaler{},
		ConsumerGroup:         "billing",
		OverwriteSaramaConfig: consumerConfig,
	}, logger)
	check(err)

	producerConfig := kafka.DefaultSaramaSyncPublisherConfig()
	producerConfig.Producer.RequiredAcks = sarama.WaitForAll
	publisher, err := kafka.NewPublisher(kafka.PublisherConfig{
		Brokers:               brokers,
		Marshaler:             kafka.DefaultMarshaler{},
		OverwriteSaramaConfig: producerConfig,
	}, logger)
	check(err)

	router, err := message.NewRouter(message.RouterConfig{}, logger)
	check(err)
	router.AddPlugin(plugin.SignalsHandler)
	router.AddHandler("billing", "orders", subscriber, "invoices", publisher, bill)
	check(router.Run(context.Background()))
}

func bill(order *message.Message) ([]*message.Message, error) {
	invoice := fmt.Sprintf(`{"order":%s}`, order.Payload)
	return []*message.Message{message.NewMessage(watermill.NewUUID(), []byte(invoice))}, nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
