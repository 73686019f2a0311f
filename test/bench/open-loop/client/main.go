// The franz-go client of the open-loop benchmarks. Usage: client COMMAND OPTIONS_AS_JSON
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	valueBytes = 256
	// The time limit for creating or deleting a topic, and for the first record of every partition.
	setupTimeout = 3 * time.Minute
)

// The fields are described in ../load.ts.
type options struct {
	Brokers          []string
	Topic            string
	Partitions       int32
	Configs          map[string]*string
	Rate             int
	CommitIntervalMs int
	WarmUpSeconds    float64
	Seconds          float64
	DrainSeconds     float64
	AckOnly          bool
}

var commands = map[string]func(options){
	"create":   createTopic,
	"delete":   deleteTopic,
	"load":     runLoad,
	"lockstep": runLockstep,
}

func main() {
	if len(os.Args) != 3 || commands[os.Args[1]] == nil {
		log.Fatal("Usage: client COMMAND OPTIONS_AS_JSON")
	}
	var o options
	check(json.Unmarshal([]byte(os.Args[2]), &o), "parse the options")
	commands[os.Args[1]](o)
}

func createTopic(o options) {
	_, err := newAdmin(o).CreateTopic(context.Background(), o.Partitions, 3, o.Configs, o.Topic)
	check(err, "create the topic")
}

func deleteTopic(o options) {
	_, err := newAdmin(o).DeleteTopic(context.Background(), o.Topic)
	check(err, "delete the topic")
}

func newAdmin(o options) *kadm.Client {
	admin := kadm.NewClient(newClient(o))
	admin.SetTimeoutMillis(int32(setupTimeout.Milliseconds()))
	return admin
}

func newClient(o options, extra ...kgo.Opt) *kgo.Client {
	common := []kgo.Opt{kgo.SeedBrokers(o.Brokers...), kgo.MetadataMinAge(250 * time.Millisecond), kgo.DisableClientMetrics()}
	client, err := kgo.NewClient(append(common, extra...)...)
	check(err, "create a client")
	return client
}

func printResult(result any) {
	check(json.NewEncoder(os.Stdout).Encode(result), "print the result")
}

func check(err error, action string) {
	if err != nil {
		log.Fatalf("Failed to %s: %v", action, err)
	}
}
