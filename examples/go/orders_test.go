package orders

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAcks1LosesAnOrder(t *testing.T) {
	c := startCluster(t, "--topic", "orders")
	c.scenario("unreplicated-tail", func() {
		placeOrder(t, c, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	})
	c.expectAudit(auditFailed)
}

func TestAcksAllLosesNothing(t *testing.T) {
	c := startCluster(t, "--topic", "orders")
	c.scenario("unreplicated-tail", func() { placeOrder(t, c) })
	c.expectAudit(auditPassed)
}

func placeOrder(t *testing.T, c *cluster, options ...kgo.Opt) {
	brokers := kgo.SeedBrokers(strings.Split(c.BootstrapServers, ",")...)
	client, err := kgo.NewClient(append(options, brokers)...)
	c.check(err)
	defer client.Close()
	order := &kgo.Record{Topic: "orders", Value: []byte("order-1")}
	c.check(client.ProduceSync(t.Context(), order).FirstErr())
}
