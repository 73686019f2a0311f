// The franz-go client of the open-loop benchmarks. Usage: client COMMAND OPTIONS_AS_JSON
package main

import (
	"crypto/rand"
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	setupTimeout = 2 * time.Minute
	pollInterval = 500 * time.Millisecond
)

// The value of every record. It is random, which lets the consumer skip the records of an earlier load on the same topic.
var value = make([]byte, 256)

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
	ListsWaits       bool
}

var commands = map[string]func(options){
	"prepare":  prepareTopic,
	"delete":   deleteTopic,
	"load":     runLoad,
	"floor":    serveFloor,
	"lockstep": runLockstep,
	"churn":    runChurn,
}

func main() {
	if len(os.Args) != 3 || commands[os.Args[1]] == nil {
		log.Fatal("Usage: client COMMAND OPTIONS_AS_JSON")
	}
	var o options
	check(json.Unmarshal([]byte(os.Args[2]), &o), "parse the options")
	rand.Read(value)
	commands[os.Args[1]](o)
}

func exitAfterTimeout(awaited string) *time.Timer {
	return time.AfterFunc(setupTimeout, func() { log.Fatalf("Timed out after %v waiting for %s", setupTimeout, awaited) })
}

func newClient(o options, extra ...kgo.Opt) *kgo.Client {
	common := []kgo.Opt{kgo.SeedBrokers(o.Brokers...), kgo.MetadataMinAge(pollInterval), kgo.DisableClientMetrics()}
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
