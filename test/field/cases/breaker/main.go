package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/IBM/sarama"
	"github.com/redis/go-redis/v9"
	"github.com/sony/gobreaker"
)

// The application calls a partner through a circuit breaker with the library's defaults, and remembers in Redis what it has sent.
func main() {
	cache := redis.NewClient(must(redis.ParseURL(os.Getenv("REDIS_URL"))))
	circuit := gobreaker.NewCircuitBreaker(gobreaker.Settings{})
	claims("notifier", []string{"orders"}, func(s sarama.ConsumerGroupSession, c sarama.ConsumerGroupClaim) error {
		for m := range c.Messages() {
			if o, ok := parse(m.Value); ok {
				key, fresh := fmt.Sprint("sent:", o.ID), false
				persist(func(c context.Context) (err error) {
					if variant == "dedup" { // The key is set before the effect.
						fresh, err = cache.SetNX(c, key, 1, time.Hour).Result()
						return err
					}
					n, err := cache.Exists(c, key).Result()
					fresh = n == 0
					return err
				})
				for fresh {
					_, err := circuit.Execute(func() (any, error) { return nil, post(o) })
					if err == nil {
						cache.Set(ctx, key, 1, time.Hour) // If this fails, the idempotency key covers a repeat.
						break
					}
					log.Println(err)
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
